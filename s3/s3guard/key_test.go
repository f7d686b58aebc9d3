package s3guard_test

import (
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/s3/s3guard"
)

// Distinct lock names encode to distinct, portable key segments.
func TestNamesInKeys(t *testing.T) {
	for name, want := range map[string]string{
		"invoices-7_A": "invoices-7_A", "a/b": "a.2Fb", ".": ".2E", "..": ".2E.2E", "ä": ".C3.A4", "a.2Fb": "a.2E2Fb", " ": ".20",
	} {
		if got := s3guard.Encode(name); got != want {
			t.Errorf("%q is %q in a key; want %q", name, got, want)
		}
	}
	long := strings.Repeat("x", piton.MaxLockBytes-1)
	seen := map[string]string{}
	for _, name := range []string{
		long + "a", long + "b", long, strings.Repeat("x", 200), strings.Repeat("x", 201), strings.Repeat("/", 67), strings.Repeat("/", 66), strings.Repeat("🧗", 128),
		s3guard.Encode(long), s3guard.Encode(long + "a"), // names that look already encoded
	} {
		key := s3guard.Encode(name)
		if other, twice := seen[key]; twice || len(key) > 200 {
			t.Errorf("%.20q (%d bytes) is %q, with %d bytes, as is %.20q", name, len(name), key, len(key), other)
		}
		seen[key] = name
	}
}
