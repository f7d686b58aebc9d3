package piton_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// The first attempt hangs and the second is refused. The first is then granted after all.
func TestLateGrantAfterRefusalIsReleased(t *testing.T) {
	for name, wait := range map[string]bool{"Acquire": true, "TryAcquire": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				c.onAcquire = func(ctx context.Context, n int, _ piton.Request, call acquireCall) (piton.Grant, error) {
					if n == 1 {
						hang(20 * time.Second) // the other holder has released meanwhile
					}
					return call(context.WithoutCancel(ctx))
				}
				first := acquire(t, newLocker(t, c.Coordinator), "a")
				l := newLocker(t, c)
				if !wait {
					if _, err := l.TryAcquire(t.Context(), "a"); !errors.Is(err, piton.ErrHeld) {
						t.Errorf("got %v", err)
					}
				} else {
					ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
					defer cancel()
					if _, err := l.Acquire(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("got %v", err)
					}
				}
				release(t, first)
				advance(30 * time.Second)
				if isHeld(t, c, "a") {
					t.Error("the late grant was not released")
				}
			})
		})
	}
}

// A timed-out attempt is cleaned up whether its retry fails or succeeds.
func TestLateGrantIsReleased(t *testing.T) {
	late := func(c *hookedCoordinator, after time.Duration, then error) {
		c.onAcquire = func(ctx context.Context, n int, r piton.Request, call acquireCall) (piton.Grant, error) {
			switch {
			case n == 1:
				hang(after)
				return call(context.Background())
			case then != nil:
				return piton.Grant{}, then
			}
			return call(ctx)
		}
	}
	t.Run("after a failure", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			late(c, 15*time.Second, errNetwork)
			if _, err := newLocker(t, c).TryAcquire(t.Context(), "a"); !errors.Is(err, piton.ErrUnavailable) {
				t.Fatal(err)
			}
			advance(16 * time.Second)
			if left := remaining(t, c, "a"); left > 0 {
				t.Errorf("the late grant is still held for %v", left)
			}
		})
	})
	t.Run("after the release", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			late(c, 8*time.Second, nil)
			release(t, acquire(t, newLocker(t, c), "a"))
			advance(9 * time.Second)
			if left := remaining(t, c, "a"); left > 0 {
				t.Errorf("the late grant is still held for %v", left)
			}
		})
	})
	t.Run("before the release", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			late(c, 6*time.Second, nil)
			c.onRelease = func(ctx context.Context, n int, g piton.Grant, call releaseCall) error {
				if g.Token > 0 {
					hang(2 * time.Second) // let the cleanup and the next holder go first
				}
				return call(ctx)
			}
			l := newLocker(t, c)
			lease := acquire(t, l, "a")
			next := make(chan error, 1)
			go func() {
				got, err := l.Acquire(context.Background(), "a")
				if err == nil {
					advance(10 * time.Second)
					err = got.Release(context.Background())
				}
				next <- err
			}()
			if err := lease.Release(context.Background()); err != nil {
				t.Errorf("the release of a lease that was never lost: %v", err)
			}
			if err := <-next; err != nil {
				t.Error(err)
			}
		})
	})
	t.Run("while the lease lives", func(t *testing.T) {
		bubble(t, func(t *testing.T) {
			c := newCoordinator()
			late(c, 8*time.Second, nil)
			lease := acquire(t, newLocker(t, c), "a")
			advance(2 * ttl)
			if err := lease.Err(); err != nil {
				t.Error(err)
			}
			release(t, lease)
		})
	})
}

func TestSlowCoordinatorLeaksNoGoroutines(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		slow := func() { hang(3 * time.Second) }
		c.onAcquire = func(ctx context.Context, _ int, _ piton.Request, call acquireCall) (piton.Grant, error) {
			slow()
			return call(context.WithoutCancel(ctx))
		}
		c.onRenew = func(ctx context.Context, _ int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			slow()
			return call(context.WithoutCancel(ctx))
		}
		c.onRelease = func(ctx context.Context, _ int, _ piton.Grant, call releaseCall) error {
			slow()
			return call(context.WithoutCancel(ctx))
		}
		l := newLocker(t, c, piton.WithHeartbeat(500*time.Millisecond))
		before, most := runtime.NumGoroutine(), 0
		for n := range 200 {
			lease := acquire(t, l, fmt.Sprint("name ", n%20))
			advance(2 * time.Second)
			most = max(most, runtime.NumGoroutine())
			if err := lease.Release(t.Context()); err != nil && !errors.Is(err, piton.ErrLost) {
				t.Fatal(err)
			}
		}
		if most > before+20 {
			t.Errorf("up to %d goroutines, %d before", most, before)
		}
	})
}
