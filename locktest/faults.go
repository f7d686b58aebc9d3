package locktest

// This file injects faults between a piton.Locker and the coordinator.

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
)

var errInjected = errors.New("locktest: injected network failure")

// faultyAcquirer executes each Acquire, then lets fault replace a grant with an error.
type faultyAcquirer struct {
	piton.Coordinator
	fault func(ctx context.Context, r piton.Request) error
}

func (f faultyAcquirer) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	g, err := f.Coordinator.Acquire(context.WithoutCancel(ctx), r)
	if err == nil {
		err = f.fault(ctx, r)
	}
	if err != nil {
		return piton.Grant{}, err
	}
	return g, nil
}

// faultyRenewer fails a Renew without sending it if shouldFail returns true.
type faultyRenewer struct {
	piton.Coordinator
	shouldFail func() bool
}

func (f faultyRenewer) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if f.shouldFail() {
		return piton.Grant{}, errInjected
	}
	return f.Coordinator.Renew(ctx, g)
}

// requestTimeout is how long a Locker with a short TTL waits for one response.
func requestTimeout(ttl time.Duration) time.Duration { return ttl / 3 }

func lostResponseIsRetried(s *scenario) {
	var seen sync.Map
	var holders atomic.Int64
	dropFirstResponse := func(_ context.Context, r piton.Request) error {
		if _, isRetry := seen.LoadOrStore(r.Holder, true); isRetry {
			return nil
		}
		holders.Add(1)
		return errInjected
	}
	l := s.newLocker(faultyAcquirer{s.newClient(), dropFirstResponse}, longTTL)
	lock := s.newLockName()
	for _, acquire := range []func(context.Context, string) (*piton.Lease, error){l.TryAcquire, l.Acquire} {
		lease, err := acquire(s.ctx, lock)
		s.must("acquire after a lost response", err)
		if n := holders.Swap(0); n != 1 {
			s.fatalf("one acquisition used %d holder IDs", n)
		}
		s.must("release", lease.Release(s.ctx))
	}
	s.must("close", l.Close(s.ctx))
}

// Every request is granted, but no response arrives and the caller gives up.
func abandonedGrantIsReleased(s *scenario) {
	c, observer := s.newClient(), s.newClient()

	alwaysFail := func(context.Context, piton.Request) error { return errInjected }
	l := s.newLocker(faultyAcquirer{c, alwaysFail}, longTTL)
	waited, tried := s.newLockName(), s.newLockName()
	_, err := l.Acquire(s.ctx, waited)
	s.wantFailure("Acquire without responses", err)
	_, err = l.TryAcquire(s.ctx, tried)
	s.wantFailure("TryAcquire without responses", err)
	if !errors.Is(err, piton.ErrUnavailable) {
		s.fatalf("TryAcquire without responses: want ErrUnavailable, got: %w", err)
	}
	s.must("close", l.Close(s.ctx)) // waits for the cleanup
	s.wantFree("after cleanup of a failed Acquire", observer, waited)
	s.wantFree("after cleanup of a failed TryAcquire", observer, tried)

	cancelWhileHanging := func(what string, ttl time.Duration, hang func(context.Context)) {
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		l := s.newLocker(faultyAcquirer{c, func(ctx context.Context, _ piton.Request) error {
			cancel()
			hang(ctx)
			return errInjected
		}}, ttl)
		lock := s.newLockName()
		_, err := l.Acquire(ctx, lock)
		s.wantFailure(what, err)
		s.must("close", l.Close(s.ctx))
		s.wantFree("after cleanup of "+what, observer, lock)
	}
	cancelWhileHanging("a canceled request", longTTL, func(ctx context.Context) { <-ctx.Done() })

	// The Locker waits one TTL for a driver that never returns, then cleans up anyway.
	s.within(time.Now(), s.TTL+requestTimeout(s.TTL), func() {
		cancelWhileHanging("a request that ignores cancellation", s.TTL, func(context.Context) {
			<-s.ctx.Done()
		})
	})
}

// acquireShortLease acquires a new lock with a single request. After a timeout and a retry,
// the Locker's cleanup would interfere with the scenario.
func (s *scenario) acquireShortLease(l *piton.Locker, ttl time.Duration) (lease *piton.Lease) {
	start := time.Now()
	s.within(start, requestTimeout(ttl), func() {
		lease = s.acquireLease("acquire", l, s.newLockName())
		s.cleanup(func() { _ = lease.Release(s.ctx) })
		if took := time.Since(start); took > requestTimeout(ttl) {
			s.fatalf("acquiring a lease of %v took %v", ttl, took)
		}
	})
	return lease
}

func lostWhenRenewalsFail(s *scenario) {
	s.checkLostBeforeExpired("renewals fail", func() bool { return true })
}

func lostWhenRenewalsHang(s *scenario) {
	s.checkLostBeforeExpired("renewals hang", func() bool {
		<-s.ctx.Done()
		return true
	})
}

// checkLostBeforeExpired checks that a holder that cannot renew is canceled by the time a
// contender gets the lock.
func (s *scenario) checkLostBeforeExpired(fault string, failRenewal func() bool) {
	ttl := max(2*s.TTL, 600*time.Millisecond)
	contender := s.newClient()
	l := s.newLocker(faultyRenewer{s.newClient(), failRenewal}, ttl)
	lease := s.acquireShortLease(l, ttl)
	deadline := lease.Until()

	next := s.acquireWhenFree(contender, newRequest(lease.Fence().Lock, longTTL), deadline)
	if early := time.Until(deadline); early > 0 {
		s.fatalf("%s: a contender got the lock %v before the lease deadline", fault, early)
	}
	if lease.Context().Err() == nil {
		// The holder's timer is overdue. A longer TTL widens the margin that it has to fire.
		s.fatalf("%s: a contender got the lock before the holder was canceled (%w)", fault, errInconclusive)
	}
	if err := lease.Err(); !errors.Is(err, piton.ErrLost) {
		s.fatalf("%s: the lease ended with %v, want ErrLost", fault, err)
	}
	s.within(time.Now(), requestTimeout(ttl), func() {
		s.wantLost("release the lost lease", lease.Release(s.ctx), piton.ReasonTaken, next.Token)
	})
	s.must("close", l.Close(s.ctx))
	s.release(contender, next)
}

func lostIsFinal(s *scenario) {
	var partitioned atomic.Bool
	partitioned.Store(true)
	l := s.newLocker(faultyRenewer{s.newClient(), partitioned.Load}, s.TTL)
	lease := s.acquireShortLease(l, s.TTL)
	s.poll("the lease to be reported lost", func() bool { return lease.Context().Err() != nil })
	lost := lease.Err()

	partitioned.Store(false)
	s.sleep(s.TTL)
	var next *piton.Lease
	s.within(time.Now(), requestTimeout(s.TTL), func() {
		next = s.acquireLease("acquire after the loss", l, lease.Fence().Lock)
	})
	s.wantGreater("after the loss", next.Token(), lease.Token())
	if err := lease.Err(); err != lost {
		s.fatalf("the error of a lost lease changed from %v to %v", lost, err)
	}

	// Up to its first heartbeat, the new lease does not depend on the scheduler.
	s.within(next.Until().Add(-s.TTL), requestTimeout(s.TTL), func() {
		if err := lease.Release(s.ctx); !errors.Is(err, piton.ErrLost) {
			s.fatalf("release the lost lease: got %v, want ErrLost", err)
		}
		s.must("the next lease after releasing the lost one", next.Err())
		s.must("release", next.Release(s.ctx))
	})
	s.must("close", l.Close(s.ctx))
}
