package piton_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
)

// UnknownIsNotNo: the lock is granted, but the response is lost.
func TestAcquireRetriesWithSameHolder(t *testing.T) {
	for name, wait := range map[string]bool{"Acquire": true, "TryAcquire": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				holders := map[string]bool{}
				c.onAcquire = func(ctx context.Context, n int, r piton.Request, call acquireCall) (piton.Grant, error) {
					holders[r.Holder] = true
					g, err := call(ctx)
					if n == 1 {
						return piton.Grant{}, errNetwork
					}
					return g, err
				}
				l := newLocker(t, c)
				take := l.TryAcquire
				if wait {
					take = l.Acquire
				}
				lease, err := take(t.Context(), "a")
				if err != nil || lease.Token() != 1 || len(holders) != 1 {
					t.Fatalf("%v, %d holder IDs; want the first grant under one id", err, len(holders))
				}
				release(t, lease)
			})
		})
	}
}

func TestAcquireReportsOutage(t *testing.T) {
	fails := map[string]func(){"refuses": func() {}, "hangs": func() { hang(time.Hour) }}
	for name, fail := range fails {
		for _, wait := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s,wait=%v", name, wait), func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					c := newCoordinator()
					c.onAcquire = func(context.Context, int, piton.Request, acquireCall) (piton.Grant, error) {
						fail()
						return piton.Grant{}, errNetwork
					}
					l := newLocker(t, c)
					take := l.TryAcquire
					if wait {
						take = l.Acquire
					}
					start := time.Now()
					_, err := take(t.Context(), "a")
					if !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrHeld) {
						t.Errorf("%v; want ErrUnavailable", err)
					}
					if name == "refuses" && !errors.Is(err, errNetwork) {
						t.Errorf("%v hides the driver's error", err)
					}
					if took := time.Since(start); took > 11*time.Second {
						t.Errorf("it took %v", took)
					}
				})
			})
		}
	}
}

// The caller's deadline passes before Acquire would give up on the coordinator.
func TestAcquireDeadlineDuringOutage(t *testing.T) {
	fails := map[string]func(){"refuses": func() {}, "hangs": func() { hang(time.Hour) }}
	for name, fail := range fails {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				c.onAcquire = func(context.Context, int, piton.Request, acquireCall) (piton.Grant, error) {
					fail()
					return piton.Grant{}, errNetwork
				}
				timeout := 20 * time.Millisecond
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				start := time.Now()
				_, err := newLocker(t, c).Acquire(ctx, "a")
				if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrHeld) {
					t.Errorf("%v; want the deadline and ErrUnavailable", err)
				}
				if name == "refuses" && !errors.Is(err, errNetwork) {
					t.Errorf("%v hides the driver's error", err)
				}
				if took := time.Since(start); took != timeout {
					t.Errorf("it took %v; want %v", took, timeout)
				}
			})
		})
	}
}

// The caller gives up while the request is in flight.
func TestACanceledAcquireLeavesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onAcquire = func(ctx context.Context, _ int, _ piton.Request, call acquireCall) (piton.Grant, error) {
			hang(200 * time.Millisecond)
			g, err := call(context.WithoutCancel(ctx)) // the server is unaware of the cancellation
			hang(200 * time.Millisecond)
			return g, err
		}
		l, other := newLocker(t, c, piton.WithTTL(5*time.Second)), newLocker(t, c.Coordinator)
		for n := range 200 {
			lock := fmt.Sprintf("a%d", n)
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond+rand.N(250*time.Millisecond))
			_, err := l.Acquire(ctx, lock)
			late := time.Now()
			if deadline, _ := ctx.Deadline(); late.Sub(deadline) > 50*time.Millisecond {
				t.Fatalf("returned %v after the cancellation", late.Sub(deadline))
			}
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatal(err)
			}
			ctx, cancel = context.WithTimeout(t.Context(), time.Second)
			lease, err := other.Acquire(ctx, lock)
			cancel()
			if err != nil {
				t.Fatalf("second Locker: %v", err)
			}
			release(t, lease)
			advance(500 * time.Millisecond)
			if isHeld(t, c, lock) {
				t.Fatal("the canceled attempt was granted after its cleanup")
			}
		}
		synctest.Wait()
		if n := c.count(&c.renewals); n != 0 {
			t.Errorf("%d renewals of abandoned grants", n)
		}
	})
}

func TestHeldErrorDescribesHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		lease := acquire(t, newLocker(t, c, piton.WithOwner("db-1, process 7")), "a")
		_, err := newLocker(t, c).TryAcquire(t.Context(), "a")
		var held *piton.HeldError
		if !errors.As(err, &held) || held.Owner != "db-1, process 7" || held.Token != lease.Token() || held.Remaining != ttl {
			t.Errorf("got %v", err)
		}
		if errors.Is(err, piton.ErrUnavailable) {
			t.Errorf("%v wraps ErrUnavailable", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = newLocker(t, c).Acquire(ctx, "a")
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, piton.ErrHeld) {
			t.Errorf("after a minute's wait: %v; want the deadline, not a refusal", err)
		}
		release(t, lease)
	})
}

func TestHolderIDsAreUnique(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		seen := map[string]bool{}
		l, twin := newLocker(t, c, piton.WithOwner("same")), newLocker(t, c, piton.WithOwner("same"))
		for range 200 {
			lease := acquire(t, l, "a")
			if _, err := twin.TryAcquire(t.Context(), "a"); !errors.Is(err, piton.ErrHeld) {
				t.Fatalf("a Locker with the same owner label got %v", err)
			}
			if id := lease.Fence().Holder; len(id) != 32 || seen[id] {
				t.Fatalf("holder ID %q", id)
			}
			seen[lease.Fence().Holder] = true
			release(t, lease)
		}
	})
}

func TestAcquireRejectsInvalidName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		for _, name := range []string{"", "a\x00b", "\xff", string(make([]byte, 513))} {
			if _, err := l.TryAcquire(t.Context(), name); err == nil || err.Error() != piton.ValidateLock(name).Error() {
				t.Errorf("%q: %v", name, err)
			}
		}
		if n := c.count(&c.acquires); n > 0 {
			t.Errorf("%d requests were sent", n)
		}
	})
}

func TestAcquireRejectsInvalidGrant(t *testing.T) {
	for name, corrupt := range map[string]func(*piton.Grant){
		"empty":          func(g *piton.Grant) { *g = piton.Grant{} },
		"token 0":        func(g *piton.Grant) { g.Token = 0 },
		"token too big":  func(g *piton.Grant) { g.Token = piton.MaxToken + 1 },
		"another lock":   func(g *piton.Grant) { g.Lock = "b" },
		"another holder": func(g *piton.Grant) { g.Holder = "x" },
		"no time":        func(g *piton.Grant) { g.TTL = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				c.onAcquire = func(ctx context.Context, _ int, _ piton.Request, call acquireCall) (piton.Grant, error) {
					g, err := call(ctx)
					corrupt(&g)
					return g, err
				}
				if _, err := newLocker(t, c).Acquire(t.Context(), "a"); !errors.Is(err, piton.ErrUnavailable) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestAcquireCancelsWhileDriverHangs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		var hung atomic.Int64
		c.onAcquire = func(ctx context.Context, _ int, _ piton.Request, call acquireCall) (piton.Grant, error) {
			hung.Add(1)
			hang(time.Hour)
			return call(ctx)
		}
		l := newLocker(t, c)
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(errors.New("enough")) })
		start := time.Now()
		_, err := l.Acquire(ctx, "a")
		if err == nil || err.Error() != `piton: acquiring lock "a": enough` || time.Since(start) != time.Second {
			t.Errorf("after %v: %v; want the cause, at once", time.Since(start), err)
		}
	})
}
