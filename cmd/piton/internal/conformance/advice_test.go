package conformance

import (
	"testing"

	"github.com/pitonlock/piton/locktest"
)

func TestEveryGuaranteeHasAdvice(t *testing.T) {
	for _, g := range locktest.Guarantees {
		if text := Advice(g.Name); len(text) < 40 {
			t.Errorf("%s: %q", g.Name, text)
		}
	}
	if len(advice) != len(locktest.Guarantees) {
		t.Errorf("%d entries for %d guarantees", len(advice), len(locktest.Guarantees))
	}
}
