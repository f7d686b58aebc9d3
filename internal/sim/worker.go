package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/pitonlock/piton"
)

// turn is one call of Acquire, TryAcquire or Do. The drivers are shown it by the context.
type turn struct{ try bool }

type turnKey struct{}

// worker is one goroutine of a process, with chances of its own.
type worker struct {
	*process
	dice *rand.Rand
}

// upTo returns a time from 0 to d.
func (p *worker) upTo(d time.Duration) time.Duration { return time.Duration(p.dice.Int64N(int64(d))) }

// pause is work that takes up to d, whatever its context says.
func (p *worker) pause(d time.Duration) {
	time.Sleep(p.upTo(d))
	p.awake()
}

func (p *process) over() bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	return p.dead || p.w.now() >= p.w.plan.Time
}

// work takes one turn after the other.
func (p *worker) work() {
	for p.pause(p.w.plan.Lease); !p.over(); p.pause(p.w.plan.Lease) {
		p.turn()
	}
}

func (p *worker) turn() {
	t := &turn{try: p.dice.IntN(4) == 0}
	limit := p.upTo(4 * p.ttl)
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), turnKey{}, t), limit)
	defer cancel()
	lock := lockName(p.dice.IntN(p.w.plan.Locks))
	if !t.try && p.dice.IntN(2) == 0 {
		err := p.locker.Do(ctx, lock, func(ctx context.Context, lease *piton.Lease) error {
			p.hold(ctx, lease)
			return nil
		})
		p.usual(lock, err)
		return
	}
	asked := p.w.now()
	take := p.locker.Acquire
	if t.try {
		take = p.locker.TryAcquire
	}
	lease, err := take(ctx, lock)
	if late := p.w.now() - asked - limit; late > 50*time.Millisecond {
		p.violated("returns in time", lock, "Acquire returned %v after its context had ended", late)
	}
	if err != nil {
		p.usual(lock, err)
		return
	}
	p.hold(lease.Context(), lease)
	if p.dice.IntN(4) == 0 {
		p.pause(5 * p.ttl) // its user forgets it for a while
	}
	releasing, stop := context.WithTimeout(context.Background(), p.upTo(p.ttl))
	defer stop()
	p.usual(lock, lease.Release(releasing))
}

// usual demands that an error is one of those that the documentation names.
func (p *process) usual(lock string, err error) {
	for _, known := range []error{piton.ErrHeld, piton.ErrLost, piton.ErrStale, piton.ErrUnavailable, piton.ErrUnknown, context.DeadlineExceeded, errNetwork} {
		if errors.Is(err, known) {
			return
		}
	}
	if err != nil {
		p.violated("errors", lock, "%v", err)
	}
}

func (p *process) violated(law, lock, format string, args ...any) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.violated(law, lock, format, args...)
}

// hold adds to numbers in the storages, with pauses in which a lease may end. It looks
// at nothing but the storages' answers.
func (p *worker) hold(ctx context.Context, lease *piton.Lease) {
	f := lease.Fence()
	p.handedOut(lease)
	defer func() {
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		delete(p.w.working, f.Holder)
	}()
	for range p.dice.IntN(4) {
		g := p.guards[p.dice.IntN(len(p.guards))]
		was, err := g.read(context.WithoutCancel(ctx), f)
		if err != nil {
			return
		}
		p.pause(p.ttl)
		lost := context.Cause(lease.Context())
		err = g.write(context.WithoutCancel(ctx), f, was)
		now := lease.Err()
		switch {
		case lost != nil && now != lost:
			p.violated("LostIsFinal", f.Lock, "token %d was lost (%v), and is %v now", f.Token, lost, now)
		case (errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed)) && now == nil && !p.excused(f, err):
			p.violated("StorageDecides", f.Lock, "the rightful holder of token %d is refused: %v", f.Token, err)
		}
		if err != nil {
			return
		}
		p.w.mu.Lock()
		g.acked[f.Lock]++
		p.w.mu.Unlock()
	}
}

// handedOut demands that every storage knows the fence of a lease.
func (p *process) handedOut(lease *piton.Lease) {
	f := lease.Fence()
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.note(p, "has", f, 0, nil)
	p.w.working[f.Holder] = true
	if p.w.dice.IntN(2) == 0 {
		p.w.strike(p)
	}
	for _, s := range p.w.storages {
		if mark := s.marks[f.Lock]; mark != f && mark.Token <= f.Token {
			p.w.violated("SealedBeforeUse", f.Lock, "a lease with token %d is handed out, and a storage's mark is %d", f.Token, mark.Token)
		}
	}
	p.w.leases[f.Lock] = append(p.w.leases[f.Lock], lease)
}

// excused tells whether a rightful holder may be refused: the server was disturbed since it
// granted f, or since it granted what refuses it, a seal that was on its way meanwhile.
func (p *process) excused(f piton.Fence, err error) bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	var stale *piton.StaleError
	return p.w.since[f.Holder] <= p.w.disturbed || errors.As(err, &stale) && p.w.since[stale.Mark.Holder] <= p.w.disturbed
}
