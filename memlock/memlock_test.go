package memlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/memlock"
)

func TestConformance(t *testing.T) {
	c := memlock.New()
	locktest.Run(t, locktest.Harness{
		New:  func(context.Context) (piton.Coordinator, error) { return c, nil },
		Wipe: func(context.Context) error { c.Wipe(); return nil },
		Leftovers: func(_ context.Context, prefix string) (int, error) {
			list, err := c.List(context.Background(), prefix, 0)
			return len(list), err
		},
	})
}

// Expired entries are swept as new locks are acquired.
func TestExpiredLocksAreCleanedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memlock.New()
		most := 0
		for n := range 10_000 {
			_, err := c.Acquire(t.Context(), piton.Request{Lock: fmt.Sprint(n), Holder: "h", TTL: time.Second})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond) // about a hundred are held at a time
			most = max(most, c.Entries())
		}
		if most > 300 {
			t.Errorf("up to %d entries were kept for 100 locks held", most)
		}
	})
}
