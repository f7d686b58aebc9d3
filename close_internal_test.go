package piton

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

type alwaysGrant struct{ n atomic.Int64 }

func (c *alwaysGrant) Acquire(_ context.Context, r Request) (Grant, error) {
	return Grant{Fence: Fence{Lock: r.Lock, Holder: r.Holder, Token: Token(c.n.Add(1))}, TTL: r.TTL}, nil
}
func (c *alwaysGrant) Renew(_ context.Context, g Grant) (Grant, error) { return g, nil }
func (c *alwaysGrant) Release(context.Context, Grant) error            { return nil }

// Close races with a lease that has been counted but not yet scheduled. Holding the scheduler's
// mutex stops the acquisition at that point.
func TestCloseRacesWithGrant(t *testing.T) {
	dead, cancel := context.WithCancel(t.Context())
	cancel()
	for range 1000 {
		l, err := New(&alwaysGrant{}, WithTTL(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		got := make(chan *Lease, 1)
		l.scheduler.mu.Lock()
		go func() {
			lease, _ := l.Acquire(context.Background(), "a")
			got <- lease
		}()
		for active := 0; active < 2; runtime.Gosched() { // the acquisition and its lease
			l.tasks.mu.Lock()
			active = l.tasks.active
			l.tasks.mu.Unlock()
		}
		l.scheduler.mu.Unlock()
		_ = l.Close(dead)
		if lease := <-got; lease != nil {
			if err := lease.Err(); !errors.Is(err, ErrClosed) {
				t.Fatalf("Close has returned, a lease was returned, and its Err is %v", err)
			}
			_ = lease.Release(context.Background())
		}
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
