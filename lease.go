package piton

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// releaseBound limits how long one release keeps trying. What is not released
// ends by itself within its TTL.
const releaseBound = 6 * time.Second

// Lease is a lock that was handed out. Its heartbeat renews it until it is
// released or lost. A Lease is safe for concurrent use.
type Lease struct {
	locker *Locker
	grant  atomic.Pointer[Grant]
	end    atomic.Int64 // trusted end, by the Locker's clock
	ctx    context.Context
	cancel context.CancelCauseFunc
	values leaseContext
	first  Grant       // what the lease began with
	over   atomic.Bool // Close no longer waits for it

	beat beat // guarded by the scheduler's mutex

	releasing sync.Mutex
	released  bool        // the coordinator has answered
	returned  atomic.Bool // its user, or the acquisition that failed, has begun to give it back
	doubtful  atomic.Bool // a release without an answer may have been carried out, or one of a late clean-up
	outcome   error       // what it answered: nil or a *LostError
}

type leaseKey struct{}

// leaseContext is what the context of a lease is made of: the values of that of the
// acquisition, without its end, and the lease itself.
type leaseContext struct {
	values context.Context
	lease  *Lease
}

func (c *leaseContext) Deadline() (t time.Time, ok bool) { return }
func (c *leaseContext) Done() <-chan struct{}            { return nil }
func (c *leaseContext) Err() error                       { return nil }

func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{}) {
		return c.lease
	}
	return c.values.Value(key)
}

func leaseFromContext(ctx context.Context) (*Lease, bool) {
	l, ok := ctx.Value(leaseKey{}).(*Lease)
	return l, ok
}

// TimeLeft returns how long the lease that ctx belongs to is still trusted if it
// is not renewed: at most the TTL, 0 or less when it is over. ok is false when
// ctx belongs to no lease (see [FenceFromContext]).
func TimeLeft(ctx context.Context) (left time.Duration, ok bool) {
	l, ok := leaseFromContext(ctx)
	if !ok {
		return 0, false
	}
	return l.left(), true
}

// Fence returns the proof that travels with each write. It stays the same for
// the whole life of the lease.
func (l *Lease) Fence() Fence { return l.grant.Load().Fence }

// Token returns the fencing token.
func (l *Lease) Token() Token { return l.grant.Load().Token }

// Context returns a context that carries the values of the context of the
// acquisition, not its end. It is cancelled when the lease ends, before the
// coordinator can grant the lock to another; context.Cause is then a *[LostError],
// [ErrReleased] or [ErrClosed].
func (l *Lease) Context() context.Context { return l.ctx }

// Done is closed when the lease ends: Context().Done().
func (l *Lease) Done() <-chan struct{} { return l.ctx.Done() }

// Err returns nil while the lease is trusted, and why it ended afterwards: a
// *[LostError], [ErrReleased], or [ErrClosed] when the [Locker] was closed. It
// reads the clocks itself and does not depend on timers having fired.
//
// It is advice for stopping early, never a licence to skip the guard: between
// Err and a write there is always room for a pause.
func (l *Lease) Err() error {
	if l.ctx.Err() == nil && l.left() <= 0 {
		l.locker.beats.expire(l)
	}
	if l.ctx.Err() != nil {
		return context.Cause(l.ctx)
	}
	return nil
}

// Until returns the end of the trusted time as it is now; each renewal moves it
// on. It is derived from the monotonic clock and rendered by the wall clock.
func (l *Lease) Until() time.Time { return time.Now().Add(l.left()) }

func (l *Lease) left() time.Duration {
	return time.Duration(l.end.Load()) - l.locker.clock.Now()
}

// Confirm renews the lease now, not at its next heartbeat. nil means that the coordinator
// still had it: nobody else has had the lock up to this moment. Who has to know that of a
// work that is done asks before the release, to which a lease that was broken since the last
// heartbeat, and whose lock is free again, looks like one that it has given back itself.
//
// A *[LostError] says that the coordinator had the lease no longer, which ends it here, too.
// Without an answer the error is [ErrUnavailable] with the driver's error, and the lease
// goes on. After [Locker.Close] the coordinator is still asked, and the lease ends when it
// would have without that.
func (l *Lease) Confirm(ctx context.Context) error {
	switch err := l.Err(); {
	case err != nil && !errors.Is(err, ErrClosed):
		return err
	case l.returned.Load():
		return ErrReleased
	}
	beats := l.locker.beats
	r := &renewal{lease: l, grant: *l.grant.Load(), sent: beats.clock.Now()}
	g, _, err := call(ctx, nil, func(ctx context.Context) (Grant, error) { return l.locker.coord.Renew(ctx, r.grant) })
	var lost error
	if errors.Is(err, ErrLost) {
		lost = l.whyLost(err)
	}
	beats.mu.Lock()
	beats.answered(r, g, err)
	beats.unlock()
	switch {
	case lost != nil:
		return lost
	case err != nil:
		return fmt.Errorf("piton: renewing %v: %w: %w", r.grant.Fence, ErrUnavailable, err)
	case asLost(l.Err()) != nil: // meanwhile, for good
		return l.Err()
	}
	return nil
}

// whyLost is a driver's answer that the lease is lost, as the lease's own clock has it.
func (l *Lease) whyLost(err error) *LostError {
	g := l.grant.Load()
	why := &LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: ReasonExpired}
	if lost := asLost(err); lost != nil {
		why.Reason, why.By, why.Err = lost.Reason, lost.By, lost.Err
	}
	if why.Reason == ReasonExpired && l.left() > 0 {
		why.Reason = ReasonMissing // a driver sees no difference
	}
	return why
}

// Release stops the heartbeat, ends the lease's context with [ErrReleased] and
// gives the lock back. Call it when the work has ended, not before: a storage
// admits the fence of a released lease until it is sealed for the next holder.
// ctx bounds only the waiting: the release is sent even if ctx has ended.
//
// nil means that the coordinator no longer has this grant; a repeated call is
// harmless. A *[LostError] says that the lease had been lost before, and with
// [ReasonTaken] that another holder has the lock now: its work may overlap.
// Otherwise the answer is missing: the error is [ErrUnavailable] with the driver's error,
// or [ErrUnknown] when ctx ended first. The lock then becomes free within its TTL
// at the latest, and a further call tries again.
func (l *Lease) Release(ctx context.Context) error {
	lost := l.Err()
	l.locker.beats.end(l, ErrReleased)
	err := l.release(ctx)
	if asLost(lost) != nil && err == nil {
		return lost
	}
	return err
}

// release sends the grant back, one release at a time. When ctx ends first it goes on
// without its caller.
func (l *Lease) release(ctx context.Context) error {
	counted := l.locker.enter(true)
	if !l.releasing.TryLock() {
		return l.releaseBeside(ctx, counted, nil)
	}
	b := l.begin(ctx)
	if b != nil && !b.wait(ctx.Done()) {
		return l.releaseBeside(ctx, counted, b)
	}
	return l.finish(b, counted)
}

// releaseBeside is the rest of release without its caller: with nil, another release is
// under way, and has to end before this one begins.
func (l *Lease) releaseBeside(ctx context.Context, counted bool, b *giveBack) error {
	answer := make(chan error, 1)
	go func() {
		if b == nil {
			l.releasing.Lock()
			b = l.begin(ctx)
		}
		if b != nil {
			b.wait(nil)
		}
		answer <- l.finish(b, counted)
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return fmt.Errorf("piton: releasing %v: %w: %w", l.Fence(), ErrUnknown, context.Cause(ctx))
	}
}

// begin sends the grant back, unless the coordinator has answered before. l.releasing is held.
func (l *Lease) begin(ctx context.Context) *giveBack {
	l.returned.Store(true)
	if l.released {
		return nil
	}
	return l.locker.giveBack(ctx, *l.grant.Load())
}

// finish takes the outcome and frees l.releasing.
func (l *Lease) finish(b *giveBack, counted bool) error {
	event, err := l.judge(b)
	l.releasing.Unlock()
	if event.Kind != "" {
		l.locker.emit(event) // when releasing is free again: an observer may try once more
	}
	if counted {
		l.locker.leave()
	}
	return err
}

func (l *Lease) judge(b *giveBack) (Event, error) {
	if b == nil {
		return Event{}, l.outcome
	}
	grant, err := b.grant, b.err
	event := Event{Kind: EventReleased, Lock: grant.Lock, Token: grant.Token, Holder: grant.Holder}
	if b.doubtful {
		l.doubtful.Store(true)
	}
	if err == nil || errors.Is(err, ErrLost) {
		if l.doubtful.Load() && asLost(context.Cause(l.ctx)) == nil {
			// It was trusted until its release, which has been carried out, or the lease
			// ended without a work: whoever has the lock now came after it.
			err = nil
		}
		l.released, l.outcome, event.Err = true, err, err
		l.gone()
		l.locker.queue.poke(grant.Lock)
		return event, err
	}
	time.AfterFunc(l.left(), l.gone) // if nobody tries again, it ends by itself
	event.Kind, event.Err = EventReleaseFailed, fmt.Errorf("piton: releasing %v: %w: %w", grant.Fence, ErrUnavailable, err)
	return event, event.Err
}

// gone says that Close need no longer wait for the lease.
func (l *Lease) gone() {
	if !l.over.Swap(true) {
		l.locker.leave()
	}
}

func asLost(err error) *LostError {
	if err == nil {
		return nil
	}
	var lost *LostError
	errors.As(err, &lost)
	return lost
}
