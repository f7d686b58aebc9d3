package locktest_test

import (
	"context"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/locktest"
)

// docs/guides/write-a-backend.md quotes this test.
func TestConformance(t *testing.T) {
	server := newMinimal() // start your own server here
	locktest.Run(t, locktest.Harness{
		New:       func(context.Context) (piton.Coordinator, error) { return server, nil },
		Wipe:      server.deleteAllData,
		Leftovers: server.countPermanentKeys,
	})
}
