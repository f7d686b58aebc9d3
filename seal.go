package piton

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

const (
	// maxRepairs limits token repairs per acquisition. More than one is needed only if guards
	// have different high-water marks or the coordinator loses its data again.
	maxRepairs = 3
	// tokenHeadroom is how far below MaxToken a high-water mark must be for a repair. A higher
	// mark was not written by Piton, and following it could exhaust the tokens.
	tokenHeadroom = 1 << 32
)

// Seal seals additional guards with the lease's fence, in order. Use it for storage that is not
// known until the work is running, and read from that storage only after Seal returns nil.
// Sealing a guard again is harmless.
//
// Seal stops at the first failure. If a guard has a newer fence, the error wraps a [*StaleError].
// Seal cannot repair the token, because a lease's fence never changes; an acquisition that has
// the guard in [WithGuards] can. Seal returns early if ctx is done or the lease ends.
func (l *Lease) Seal(ctx context.Context, guards ...Guard) error {
	if slices.Contains(guards, nil) {
		return errors.New("piton: nil guard")
	}
	if err := l.Err(); err != nil {
		return err
	}
	sealCtx, cancel := mergeCancel(l.Context(), ctx)
	defer cancel()
	err := sealAll(sealCtx, nil, l.Fence(), guards)
	switch {
	case l.Err() != nil:
		return l.Err()
	case err != nil:
		return fmt.Errorf("piton: sealing the storage for lock %q: %w", l.Fence().Lock, err)
	}
	return nil
}

// seal seals the Locker's guards for a new lease. If one rejects the fence as stale, the
// coordinator may have lost its token counter, so seal repairs the token and starts over.
func (a *acquisition) seal(ctx context.Context, lease *Lease) error {
	if len(a.guards) == 0 {
		return lease.Err()
	}
	sealCtx, cancel := mergeCancel(lease.Context(), ctx)
	defer cancel()
	for repairs := 0; ; repairs++ {
		err := sealAll(sealCtx, a.closing.Done(), lease.Fence(), a.guards)
		var stale *StaleError
		switch {
		case lease.Err() != nil:
			return lease.Err()
		case a.cancelCause(ctx) != nil:
			return a.canceledError(ctx)
		case err == nil:
			return nil
		case !errors.As(err, &stale):
			return fmt.Errorf("piton: sealing the storage for lock %q: %w", a.lock, err)
		case repairs == maxRepairs:
			return fmt.Errorf("piton: lock %q: token still stale after %d repairs: %w", a.lock, repairs, err)
		}
		if err := a.repair(ctx, lease, stale); err != nil {
			return err
		}
	}
}

// sealAll seals the guards in order and stops at the first failure.
func sealAll(ctx context.Context, closing <-chan struct{}, f Fence, guards []Guard) error {
	for i, g := range guards {
		_, _, err := callInterruptibly(ctx, closing, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, g.Seal(ctx, f)
		})
		switch {
		case err == nil:
		case len(guards) == 1:
			return err
		default:
			return fmt.Errorf("guard %d of %d (%s): %w", i+1, len(guards), guardName(g), err)
		}
	}
	return nil
}

func guardName(g Guard) string {
	if named, ok := g.(fmt.Stringer); ok {
		return named.String()
	}
	return fmt.Sprintf("%T", g)
}

// repair replaces the lease's token with one above the high-water mark. The new token must come
// from the coordinator, so that a superseded holder cannot overtake its successor.
func (a *acquisition) repair(ctx context.Context, lease *Lease, stale *StaleError) error {
	if stale.Mark.Token > MaxToken-tokenHeadroom {
		return fmt.Errorf("piton: high-water mark %d of lock %q is implausibly large; reset it to the latest lease's token: %w", stale.Mark.Token, a.lock, stale)
	}
	old := *lease.grant.Load()
	a.scheduler.beginRepair(lease)
	r := Request{Lock: a.lock, Holder: old.Holder, Owner: a.owner, TTL: a.ttl, Floor: stale.Mark.Token}
	grant, sent, err := a.request(ctx, r)
	if err != nil {
		a.cleanUp(ctx, r)
	}
	var held *HeldError
	switch {
	case errors.As(err, &held):
		lost := &LostError{Lock: a.lock, Token: old.Token, Holder: old.Holder, Reason: ReasonTaken, By: held.Token, Err: err}
		a.scheduler.end(lease, lost)
		if !a.wait {
			return err // TryAcquire reports ErrHeld; Acquire sees ErrLost and starts over
		}
		return lost
	case err != nil:
		return err
	}
	a.scheduler.finishRepair(lease, grant, sent)
	a.emit(newEvent(EventRepaired, grant.Fence, 0, stale))
	return nil
}
