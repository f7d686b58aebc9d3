package piton_test

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

func TestHeartbeatKeepsTheLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		lease := acquire(t, newLocker(t, c), "a")
		token := lease.Token()
		lowest := ttl
		for range 600 {
			advance(time.Second)
			lowest = min(lowest, remaining(t, c, "a"))
		}
		if err := lease.Err(); err != nil || lease.Token() != token {
			t.Fatalf("after ten minutes: %v, token %d, was %d", err, lease.Token(), token)
		}
		if lowest < 20*time.Second {
			t.Errorf("the grant had only %v left at one time; want two thirds of %v", lowest, ttl)
		}
		if n := c.count(&c.renewals); n != 60 && n != 59 {
			t.Errorf("%d renewals in ten minutes; want one each 10 s", n)
		}
		release(t, lease)
	})
}

func TestLeaseExpiresWhileRenewalHangs(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(context.Context, int, piton.Grant, renewCall) (piton.Grant, error) {
			hang(5 * time.Minute)
			return piton.Grant{}, errNetwork
		}
		holder, contender := newLocker(t, c), newLocker(t, c.Coordinator)
		lease := acquire(t, holder, "a")
		granted := make(chan time.Time, 1)
		go func() {
			next := acquire(t, contender, "a")
			granted <- time.Now()
			release(t, next)
		}()
		took, lost := waitForLoss(t, lease)
		ended := time.Now()
		if lost.Reason != piton.ReasonExpired || took >= ttl || took < ttl-time.Second {
			t.Errorf("lost after %v: %v; want expired just before %v", took, lost, ttl)
		}
		if at := <-granted; !at.After(ended) {
			t.Errorf("the contender was granted %v before the holder's end", ended.Sub(at))
		}
	})
}

// The lease is lost at two thirds of the TTL, which leaves time to roll back.
func TestTwoFailedHeartbeatsEndTheLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(context.Context, int, piton.Grant, renewCall) (piton.Grant, error) {
			return piton.Grant{}, errNetwork
		}
		lease := acquire(t, newLocker(t, c), "a")
		took, lost := waitForLoss(t, lease)
		if took != 20*time.Second || lost.Reason != piton.ReasonRenewal || !errors.Is(lost, errNetwork) {
			t.Errorf("lost after %v: %v; want at 20s by two failed heartbeats, with the driver's error", took, lost)
		}
	})
}

func TestFailedRenewalIsRetried(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		var failed, retried atomic.Pointer[time.Time]
		c.onRenew = func(ctx context.Context, n int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			now := time.Now()
			if n%3 == 1 {
				failed.Store(&now)
				return piton.Grant{}, errNetwork
			}
			if n == 2 {
				retried.Store(&now)
			}
			return call(ctx)
		}
		lease := acquire(t, newLocker(t, c), "a")
		token := lease.Token()
		advance(15 * time.Second)
		if gap := retried.Load().Sub(*failed.Load()); gap > time.Second {
			t.Errorf("the retry came after %v; want 1s or less", gap)
		}
		advance(10 * time.Minute)
		if lease.Err() != nil || lease.Token() != token {
			t.Errorf("the lease is %v with token %d, was %d", lease.Err(), lease.Token(), token)
		}
		release(t, lease)
	})
}

// Every other heartbeat fails completely.
func TestLeaseSurvivesOneFailedHeartbeat(t *testing.T) {
	for name, fail := range map[string]func(){"errors": func() {}, "hangs": func() { hang(time.Hour) }} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				start := time.Now()
				c.onRenew = func(ctx context.Context, _ int, _ piton.Grant, call renewCall) (piton.Grant, error) {
					if beat := int(time.Since(start) / (ttl / 3)); beat%2 == 1 {
						fail()
						return piton.Grant{}, errNetwork
					}
					return call(ctx)
				}
				lease := acquire(t, newLocker(t, c), "a")
				advance(10 * time.Minute)
				if err := lease.Err(); err != nil {
					t.Error(err)
				}
				release(t, lease)
			})
		})
	}
}

func TestRefusedRenewalEndsLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		lease := acquire(t, newLocker(t, c), "a")
		if ok, err := c.Break(t.Context(), "a", lease.Token()); !ok || err != nil {
			t.Fatal(ok, err)
		}
		other := acquire(t, newLocker(t, c.Coordinator), "a")
		took, lost := waitForLoss(t, lease)
		if took != ttl/3 || lost.Reason != piton.ReasonTaken || lost.By != other.Token() {
			t.Errorf("lost after %v: %v; want at the first heartbeat, taken by token %d", took, lost, other.Token())
		}
		release(t, other)
	})
}

func TestBrokenLockIsReportedAsMissing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		lease := acquire(t, l, "a")
		if ok, err := c.Break(t.Context(), "a", lease.Token()); !ok || err != nil {
			t.Fatal(ok, err)
		}
		if took, lost := waitForLoss(t, lease); took != ttl/3 || lost.Reason != piton.ReasonMissing {
			t.Errorf("lost after %v: %v; want at the first heartbeat, %q", took, lost, piton.ReasonMissing)
		}
	})
}

// A success that arrives after its timeout extends the lease from when it was sent.
func TestLateRenewalExtendsLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(ctx context.Context, n int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			g, err := call(ctx)
			if n <= 2 {
				hang(ttl/3 + time.Second)
			}
			return g, err
		}
		lease := acquire(t, newLocker(t, c), "a")
		advance(2*ttl/3 + 2*time.Second) // sent at 10 s, response at 21 s
		left := time.Until(lease.Until())
		if want := 18 * time.Second; left < want-time.Second || left > want {
			t.Errorf("%v left at 22 s; want the TTL from the sending at 10 s, %v with the margin", left, want)
		}
		release(t, lease)
		advance(ttl)
	})
}

// Timers stop during a suspend, but the coordinator's clock does not.
func TestSuspendExpiresLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var slept atomic.Int64
		start := time.Now()
		boot := func() (time.Duration, bool) { return time.Since(start) + time.Duration(slept.Load()), true }
		c := newCoordinator()
		l := newLocker(t, c, piton.WithBootClock(boot), piton.WithTTL(10*time.Second))
		lease := acquire(t, l, "a")
		slept.Store(int64(time.Minute))
		if took, lost := waitForLoss(t, lease); took > time.Second || lost.Reason != piton.ReasonExpired {
			t.Errorf("signaled %v after waking up: %v; want within 1s", took, lost)
		}
		next := acquire(t, l, "b")
		slept.Store(int64(time.Hour))
		advance(time.Millisecond) // the boot clock is cached for this long
		if err := next.Err(); !errors.Is(err, piton.ErrLost) {
			t.Errorf("right after waking up Err is %v; want lost", err)
		}
	})
}

// LostIsFinal
func TestLostLeaseStaysLost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		hold := make(chan struct{})
		c.onRenew = func(ctx context.Context, _ int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			<-hold
			return call(context.WithoutCancel(ctx))
		}
		lease := acquire(t, newLocker(t, c), "a")
		_, lost := waitForLoss(t, lease)
		close(hold) // succeeds, because the grant outlasts the deadline by the drift margin
		advance(time.Second)
		if lease.Err() != error(lost) || lease.Until().After(time.Now()) {
			t.Errorf("after the late renewal Err is %v until %v", lease.Err(), lease.Until())
		}
		if err := lease.Release(t.Context()); err != error(lost) {
			t.Errorf("Release = %v; want the loss", err)
		}
		advance(ttl)
	})
}

func TestNoGoroutinePerLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		const leases = 500
		held := make([]*piton.Lease, leases)
		before := runtime.NumGoroutine()
		for i := range held {
			held[i] = acquire(t, l, "lock "+time.Duration(i).String())
		}
		most := 0
		for range 300 {
			advance(100 * time.Millisecond)
			most = max(most, runtime.NumGoroutine())
		}
		if most > before+70 {
			t.Errorf("up to %d goroutines for %d leases, %d before", most, leases, before)
		}
		for _, lease := range held {
			if lease.Err() != nil {
				t.Fatal(lease.Err())
			}
			release(t, lease)
		}
	})
}

func TestHungRenewalsDoNotStarveOthers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(ctx context.Context, _ int, g piton.Grant, call renewCall) (piton.Grant, error) {
			if g.Lock != "good" {
				hang(time.Hour)
			}
			return call(ctx)
		}
		l := newLocker(t, c)
		for i := range 100 {
			acquire(t, l, "hung "+time.Duration(i).String())
		}
		good := acquire(t, l, "good")
		advance(5 * time.Minute)
		if err := good.Err(); err != nil {
			t.Error(err)
		}
		release(t, good)
	})
}

type batcher struct {
	*hookedCoordinator
	sizes chan int
	drop  func(call int) bool
	calls atomic.Int64
}

func (b *batcher) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	b.sizes <- len(grants)
	results := make([]piton.RenewResult, len(grants))
	fail := b.drop != nil && b.drop(int(b.calls.Add(1)))
	for i, g := range grants {
		if fail {
			results[i].Err = errNetwork
			continue
		}
		results[i].Grant, results[i].Err = b.Coordinator.Renew(ctx, g)
	}
	return results
}

func TestRenewalsAreBatched(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := &batcher{hookedCoordinator: newCoordinator(), sizes: make(chan int, 10_000), drop: func(n int) bool { return n == 2 }}
		l := newLocker(t, c)
		const leases = 1000
		held := make([]*piton.Lease, leases)
		for i := range held {
			held[i] = acquire(t, l, "lock "+time.Duration(i).String())
			advance(time.Millisecond / 2)
		}
		if _, err := c.Break(t.Context(), held[7].Fence().Lock, held[7].Token()); err != nil {
			t.Fatal(err)
		}
		advance(10 * ttl)
		for i, lease := range held {
			if err := lease.Err(); (err != nil) != (i == 7) {
				t.Fatalf("lease %d: %v", i, err)
			}
			if i != 7 {
				release(t, lease)
			}
		}
		close(c.sizes)
		calls, sum := 0, 0
		for n := range c.sizes {
			calls, sum = calls+1, sum+n
			if n > 250 {
				t.Errorf("a batch of %d; want 250 at most", n)
			}
		}
		if sum < 29*leases || calls > sum/50 {
			t.Errorf("%d renewals in %d batches", sum, calls)
		}
	})
}

// Confirm detects a lock that was broken after the last heartbeat, which Release alone would miss.
func TestConfirm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		kept, broken, closed, late := acquire(t, l, "kept"), acquire(t, l, "broken"), acquire(t, l, "closed"), acquire(t, l, "late")
		advance(ttl / 6)
		if err := kept.Confirm(t.Context()); err != nil || remaining(t, c, "kept") != ttl {
			t.Errorf("a lease that is held: %v, %v left; want it renewed", err, remaining(t, c, "kept"))
		}
		missing := func(what string, lease *piton.Lease) {
			t.Helper()
			c.Break(t.Context(), lease.Fence().Lock, lease.Token())
			var lost *piton.LostError
			if err := lease.Confirm(t.Context()); !errors.As(err, &lost) || lost.Reason != piton.ReasonMissing || lost.Token != lease.Token() {
				t.Errorf("%s: %v; want %q", what, err, piton.ReasonMissing)
			}
		}
		missing("broken", broken)
		if err := broken.Release(t.Context()); !errors.Is(err, piton.ErrLost) {
			t.Errorf("the release of a lease that is known to be lost: %v", err)
		}
		c.onRenew = func(context.Context, int, piton.Grant, renewCall) (piton.Grant, error) {
			return piton.Grant{}, errNetwork
		}
		if err := kept.Confirm(t.Context()); !errors.Is(err, piton.ErrUnavailable) || !errors.Is(err, errNetwork) || kept.Err() != nil {
			t.Errorf("during an outage: %v, and the lease: %v", err, kept.Err())
		}
		c.onRenew = nil
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_ = l.Close(ended)
		missing("broken after the Locker was closed", closed)
		if err := late.Confirm(t.Context()); err != nil || time.Until(late.Until()) > ttl*5/6 {
			t.Errorf("held after the Locker was closed: %v, valid for %v; want no more than before", err, time.Until(late.Until()))
		}
		release(t, kept)
		release(t, late)
		if err := kept.Confirm(t.Context()); !errors.Is(err, piton.ErrReleased) {
			t.Errorf("after the release: %v", err)
		}
		_ = closed.Release(t.Context())
	})
}

func TestRenewalCanShortenDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(ctx context.Context, n int, g piton.Grant, call renewCall) (piton.Grant, error) {
			if n > 1 {
				<-ctx.Done() // an outage
				return piton.Grant{}, ctx.Err()
			}
			g.TTL = 2 * time.Second
			return c.Coordinator.Renew(ctx, g)
		}
		lease := acquire(t, newLocker(t, c, piton.WithTTL(30*time.Second), piton.WithHeartbeat(time.Second)), "a")
		advance(1001 * time.Millisecond)
		if valid, left := time.Until(lease.Until()), remaining(t, c, "a"); valid > left || valid <= 0 {
			t.Errorf("valid for %v; the coordinator's lease has %v left", valid, left)
		}
		advance(2 * time.Second)
		if lease.Err() == nil || remaining(t, c, "a") > 0 {
			t.Error("the lease outlived the grant")
		}
		_ = lease.Release(t.Context())
	})
}

func TestRenewalResponseIsValidated(t *testing.T) {
	for name, test := range map[string]struct {
		response piton.Grant
		kept     bool
	}{
		"no fence":      {piton.Grant{TTL: ttl}, true},
		"another fence": {piton.Grant{Fence: piton.Fence{Lock: "b", Token: 99, Holder: "x"}, TTL: ttl}, true},
		"no time":       {piton.Grant{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				c.onRenew = func(ctx context.Context, _ int, _ piton.Grant, call renewCall) (piton.Grant, error) {
					_, err := call(ctx)
					return test.response, err
				}
				lease := acquire(t, newLocker(t, c), "a")
				fence := lease.Fence()
				advance(2 * ttl)
				if lease.Fence() != fence || (lease.Err() == nil) != test.kept {
					t.Errorf("fence %v after %v, %v", lease.Fence(), fence, lease.Err())
				}
				_ = lease.Release(t.Context())
			})
		})
	}
}

// Every valid heartbeat interval keeps the lease despite network latency.
func TestHeartbeatIntervalsTolerateLatency(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 2 * time.Second, 10 * time.Second, 30 * time.Second} {
		for _, beat := range []time.Duration{0, ttl / 10, ttl / 2} {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				c.onRenew = func(ctx context.Context, n int, _ piton.Grant, call renewCall) (piton.Grant, error) {
					hang(time.Duration(50+n*37%50) * time.Millisecond)
					g, err := call(ctx)
					hang(time.Duration(50+n*53%50) * time.Millisecond)
					return g, err
				}
				opts := []piton.Option{piton.WithTTL(ttl)}
				if beat > 0 {
					opts = append(opts, piton.WithHeartbeat(beat))
				}
				lease := acquire(t, newLocker(t, c, opts...), "a")
				advance(20 * ttl)
				if lease.Err() != nil {
					t.Errorf("TTL %v, heartbeat %v: %v", ttl, beat, lease.Err())
				}
				release(t, lease)
			})
		}
	}
}
