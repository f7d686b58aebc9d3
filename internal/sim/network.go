package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/pitonlock/piton"
)

var errNetwork = errors.New("connection reset by peer")

// A process is a simulated program with its own Locker and network link.
type process struct {
	w      *world
	number int
	locker *piton.Locker
	ttl    time.Duration
	guards []guard

	// Guarded by world.mu.
	frozenUntil      time.Duration
	wakeOffset       time.Duration // grows by 1 ns per frozen goroutine, so that they wake in order
	partitionedUntil time.Duration
	crashed          bool
}

// roundTrip delivers a request over the faulty network, runs step atomically on the server and
// delivers the response. Like many real drivers, it ignores ctx once the request is sent.
func roundTrip[T any](ctx context.Context, p *process, kind messageKind, lock string, step func() (T, error)) (zero T, err error) {
	p.waitWhileFrozen()
	if ctx.Err() != nil {
		return zero, ctx.Err()
	}
	p.w.mu.Lock()
	delivery := p.planDelivery(kind, lock)
	p.w.mu.Unlock()
	time.Sleep(delivery.requestDelay)
	if delivery.requestLost {
		time.Sleep(delivery.timeout)
		return zero, errNetwork
	}
	arrive := func() (T, error) {
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		p.w.Steps++
		return step()
	}
	response, stepErr := arrive()
	if delivery.duplicateAfter > 0 {
		p.w.running.Go(func() {
			time.Sleep(delivery.duplicateAfter)
			_, _ = arrive() // the duplicate's response is discarded
		})
	}
	if delivery.responseDelay > 0 {
		time.Sleep(delivery.responseDelay)
	}
	if delivery.responseLost {
		time.Sleep(delivery.timeout)
		return zero, errNetwork
	}
	p.waitWhileFrozen()
	return response, stepErr
}

type messageKind int

const (
	acquire messageKind = iota
	renew
	release
	subscribe
	hint
	seal
	transaction
)

// A delivery describes what the network does to one request and its response.
type delivery struct {
	requestDelay, responseDelay time.Duration
	requestLost, responseLost   bool
	timeout                     time.Duration // time until the client notices a loss
	duplicateAfter              time.Duration // 0 if the request is not duplicated
}

// planDelivery chooses the delays and faults for a message. It seeds its own generator, because
// goroutines that run at the same virtual instant have no fixed order. The caller holds world.mu.
func (p *process) planDelivery(kind messageKind, lock string) (r delivery) {
	plan, now := p.w.plan, p.w.now()
	rng := rand.New(rand.NewPCG(plan.Seed, uint64(now)<<20|uint64(p.number)<<12|uint64(kind)<<8|uint64(lock[0])))
	between := func(lo, hi time.Duration) time.Duration {
		return lo + time.Duration(rng.Int64N(int64(hi-lo)))
	}
	longDelay := func() time.Duration { return between(0, between(1, 2*p.ttl)) } // skewed toward 0
	r.requestDelay = between(50*time.Microsecond, 2*time.Millisecond)
	if rng.IntN(4) == 0 {
		r.responseDelay = between(0, p.ttl/5)
	}
	if rng.IntN(2) == 0 {
		r.timeout = between(time.Microsecond, 2*p.ttl)
	}
	switch roll := rng.IntN(20); {
	case p.crashed:
		r.requestLost, r.timeout = true, 0
	case now < p.partitionedUntil:
		r.requestLost = true
	case now >= plan.Time: // no more faults
	case roll < 1 && plan.has(Drop):
		r.requestLost = true
	case roll < 2 && plan.has(Drop):
		r.responseLost = true
	case roll < 4 && plan.has(Delay):
		r.requestDelay = longDelay()
	case roll < 6 && plan.has(Delay):
		r.responseDelay = longDelay()
	case roll < 8 && plan.has(Duplicate) && kind != transaction: // drivers do not resend those
		r.duplicateAfter = between(0, 2*p.ttl)
	}
	return r
}

// waitWhileFrozen blocks until the process is not frozen.
func (p *process) waitWhileFrozen() {
	for {
		p.w.mu.Lock()
		left := p.frozenUntil - p.w.now()
		if left > 0 {
			p.wakeOffset++
			left += p.wakeOffset
		}
		p.w.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}
