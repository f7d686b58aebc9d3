package piton

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

const (
	// Acquire gives up on a coordinator that has never responded after maxInitialAttempts, or
	// after two attempts if they took initialRetryWindow or longer.
	maxInitialAttempts = 3
	initialRetryWindow = 2 * time.Second

	maxRequestTimeout = 5 * time.Second
)

// An acquisition is the state of one call to Acquire or TryAcquire.
type acquisition struct {
	*Locker
	lock   string
	wait   bool    // false for TryAcquire
	ticket *ticket // position in the local queue; nil for TryAcquire

	responded bool       // the coordinator has responded at least once
	lastErr   error      // the latest request failure, other than cancellation
	held      *HeldError // the latest refusal that was followed by a wait
	waiting   waitState

	// pendingAttempts has an entry for each request whose outcome is unknown. The channel
	// receives when the driver returns; it is nil if the driver has already returned.
	pendingAttempts []<-chan result[Grant]
}

func (l *Locker) acquire(ctx context.Context, lock string, wait bool) (*Lease, error) {
	if err := ValidateLock(lock); err != nil {
		return nil, err
	}
	if !l.tasks.start() {
		return nil, ErrClosed
	}
	defer l.tasks.done()

	start := l.clock.Now()
	a := &acquisition{Locker: l, lock: lock, wait: wait}
	if a.cancelCause(ctx) != nil {
		return nil, a.canceledError(ctx)
	}
	if wait {
		if a.ticket = l.queue.join(ctx, l.closing.Done(), lock); a.ticket == nil {
			return nil, a.canceledError(ctx)
		}
		defer l.queue.leave(a.ticket)
	}
	for {
		lease, err := a.acquireAndSeal(ctx)
		if err == nil {
			l.emit(newEvent(EventAcquired, lease.Fence(), l.clock.Now()-start, nil))
			return lease, nil
		}
		// The caller never saw a lease that was lost during sealing, so Acquire can start over.
		if retry := errors.Is(err, ErrLost) && wait && a.cancelCause(ctx) == nil; !retry {
			return nil, err
		}
	}
}

// acquireAndSeal obtains a grant under a new holder ID and seals the guards with it.
func (a *acquisition) acquireAndSeal(ctx context.Context) (*Lease, error) {
	grant, sent, err := a.waitForGrant(ctx, newHolderID())
	if err != nil {
		return nil, err
	}
	lease := a.startLease(ctx, grant, sent)
	a.releaseLateGrants(lease)
	if err := a.seal(ctx, lease); err != nil {
		a.scheduler.end(lease, err)
		a.discard(ctx, lease)
		return nil, err
	}
	return lease, nil
}

func newHolderID() string {
	var id [16]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

// waitForGrant requests the lock until it is granted to holder; TryAcquire stops at the first
// refusal. It also returns the time at which the successful request was sent.
func (a *acquisition) waitForGrant(ctx context.Context, holder string) (Grant, time.Duration, error) {
	r := Request{Lock: a.lock, Holder: holder, Owner: a.owner, TTL: a.ttl}
	defer a.unsubscribe()
	for {
		grant, sent, err := a.request(ctx, r)
		switch {
		case err == nil:
			return grant, sent, nil
		case !errors.Is(err, ErrHeld) || !a.wait:
			a.cleanUp(ctx, r)
			return Grant{}, 0, err
		}
		held, _ := errors.AsType[*HeldError](err)
		if held == nil {
			held = &HeldError{Lock: a.lock}
		}
		if a.held == nil {
			a.emit(Event{Kind: EventWaiting, Lock: a.lock, Holder: holder, Err: held})
		}
		a.held = held
		a.subscribe(ctx, holder)
		if err := a.waitForRelease(ctx, held.Remaining); err != nil {
			a.cleanUp(ctx, r)
			return Grant{}, 0, err
		}
	}
}

// request sends r until the coordinator grants or refuses it. An attempt that got no response
// may still have been granted, so retries keep the same holder ID, and a caller that gives up
// must call cleanUp.
func (a *acquisition) request(ctx context.Context, r Request) (Grant, time.Duration, error) {
	start := a.clock.Now()
	backoff := 5 * time.Millisecond
	for attempts := 1; ; attempts++ {
		sent := a.clock.Now()
		grant, pending, err := a.send(ctx, r)
		if err == nil {
			err = validateGrant(grant, r)
		}
		if err == nil || errors.Is(err, ErrHeld) {
			a.responded = true
			return grant, sent, err
		}
		a.pendingAttempts = append(a.pendingAttempts, pending)
		if a.cancelCause(ctx) != nil {
			return Grant{}, 0, a.canceledError(ctx)
		}
		a.lastErr = err
		if a.shouldGiveUp(attempts, a.clock.Now()-start) {
			return Grant{}, 0, fmt.Errorf("piton: acquiring lock %q: %w: %w", r.Lock, ErrUnavailable, err)
		}
		select {
		case <-time.After(clock.Around(backoff)):
			backoff = min(backoff*8, time.Second)
		case <-ctx.Done():
			return Grant{}, 0, a.canceledError(ctx)
		case <-a.closing.Done():
			return Grant{}, 0, a.canceledError(ctx)
		}
	}
}

func (a *acquisition) shouldGiveUp(attempts int, elapsed time.Duration) bool {
	switch {
	case !a.wait:
		return attempts >= 2
	case a.responded: // the address is right, so the coordinator may just be restarting
		return elapsed >= a.ttl
	default:
		return attempts >= maxInitialAttempts || attempts >= 2 && elapsed >= initialRetryWindow
	}
}

// send makes one attempt. Its results are those of callInterruptibly.
func (a *acquisition) send(ctx context.Context, r Request) (Grant, <-chan result[Grant], error) {
	ctx, cancel := context.WithTimeout(ctx, a.requestTimeout())
	defer cancel()
	queuer := a.waiting.queuer
	return callInterruptibly(ctx, a.closing.Done(), func(ctx context.Context) (Grant, error) {
		if queuer != nil {
			return queuer.Queue(ctx, r)
		}
		return a.coord.Acquire(ctx, r)
	})
}

func (a *acquisition) requestTimeout() time.Duration { return min(a.ttl/3, maxRequestTimeout) }

// validateGrant rejects a grant that violates the Coordinator contract.
func validateGrant(g Grant, r Request) error {
	switch {
	case g.Lock != r.Lock || g.Holder != r.Holder:
		return fmt.Errorf("piton: the coordinator granted %v; want holder %s and lock %q", g.Fence, r.Holder, r.Lock)
	case g.Token <= r.Floor || g.Token > MaxToken:
		return fmt.Errorf("piton: the coordinator granted token %d; want %d to %d", g.Token, r.Floor+1, MaxToken)
	case g.TTL <= driftMargin(g.TTL):
		return fmt.Errorf("piton: the coordinator granted a TTL of %v, too short to use", g.TTL)
	}
	return nil
}

// cancelCause returns the cause of ctx if it is done, ErrClosed if the Locker is closed, or nil.
func (a *acquisition) cancelCause(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if a.closing.Err() != nil {
		return ErrClosed
	}
	return nil
}

// canceledError wraps cancelCause, adding ErrUnavailable if there is evidence of an outage.
func (a *acquisition) canceledError(ctx context.Context) error {
	cause := a.cancelCause(ctx)
	// A deadline that passes with a request in flight suggests an outage. An explicit
	// cancellation does not.
	timedOut := len(a.pendingAttempts) > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded)
	switch {
	case a.held != nil:
		return fmt.Errorf("piton: waiting for lock %q, %s: %w", a.lock, a.held.describe(), cause)
	case !a.responded && a.lastErr != nil:
		return fmt.Errorf("piton: acquiring lock %q: %w (%w: %w)", a.lock, cause, ErrUnavailable, a.lastErr)
	case !a.responded && timedOut:
		return fmt.Errorf("piton: acquiring lock %q: %w (%w: no response)", a.lock, cause, ErrUnavailable)
	}
	return fmt.Errorf("piton: acquiring lock %q: %w", a.lock, cause)
}
