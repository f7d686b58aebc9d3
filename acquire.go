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
	// A coordinator that has not answered at all is given up after this many
	// tries, or after two when they took this long.
	triesUnanswered = 3
	timeUnanswered  = 2 * time.Second
	longestTry      = 5 * time.Second // of one call of Acquire
)

// acquisition is one call of Acquire.
type acquisition struct {
	*Locker
	lock  string
	wait  bool
	start time.Duration
	turn  *turn

	answered bool                   // the coordinator has answered in this call
	silence  error                  // why the last attempt had no answer, if ctx was not why
	unheard  []<-chan answer[Grant] // attempts that may have been granted; nil: the driver has returned
	told     bool                   // EventWaiting was emitted
	held     *HeldError
	waiting  waiting
}

func (l *Locker) acquire(ctx context.Context, lock string, wait bool) (*Lease, error) {
	if err := ValidateLock(lock); err != nil {
		return nil, err
	}
	if !l.enter(false) {
		return nil, ErrClosed
	}
	defer l.leave()
	a := &acquisition{Locker: l, lock: lock, wait: wait, start: l.clock.Now()}
	if a.over(ctx) != nil {
		return nil, a.ended(ctx)
	}
	if wait {
		if a.turn = l.queue.join(ctx, l.closing.Done(), lock); a.turn == nil {
			return nil, a.ended(ctx)
		}
		defer l.queue.leave(a.turn)
	}
	for {
		lease, err := a.once(ctx)
		if err == nil {
			l.emit(Event{Kind: EventAcquired, Lock: lock, Token: lease.Token(), Holder: lease.Fence().Holder, Took: l.clock.Now() - a.start})
			return lease, nil
		}
		if again := errors.Is(err, ErrLost) && wait && a.over(ctx) == nil; !again {
			return nil, err
		}
	}
}

// over is why the acquisition has to end: nil, the cause of ctx, or ErrClosed.
func (a *acquisition) over(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case <-a.closing.Done():
		return ErrClosed
	default:
		return nil
	}
}

// once makes one acquisition under one holder id: the grant, then the seals.
func (a *acquisition) once(ctx context.Context) (*Lease, error) {
	holder := newHolder()
	grant, sent, err := a.granted(ctx, holder)
	if err != nil {
		return nil, err
	}
	lease := a.keep(ctx, grant, sent)
	a.watchLate(lease)
	if err := a.seal(ctx, lease); err != nil {
		a.beats.end(lease, err)
		a.discard(ctx, lease)
		return nil, err
	}
	return lease, nil
}

func newHolder() string {
	var id [16]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

// keep makes a lease of a grant; its heartbeat runs from here on.
func (l *Locker) keep(values context.Context, g Grant, sent time.Duration) *Lease {
	lease := &Lease{locker: l, first: g}
	lease.grant.Store(&lease.first)
	lease.values = leaseContext{values, lease}
	lease.ctx, lease.cancel = context.WithCancelCause(&lease.values)
	l.enter(true)
	l.beats.add(lease, sent)
	select {
	case <-l.closing.Done(): // Close ends what it finds kept
		l.beats.stopAll(ErrClosed)
	default:
	}
	return lease
}

// discard gives back a lease that was not handed out. It waits for the answer,
// so that whoever gets the error finds the lock free, but not longer than ctx.
func (a *acquisition) discard(ctx context.Context, lease *Lease) {
	ctx, cancel := a.untilClosed(ctx)
	defer cancel()
	_ = lease.release(ctx)
	lease.gone()
}

// granted asks until the coordinator grants the lock to holder.
func (a *acquisition) granted(ctx context.Context, holder string) (Grant, time.Duration, error) {
	r := Request{Lock: a.lock, Holder: holder, Owner: a.owner, TTL: a.ttl}
	defer a.stopWaiting()
	for {
		grant, sent, err := a.ask(ctx, r)
		switch {
		case err == nil:
			return grant, sent, nil
		case !errors.Is(err, ErrHeld) || !a.wait:
			a.cleanUp(ctx, r)
			return Grant{}, 0, err
		}
		var held *HeldError
		errors.As(err, &held)
		if held == nil {
			held = &HeldError{Lock: a.lock}
		}
		a.held = held
		if !a.told {
			a.told = true
			a.emit(Event{Kind: EventWaiting, Lock: a.lock, Holder: holder, Err: held})
		}
		a.subscribe(ctx, holder)
		if err := a.pause(ctx, held.Remaining); err != nil {
			a.cleanUp(ctx, r)
			return Grant{}, 0, err
		}
	}
}

// ended is the error of an acquisition that is over.
func (a *acquisition) ended(ctx context.Context) error {
	why := a.over(ctx)
	if a.held != nil {
		return fmt.Errorf("piton: waiting for lock %q (%s): %w", a.lock, a.held.Error(), why)
	}
	// An outage is another answer than a wait in vain. Who cancels at once, before
	// any attempt failed, has not found out.
	late := len(a.unheard) > 0 && errors.Is(ctx.Err(), context.DeadlineExceeded)
	switch {
	case a.answered:
	case a.silence != nil:
		return fmt.Errorf("piton: acquiring lock %q: %w (%w: %w)", a.lock, why, ErrUnavailable, a.silence)
	case late:
		return fmt.Errorf("piton: acquiring lock %q: %w (%w: no response)", a.lock, why, ErrUnavailable)
	}
	return fmt.Errorf("piton: acquiring lock %q: %w", a.lock, why)
}

func (a *acquisition) patience() time.Duration { return min(a.ttl/3, longestTry) }

// ask asks for one grant until there is an answer: granted or held. An attempt
// without an answer may have been granted, or may be yet, so it is repeated under
// the same holder id; whoever gives that up calls cleanUp.
func (a *acquisition) ask(ctx context.Context, r Request) (Grant, time.Duration, error) {
	began := a.clock.Now()
	pause := 5 * time.Millisecond
	for tries := 1; ; tries++ {
		grant, sent, late, err := a.send(ctx, r)
		if err == nil {
			if err = checkGrant(grant, r); err == nil {
				a.answered = true
				return grant, sent, nil
			}
		}
		if errors.Is(err, ErrHeld) {
			a.answered = true
			return Grant{}, 0, err
		}
		a.unheard = append(a.unheard, late)
		if a.over(ctx) != nil {
			return Grant{}, 0, a.ended(ctx)
		}
		a.silence = err
		if a.givesUp(tries, a.clock.Now()-began) {
			return Grant{}, 0, fmt.Errorf("piton: acquiring lock %q: %w: %w", r.Lock, ErrUnavailable, err)
		}
		select {
		case <-time.After(clock.Around(pause)):
			pause = min(pause*8, time.Second)
		case <-ctx.Done():
			return Grant{}, 0, a.ended(ctx)
		case <-a.closing.Done():
			return Grant{}, 0, a.ended(ctx)
		}
	}
}

func (a *acquisition) givesUp(tries int, took time.Duration) bool {
	switch {
	case !a.wait:
		return tries >= 2
	case a.answered:
		return took >= a.ttl
	default:
		return tries >= triesUnanswered || tries >= 2 && took >= timeUnanswered
	}
}

// send makes one attempt. late gets the answer if there was none in time.
func (a *acquisition) send(ctx context.Context, r Request) (g Grant, sent time.Duration, late <-chan answer[Grant], err error) {
	ctx, cancel := context.WithTimeout(ctx, a.patience())
	defer cancel()
	sent = a.clock.Now()
	queuer := a.waiting.queuer
	g, late, err = call(ctx, a.closing.Done(), func(ctx context.Context) (Grant, error) {
		if queuer != nil {
			return queuer.Queue(ctx, r)
		}
		return a.coord.Acquire(ctx, r)
	})
	return g, sent, late, err
}

// cleanUp gives back a place in the coordinator's queue, and what attempts without an
// answer, if there were any, may have been granted, after they have settled, or after
// a TTL when one never does.
func (a *acquisition) cleanUp(ctx context.Context, r Request) {
	unheard := a.unheard
	a.unheard = nil
	if len(unheard) == 0 && a.waiting.queuer == nil {
		return
	}
	ctx = context.WithoutCancel(ctx)
	a.background(func() {
		a.settle(unheard)
		a.forgo(ctx, r.Lock, r.Holder)
	})
}

// watchLate gives back what an attempt that had no answer is granted when its lease,
// by a later attempt of the same holder, has been given back already. A lease that is only
// lost may still have its work, which is to be alone for as long as the coordinator lets it.
func (a *acquisition) watchLate(lease *Lease) {
	unheard := a.unheard
	a.unheard = nil
	if len(unheard) == 0 {
		return
	}
	a.background(func() {
		a.settle(unheard)
		if f := lease.Fence(); lease.returned.Load() {
			lease.doubtful.Store(true) // this may come before the lease's own release
			a.forgo(context.Background(), f.Lock, f.Holder)
		}
	})
}

// settle waits until the driver has returned from each attempt, for a TTL at most.
func (a *acquisition) settle(attempts []<-chan answer[Grant]) {
	timer := time.NewTimer(a.ttl)
	defer timer.Stop()
	for _, late := range attempts {
		if late == nil {
			continue
		}
		select {
		case <-late:
		case <-timer.C:
			return
		}
	}
}

// forgo gives back whatever holder has.
func (a *acquisition) forgo(ctx context.Context, lock, holder string) {
	b := a.giveBack(ctx, Grant{Fence: Fence{Lock: lock, Holder: holder}})
	b.wait(nil)
	if b.err != nil && !errors.Is(b.err, ErrLost) {
		a.emit(Event{Kind: EventReleaseFailed, Lock: lock, Holder: holder, Err: b.err})
	}
	a.queue.poke(lock)
}

// checkGrant refuses what no coordinator may grant: a lease on such an answer
// would be none.
func checkGrant(g Grant, r Request) error {
	switch {
	case g.Lock != r.Lock || g.Holder != r.Holder:
		return fmt.Errorf("piton: the coordinator granted %v; want holder %s and lock %q", g.Fence, r.Holder, r.Lock)
	case g.Token <= r.Floor || g.Token > MaxToken:
		return fmt.Errorf("piton: the coordinator granted token %d; want %d to %d", g.Token, r.Floor+1, MaxToken)
	case g.TTL <= margin(g.TTL):
		return fmt.Errorf("piton: the coordinator granted a TTL of %v, too short to use", g.TTL)
	}
	return nil
}
