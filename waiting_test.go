package piton_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
)

func TestWaiterSurvivesOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		start := time.Now()
		c.onAcquire = func(ctx context.Context, _ int, _ piton.Request, call acquireCall) (piton.Grant, error) {
			if since := time.Since(start); since > time.Second && since < 20*time.Second {
				return piton.Grant{}, errNetwork
			}
			return call(ctx)
		}
		first := acquire(t, newLocker(t, c.Coordinator), "a")
		waiter := newLocker(t, c)
		got := make(chan *piton.Lease)
		go func() { got <- acquire(t, waiter, "a") }()
		advance(5 * time.Second)
		release(t, first)
		second := <-got
		if since := time.Since(start); since < 20*time.Second || since > 22*time.Second {
			t.Errorf("granted after %v; want soon after the outage's end at 20s", since)
		}
		release(t, second)
	})
}

// pollOnly hides a coordinator's optional interfaces.
type pollOnly struct{ piton.Coordinator }

func TestWaitingIsNotABusyLoop(t *testing.T) {
	for name, push := range map[string]bool{"with hints": true, "by polling": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				first := acquire(t, newLocker(t, c.Coordinator), "a")
				var waiting piton.Coordinator = c
				if !push {
					waiting = pollOnly{c}
				}
				l := newLocker(t, waiting)
				got := make(chan *piton.Lease)
				go func() { got <- acquire(t, l, "a") }()
				advance(5 * time.Minute)
				requests := c.count(&c.acquires)
				if most := map[bool]int{true: 65, false: 2200}[push]; requests > most {
					t.Errorf("%d requests in five minutes; want at most %d", requests, most)
				}
				start := time.Now()
				release(t, first)
				second := <-got
				if took := time.Since(start); push && took > 0 || took > 300*time.Millisecond {
					t.Errorf("granted %v after the release", took)
				}
				release(t, second)
			})
		})
	}
}

// silentWatcher accepts subscriptions but never sends a hint.
type silentWatcher struct{ *hookedCoordinator }

func (silentWatcher) Watch(context.Context, string) (<-chan struct{}, func(), error) {
	return make(chan struct{}), func() {}, nil
}

func TestWaiterRecoversFromLostHint(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := silentWatcher{newCoordinator()}
		// A crashed holder neither renews nor releases.
		if _, err := c.Coordinator.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "crashed", TTL: ttl}); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		release(t, acquire(t, newLocker(t, c), "a"))
		if took := time.Since(start); took != ttl {
			t.Errorf("granted after %v; want %v, when the crashed holder's lease is over", took, ttl)
		}
	})
}

// lateWatcher releases the lock just before the subscription begins.
type lateWatcher struct {
	*hookedCoordinator
	release func()
}

func (w lateWatcher) Watch(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
	w.release()
	return w.Coordinator.Watch(ctx, lock)
}

func TestWaiterSeesReleaseBeforeSubscription(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		first := acquire(t, newLocker(t, c), "a")
		start := time.Now()
		lease := acquire(t, newLocker(t, lateWatcher{c, func() { release(t, first) }}), "a")
		if took := time.Since(start); took > 0 {
			t.Errorf("granted %v after the release", took)
		}
		release(t, lease)
	})
}

// manualQueuer is a Queuer whose notifications are sent by the test.
type manualQueuer struct {
	*hookedCoordinator
	retryAfter chan time.Duration
	queued     atomic.Int64
	stopped    atomic.Int64
}

func (l *manualQueuer) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	l.queued.Add(1)
	return l.Acquire(ctx, r)
}

func (l *manualQueuer) Turns(context.Context, string, string) (<-chan time.Duration, func(), error) {
	return l.retryAfter, func() { l.stopped.Add(1) }, nil
}

// A waiter retries when the queue tells it to, and at the latest when the grant expires.
func TestWaiterFollowsQueueNotifications(t *testing.T) {
	for name, test := range map[string]struct {
		delays []time.Duration
		want   time.Duration
	}{
		"your turn":     {[]time.Duration{0}, 0},
		"retry later":   {[]time.Duration{time.Second}, time.Second},
		"earliest wins": {[]time.Duration{time.Hour, 3 * time.Second}, 3 * time.Second},
		"nothing":       {nil, ttl},
		"too late":      {[]time.Duration{time.Hour}, ttl},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := &manualQueuer{hookedCoordinator: newCoordinator(), retryAfter: make(chan time.Duration)}
				crashed, err := c.Coordinator.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "crashed", TTL: ttl})
				if err != nil {
					t.Fatal(err)
				}
				l := newLocker(t, c)
				got := make(chan *piton.Lease)
				go func() { got <- acquire(t, l, "a") }()
				synctest.Wait()
				if len(test.delays) > 0 { // otherwise it ends by itself
					if err := c.Coordinator.Release(t.Context(), crashed); err != nil {
						t.Fatal(err)
					}
				}
				if name == "too late" {
					_, err := c.Coordinator.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "crashed", TTL: ttl})
					if err != nil {
						t.Fatal(err)
					}
				}
				start := time.Now()
				for _, delay := range test.delays {
					c.retryAfter <- delay
				}
				lease := <-got
				if took := time.Since(start); took != test.want {
					t.Errorf("granted after %v; want %v", took, test.want)
				}
				if c.queued.Load() == 0 || c.stopped.Load() != 1 {
					t.Errorf("%d Queue calls, %d subscriptions stopped", c.queued.Load(), c.stopped.Load())
				}
				release(t, lease)
			})
		})
	}
}

func TestWaiterLeavesQueueOnCancel(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := &manualQueuer{hookedCoordinator: newCoordinator(), retryAfter: make(chan time.Duration)}
		first := acquire(t, newLocker(t, c), "a")
		gaveUp := make(chan piton.Grant, 1)
		c.onRelease = func(ctx context.Context, _ int, g piton.Grant, call releaseCall) error {
			if g.Token == 0 {
				gaveUp <- g
			}
			return call(ctx)
		}
		waiter := newLocker(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := waiter.Acquire(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if g := <-gaveUp; g.Lock != "a" || g.Holder == "" || g.Holder == first.Fence().Holder {
			t.Errorf("released %+v", g)
		}
		release(t, first)
	})
}

func TestWaitersAreServedInOrder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		first := acquire(t, l, "a")
		var mu sync.Mutex
		var order []int
		var wg sync.WaitGroup
		for n := range 50 {
			wg.Go(func() {
				ctx := t.Context()
				if n%10 == 3 { // some give up
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, time.Second)
					defer cancel()
				}
				err := l.Do(ctx, "a", func(context.Context, *piton.Lease) error {
					mu.Lock()
					defer mu.Unlock()
					order = append(order, n)
					return nil
				})
				if (err != nil) != (n%10 == 3) {
					t.Errorf("waiter %d: %v", n, err)
				}
			})
			synctest.Wait()
		}
		advance(2 * time.Second)
		before := c.count(&c.acquires)
		release(t, first)
		wg.Wait()
		for i := 1; i < len(order); i++ {
			if order[i] < order[i-1] {
				t.Fatalf("served in the order %v", order)
			}
		}
		if len(order) != 45 {
			t.Errorf("%d of 45 were served", len(order))
		}
		if requests := c.count(&c.acquires) - before; requests > 100 {
			t.Errorf("%d requests for 45 grants", requests)
		}
	})
}

func TestWaiterIsSkippedAfterCancel(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		a := acquire(t, newLocker(t, c), "a")
		start := time.Now()
		b, third := newLocker(t, c), newLocker(t, c)
		var wg sync.WaitGroup
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
			defer cancel()
			if _, err := b.Acquire(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) > 6050*time.Millisecond {
				t.Errorf("after %v: %v", time.Since(start), err)
			}
		})
		wg.Go(func() {
			advance(time.Second)
			lease := acquire(t, third, "a")
			if since := time.Since(start); since > 11*time.Second || lease.Token() <= a.Token() {
				t.Errorf("granted after %v with token %d", since, lease.Token())
			}
			release(t, lease)
		})
		advance(10 * time.Second)
		release(t, a)
		wg.Wait()
	})
}

// hungWatcher never confirms a subscription.
type hungWatcher struct{ *hookedCoordinator }

func (m hungWatcher) Watch(ctx context.Context, _ string) (<-chan struct{}, func(), error) {
	<-ctx.Done()
	return nil, nil, ctx.Err()
}

func TestWaiterPollsUntilSubscribed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := hungWatcher{newCoordinator()}
		l := newLocker(t, c, piton.WithTTL(30*time.Second))
		lease := acquire(t, l, "a")
		other := newLocker(t, c)
		got := make(chan time.Time, 2)
		for _, waiter := range []*piton.Locker{l, other} {
			go func() {
				release(t, acquire(t, waiter, "a"))
				got <- time.Now()
			}()
		}
		advance(5300 * time.Millisecond)
		freed := time.Now()
		release(t, lease)
		for range 2 {
			if took := (<-got).Sub(freed); took > time.Second {
				t.Errorf("granted %v after the release", took)
			}
		}
	})
}
