package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/pitonlock/piton"
)

// An acquisition identifies one call to Acquire, TryAcquire or Do. It travels in the context, so
// the server can detect a call that is blocked by its own earlier attempt.
type acquisition struct{ try bool }

type acquisitionKey struct{}

// A worker is one goroutine of a process.
type worker struct {
	*process
	rng *rand.Rand
}

// upTo returns a random duration in [0, d).
func (p *worker) upTo(d time.Duration) time.Duration { return time.Duration(p.rng.Int64N(int64(d))) }

// pause simulates work that takes up to d and ignores cancellation.
func (p *worker) pause(d time.Duration) {
	time.Sleep(p.upTo(d))
	p.waitWhileFrozen()
}

func (p *process) shouldStop() bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	return p.crashed || p.w.now() >= p.w.plan.Time
}

// run acquires locks repeatedly until the process crashes or the plan ends.
func (p *worker) run() {
	for p.pause(p.w.plan.TTL); !p.shouldStop(); p.pause(p.w.plan.TTL) {
		p.lockOnce()
	}
}

// lockOnce works under a random lock, using TryAcquire, Acquire or Do with a random timeout.
func (p *worker) lockOnce() {
	t := &acquisition{try: p.rng.IntN(4) == 0}
	limit := p.upTo(4 * p.ttl)
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), acquisitionKey{}, t), limit)
	defer cancel()
	lock := lockName(p.rng.IntN(p.w.plan.Locks))
	if !t.try && p.rng.IntN(2) == 0 {
		err := p.locker.Do(ctx, lock, func(ctx context.Context, lease *piton.Lease) error {
			p.work(ctx, lease)
			return nil
		})
		p.checkError(lock, err)
		return
	}
	start := p.w.now()
	acquireFunc := p.locker.Acquire
	if t.try {
		acquireFunc = p.locker.TryAcquire
	}
	lease, err := acquireFunc(ctx, lock)
	if late := p.w.now() - start - limit; late > 50*time.Millisecond {
		p.violated("PromptCancellation", lock, "Acquire returned %v after its deadline", late)
	}
	if err != nil {
		p.checkError(lock, err)
		return
	}
	p.work(lease.Context(), lease)
	if p.rng.IntN(4) == 0 {
		p.pause(5 * p.ttl) // release long after the work
	}
	releasing, stop := context.WithTimeout(context.Background(), p.upTo(p.ttl))
	defer stop()
	p.checkError(lock, lease.Release(releasing))
}

// checkError checks that err is nil or one of the documented errors.
func (p *process) checkError(lock string, err error) {
	for _, known := range []error{piton.ErrHeld, piton.ErrLost, piton.ErrStale, piton.ErrUnavailable, piton.ErrUnknown, context.DeadlineExceeded, errNetwork} {
		if errors.Is(err, known) {
			return
		}
	}
	if err != nil {
		p.violated("DocumentedErrors", lock, "%v", err)
	}
}

func (p *process) violated(guarantee, lock, format string, args ...any) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.violated(guarantee, lock, format, args...)
}

// work increments counters with a pause between each read and write. It deliberately ignores
// cancellation, so only the storage can stop a stale write.
func (p *worker) work(ctx context.Context, lease *piton.Lease) {
	f := lease.Fence()
	p.beginWork(lease)
	defer func() {
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		delete(p.w.working, f.Holder)
	}()
	for range p.rng.IntN(4) {
		g := p.guards[p.rng.IntN(len(p.guards))]
		old, err := g.read(context.WithoutCancel(ctx), f)
		if err != nil {
			return
		}
		p.pause(p.ttl)
		lost := context.Cause(lease.Context())
		err = g.write(context.WithoutCancel(ctx), f, old)
		leaseErr := lease.Err()
		rejected := errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed)
		switch {
		case lost != nil && leaseErr != lost:
			p.violated("LostIsFinal", f.Lock, "token %d was lost (%v), but Err is now %v", f.Token, lost, leaseErr)
		case rejected && leaseErr == nil && !p.isRejectionExpected(f, err):
			p.violated("StorageDecides", f.Lock, "valid token %d was rejected: %v", f.Token, err)
		}
		if err != nil {
			return
		}
		p.w.mu.Lock()
		g.acked[f.Lock]++
		p.w.mu.Unlock()
	}
}

// beginWork registers a new lease, may inject a fault, and checks that every storage is sealed.
func (p *process) beginWork(lease *piton.Lease) {
	f := lease.Fence()
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	p.w.record(p, "acquired", f, 0, nil)
	p.w.working[f.Holder] = true
	if p.w.rng.IntN(2) == 0 {
		p.w.injectFault(p)
	}
	for _, s := range p.w.storages {
		if mark := s.marks[f.Lock]; mark != f && mark.Token <= f.Token {
			p.w.violated("SealedBeforeUse", f.Lock, "acquired token %d, but a high-water mark is %d", f.Token, mark.Token)
		}
	}
	p.w.leases[f.Lock] = append(p.w.leases[f.Lock], lease)
}

// isRejectionExpected reports whether storage may reject a lease that still looks valid. It may if
// the server lost data or its clock jumped after it granted either f or the high-water mark.
func (p *process) isRejectionExpected(f piton.Fence, err error) bool {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	predatesFault := func(f piton.Fence) bool { return p.w.firstGranted[f.Holder] <= p.w.disturbedAt }
	stale, ok := errors.AsType[*piton.StaleError](err)
	return predatesFault(f) || ok && predatesFault(stale.Mark)
}
