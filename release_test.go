package piton_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// A release succeeds but its response is lost. The retry then finds a new holder.
func TestReleaseRetryIsNotReportedAsLoss(t *testing.T) {
	dropFirstResponse := func(ctx context.Context, n int, g piton.Grant, call releaseCall) error {
		err := call(ctx)
		if n == 1 && err == nil {
			return errNetwork
		}
		return err
	}
	t.Run("Release", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			c.onRelease = dropFirstResponse
			lease := acquire(t, newLocker(t, c), "a")
			other := newLocker(t, c)
			got := make(chan *piton.Lease, 1)
			go func() { got <- acquire(t, other, "a") }()
			advance(time.Second)
			release(t, lease)
			release(t, <-got)
			release(t, lease)
		})
	})
	t.Run("Do", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			c.onRelease = dropFirstResponse
			other := newLocker(t, c)
			got := make(chan *piton.Lease, 1)
			err := newLocker(t, c).Do(t.Context(), "a", func(context.Context, *piton.Lease) error {
				go func() { got <- acquire(t, other, "a") }()
				advance(time.Second)
				return nil
			})
			if err != nil {
				t.Errorf("Do = %v; want nil", err)
			}
			release(t, <-got)
		})
	})
	t.Run("after a loss", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			lease := acquire(t, newLocker(t, c), "a")
			c.Break(t.Context(), "a", lease.Token())
			other := acquire(t, newLocker(t, c.Coordinator), "a")
			<-lease.Done()
			c.onRelease = func(ctx context.Context, n int, _ piton.Grant, call releaseCall) error {
				if n == 1 {
					return errNetwork
				}
				return call(ctx)
			}
			if err := lease.Release(t.Context()); !errors.Is(err, piton.ErrLost) {
				t.Errorf("release of a lease that was lost before: %v", err)
			}
			release(t, other)
		})
	})
}

// Renewal stays stopped between the two calls.
func TestReleaseCanBeRetried(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		var broken atomic.Bool
		broken.Store(true)
		c.onRelease = func(ctx context.Context, _ int, _ piton.Grant, call releaseCall) error {
			if broken.Load() {
				return errNetwork
			}
			return call(ctx)
		}
		lease := acquire(t, newLocker(t, c), "a")
		fence := lease.Fence()
		err := lease.Release(t.Context())
		if !errors.Is(err, piton.ErrUnavailable) || !errors.Is(err, errNetwork) || errors.Is(err, piton.ErrLost) {
			t.Errorf("first release: %v", err)
		}
		advance(15 * time.Second)
		if n := c.count(&c.renewals); n != 0 || lease.Fence() != fence || !isHeld(t, c, "a") {
			t.Errorf("%d renewals, fence %v, held %v", n, lease.Fence(), isHeld(t, c, "a"))
		}
		broken.Store(false)
		release(t, lease)
		if isHeld(t, c, "a") {
			t.Error("the second release did not free the lock")
		}
		release(t, lease)
	})
}

func TestReleaseErrors(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		var down atomic.Bool
		refuse := func() error {
			if down.Load() {
				return errNetwork
			}
			return nil
		}
		c.onRelease = func(ctx context.Context, _ int, _ piton.Grant, call releaseCall) error {
			return errors.Join(refuse(), call(ctx))
		}
		c.onRenew = func(context.Context, int, piton.Grant, renewCall) (piton.Grant, error) {
			return piton.Grant{}, errNetwork
		}
		l, other := newLocker(t, c), newLocker(t, c.Coordinator)

		mine := acquire(t, l, "mine")
		expired, taken, unreachable := acquire(t, l, "expired"), acquire(t, l, "taken"), acquire(t, l, "unreachable")
		release(t, mine)
		down.Store(true)
		if err := unreachable.Release(t.Context()); !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrLost) {
			t.Errorf("coordinator down: %v", err)
		}
		down.Store(false)
		if _, err := c.Break(t.Context(), "taken", taken.Token()); err != nil {
			t.Fatal(err)
		}
		next := acquire(t, other, "taken")
		var lost *piton.LostError
		if err := taken.Release(t.Context()); !errors.As(err, &lost) || lost.Reason != piton.ReasonTaken || lost.By != next.Token() {
			t.Errorf("taken: %v", err)
		}
		<-expired.Done()
		advance(ttl)
		if err := expired.Release(t.Context()); !errors.As(err, &lost) || lost.Reason == piton.ReasonTaken {
			t.Errorf("expired: %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		gone := acquire(t, l, "gone")
		c.onRelease = func(ctx context.Context, _ int, _ piton.Grant, call releaseCall) error {
			hang(time.Second)
			return call(ctx)
		}
		if err := gone.Release(ctx); !errors.Is(err, piton.ErrUnknown) || !errors.Is(err, context.Canceled) {
			t.Errorf("with a context that has ended: %v", err)
		}
		advance(2 * time.Second)
		if isHeld(t, c, "gone") {
			t.Error("the release was not sent")
		}
		release(t, next)
	})
}

func TestReleaseLeavesNewerGrantIntact(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(context.Context, int, piton.Grant, renewCall) (piton.Grant, error) {
			return piton.Grant{}, errNetwork
		}
		l := newLocker(t, c)
		first := acquire(t, l, "a")
		second := acquire(t, l, "a") // when the first has expired
		if err := first.Release(t.Context()); !errors.Is(err, piton.ErrLost) {
			t.Errorf("the first release: %v", err)
		}
		if held, ok, _ := c.Get(t.Context(), "a"); !ok || held.Token != second.Token() {
			t.Errorf("held by %+v; want token %d", held, second.Token())
		}
		release(t, second)
	})
}

func TestReleaseDuringRenewal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(ctx context.Context, n int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			hang(150 * time.Millisecond)
			g, err := call(context.WithoutCancel(ctx))
			hang(150 * time.Millisecond)
			if n%10 == 0 {
				hang(time.Second)
			}
			return g, err
		}
		var lost atomic.Int64
		l := newLocker(t, c, piton.WithTTL(2*time.Second), piton.WithHeartbeat(300*time.Millisecond), piton.WithObserver(func(e piton.Event) {
			if e.Kind == piton.EventLost {
				lost.Add(1)
			}
		}))
		for n := range 500 {
			lease := acquire(t, l, "a")
			advance(300*time.Millisecond + time.Duration(n%31)*10*time.Millisecond)
			release(t, lease)
			if isHeld(t, c, "a") {
				t.Fatal("held after the release")
			}
			advance(400 * time.Millisecond)
			if isHeld(t, c, "a") {
				t.Fatal("a late renewal revived the grant")
			}
			if lease.Err() != piton.ErrReleased {
				t.Fatal(lease.Err())
			}
		}
		if lost.Load() > 0 {
			t.Errorf("%d losses were signaled", lost.Load())
		}
	})
}

func TestReleaseFromManyGoroutines(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		lease := acquire(t, l, "a")
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if err := lease.Release(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if n := c.count(&c.releases); n != 1 {
			t.Errorf("%d releases were sent; want 1", n)
		}
	})
}
