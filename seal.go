package piton

import (
	"context"
	"errors"
	"fmt"
)

const (
	// mostRepairs bounds the repairs of one acquisition. One is enough unless the
	// coordinator loses its memory again meanwhile.
	mostRepairs = 3
	// floorRoom is how many tokens must be left above a mark for a repair: a mark
	// beyond it was not written by Piton, and following it would use the tokens up.
	floorRoom = 1 << 32
)

// seal raises the mark of every guard to the lease's fence, in order. A guard that
// knows a newer fence shows that the coordinator lost its counter: the holder, who
// still holds, then asks for a token above that mark and seals all guards anew.
func (a *acquisition) seal(ctx context.Context, lease *Lease) error {
	if len(a.guards) == 0 {
		return lease.Err()
	}
	sealCtx, cancel := context.WithCancelCause(lease.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	for repairs := 0; ; repairs++ {
		err := a.sealAll(sealCtx, lease)
		var stale *StaleError
		switch {
		case lease.Err() != nil:
			return lease.Err()
		case a.over(ctx) != nil:
			return a.ended(ctx)
		case err == nil:
			return nil
		case !errors.As(err, &stale):
			return fmt.Errorf("piton: sealing the storage for lock %q: %w", a.lock, err)
		case repairs == mostRepairs:
			return fmt.Errorf("piton: lock %q: token still stale after %d repairs: %w", a.lock, repairs, err)
		}
		if err := a.repair(ctx, lease, stale); err != nil {
			return err
		}
	}
}

func (a *acquisition) sealAll(ctx context.Context, lease *Lease) error {
	return sealEach(ctx, a.closing.Done(), lease.Fence(), a.guards)
}

// sealEach seals the guards in order. Its error names the first one that did not seal.
func sealEach(ctx context.Context, closing <-chan struct{}, f Fence, guards []Guard) error {
	for i, g := range guards {
		_, _, err := call(ctx, closing, func(ctx context.Context) (struct{}, error) { return struct{}{}, g.Seal(ctx, f) })
		switch {
		case err == nil:
		case len(guards) == 1:
			return err
		default:
			return fmt.Errorf("guard %d of %d (%s): %w", i+1, len(guards), nameOf(g), err)
		}
	}
	return nil
}

// nameOf is what a guard says of itself, else its type.
func nameOf(g Guard) string {
	if named, ok := g.(fmt.Stringer); ok {
		return named.String()
	}
	return fmt.Sprintf("%T", g)
}

// Seal seals more storages for a lease that was handed out already, in order: those
// that the work turns out to need. Read from them only after Seal has returned nil; a
// repeated call is harmless. [WithGuards] is for those that are known before.
//
// The fence of a lease stays as it is, so that nothing can be repaired here: a storage
// that knows a newer fence is a *[StaleError], and an acquisition with that guard among
// its [WithGuards] lifts the token above it. Seal ends with ctx and with the lease, whose
// end is then its error. Of several storages those before the one that the error names are
// sealed, which does no harm.
func (l *Lease) Seal(ctx context.Context, guards ...Guard) error {
	for _, g := range guards {
		if g == nil {
			return errors.New("piton: nil guard")
		}
	}
	if err := l.Err(); err != nil {
		return err
	}
	sealing, cancel := context.WithCancelCause(l.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	err := sealEach(sealing, nil, l.Fence(), guards)
	switch {
	case l.Err() != nil:
		return l.Err()
	case err != nil:
		return fmt.Errorf("piton: sealing the storage for lock %q: %w", l.Fence().Lock, err)
	}
	return nil
}

// repair lifts the lease's token above the mark.
func (a *acquisition) repair(ctx context.Context, lease *Lease, stale *StaleError) error {
	if stale.Mark.Token > MaxToken-floorRoom {
		return fmt.Errorf("piton: high-water mark %d of lock %q is implausibly large; reset it to the latest lease's token: %w", stale.Mark.Token, a.lock, stale)
	}
	old := *lease.grant.Load()
	a.beats.pause(lease)
	r := Request{Lock: a.lock, Holder: old.Holder, Owner: a.owner, TTL: a.ttl, Floor: stale.Mark.Token}
	grant, sent, err := a.ask(ctx, r)
	if err != nil {
		a.cleanUp(ctx, r)
	}
	var held *HeldError
	switch {
	case errors.As(err, &held):
		lost := &LostError{Lock: a.lock, Token: old.Token, Holder: old.Holder, Reason: ReasonTaken, By: held.Token, Err: err}
		a.beats.end(lease, lost)
		if !a.wait {
			return err
		}
		return lost
	case err != nil:
		return err
	}
	a.beats.repaired(lease, grant, sent)
	a.emit(Event{Kind: EventRepaired, Lock: a.lock, Token: grant.Token, Holder: grant.Holder, Err: stale})
	return nil
}
