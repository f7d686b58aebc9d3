package piton

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A Lease is a held lock. It is renewed in the background until it is released or lost, or its
// [Locker] is closed. A Lease is safe for concurrent use.
type Lease struct {
	locker     *Locker
	grant      atomic.Pointer[Grant]
	firstGrant Grant        // initial target of grant; saves an allocation
	deadline   atomic.Int64 // a reading of the Locker's clock
	ctx        context.Context
	cancel     context.CancelCauseFunc
	values     leaseContext // parent of ctx
	untracked  atomic.Bool  // Close no longer waits for this lease

	heartbeat heartbeat // guarded by scheduler.mu

	releaseStarted atomic.Bool
	maybeReleased  atomic.Bool // an unacknowledged release or a cleanup may have freed the lock

	releaseMu  sync.Mutex // held for the duration of a release; guards the fields below
	released   bool       // the coordinator has responded to a release
	releaseErr error      // its response: nil or a *LostError
}

// startLease creates a lease for a grant that was requested at time sent, and starts its
// heartbeat. The lease's context inherits the values of ctx.
func (l *Locker) startLease(ctx context.Context, g Grant, sent time.Duration) *Lease {
	lease := &Lease{locker: l, firstGrant: g}
	lease.grant.Store(&lease.firstGrant)
	lease.values = leaseContext{ctx, lease}
	lease.ctx, lease.cancel = context.WithCancelCause(&lease.values)
	l.tasks.startFollowUp()
	l.scheduler.add(lease, sent)
	if l.closing.Err() != nil {
		l.scheduler.stopAll(ErrClosed) // Close may have run before the lease was added
	}
	return lease
}

// untrack tells Close to stop waiting for the lease. It is idempotent.
func (l *Lease) untrack() {
	if !l.untracked.Swap(true) {
		l.locker.tasks.done()
	}
}

// Fence returns the fence to pass to a guard with each write. It never changes.
func (l *Lease) Fence() Fence { return l.grant.Load().Fence }

// Token returns the fencing token.
func (l *Lease) Token() Token { return l.grant.Load().Token }

// Context returns a context that is canceled when the lease ends, at the lease deadline at the
// latest. Its [context.Cause] is then a [*LostError], [ErrReleased] or [ErrClosed]. It inherits
// the values of the context passed to Acquire, but not its deadline or cancellation.
func (l *Lease) Context() context.Context { return l.ctx }

// Done returns a channel that is closed when the lease ends. It is the same as Context().Done().
func (l *Lease) Done() <-chan struct{} { return l.ctx.Done() }

// Err returns nil while the lease is valid. Afterward it returns a [*LostError], [ErrReleased] or
// [ErrClosed]. It reads the clock, so it detects expiry even if no timer has fired yet.
//
// Use Err to stop work early. It does not replace a guard, because the process can pause between
// the check and a write.
func (l *Lease) Err() error {
	if l.ctx.Err() == nil && l.timeLeft() <= 0 {
		l.locker.scheduler.expire(l)
	}
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	return nil
}

// Until returns the current lease deadline. Each renewal resets it.
func (l *Lease) Until() time.Time { return time.Now().Add(l.timeLeft()) }

func (l *Lease) timeLeft() time.Duration {
	return time.Duration(l.deadline.Load()) - l.locker.clock.Now()
}

// Confirm renews the lease immediately. A nil result means that the coordinator still has the
// grant, so the lock has had no other holder since it was acquired.
//
// Call Confirm before [Lease.Release] if you need to know that. Release alone returns nil for a
// lock that was broken after the last heartbeat and is free again.
//
// If the coordinator no longer has the grant, Confirm ends the lease and returns a [*LostError].
// If the request fails or ctx is done first, the error wraps [ErrUnavailable] and the lease stays
// valid. After [Locker.Close], Confirm still checks the grant but does not extend the deadline.
func (l *Lease) Confirm(ctx context.Context) error {
	switch err := l.Err(); {
	case err != nil && !errors.Is(err, ErrClosed):
		return err
	case l.releaseStarted.Load():
		return ErrReleased
	}
	s := l.locker.scheduler
	r := &renewal{lease: l, grant: *l.grant.Load(), sent: s.clock.Now()}
	g, _, err := callInterruptibly(ctx, nil, func(ctx context.Context) (Grant, error) {
		return l.locker.coord.Renew(ctx, r.grant)
	})
	var lost error
	if errors.Is(err, ErrLost) {
		lost = l.lostError(err)
	}
	s.mu.Lock()
	s.handleResponse(r, g, err)
	s.unlock()
	switch {
	case lost != nil:
		return lost
	case err != nil:
		return fmt.Errorf("piton: renewing %v: %w: %w", r.grant.Fence, ErrUnavailable, err)
	case asLost(l.Err()) != nil: // lost while the request was in flight
		return l.Err()
	}
	return nil
}

// lostError converts a driver's ErrLost into the error reported for this lease.
func (l *Lease) lostError(err error) *LostError {
	g := l.grant.Load()
	lost := &LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: ReasonExpired}
	if reported := asLost(err); reported != nil {
		lost.Reason, lost.By, lost.Err = reported.Reason, reported.By, reported.Err
	}
	if lost.Reason == ReasonExpired && l.timeLeft() > 0 {
		lost.Reason = ReasonMissing // a driver cannot tell a deleted grant from an expired one
	}
	return lost
}
