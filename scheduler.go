package piton

import (
	"container/heap"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

// suspendCheckInterval is how often the clock is read while leases are held. Go's timers do not
// count the time during which the machine is suspended.
const suspendCheckInterval = 500 * time.Millisecond

// A scheduler renews and expires all the leases of a Locker, using one heap and one timer rather
// than a goroutine per lease. The timer callback never waits for the coordinator, so a hung
// renewal cannot delay an expiry.
//
// This file has the entry points, which lock mu. heartbeat.go decides when a lease is renewed or
// lost, and renewal.go sends the requests. Points in time are readings of clock.
type scheduler struct {
	config *config
	clock  *clock.Clock
	coord  Coordinator
	batch  BatchRenewer // nil if coord renews one lease per call

	mu          sync.Mutex // unlock it with the unlock method
	leases      leaseHeap
	timer       *time.Timer
	timerAt     time.Duration  // when timer fires; in the past if it is not set
	unsent      []*renewal     // renewals waiting for a sender
	calls       []*renewalCall // driver calls, oldest first
	senders     int            // sender goroutines that count toward the limit
	detached    int            // running calls that no longer count toward the limit
	afterUnlock []func()       // callbacks that must run without mu
}

// add starts the heartbeat of a lease whose grant was requested at time sent.
func (s *scheduler) add(l *Lease, sent time.Duration) {
	s.mu.Lock()
	defer s.unlock()
	l.heartbeat.index = -1
	s.applyGrant(l, l.grant.Load(), sent)
	heap.Push(&s.leases, l)
}

// end removes a lease that is about to be released and cancels its context.
func (s *scheduler) end(l *Lease, cause error) {
	s.mu.Lock()
	defer s.unlock()
	s.remove(l)
	l.cancel(cause)
}

// expire marks a lease as lost if its deadline has passed, without waiting for the timer.
func (s *scheduler) expire(l *Lease) {
	s.mu.Lock()
	defer s.unlock()
	if l.heartbeat.isScheduled() && l.timeLeft() <= 0 {
		s.markLost(l, &LostError{Reason: ReasonExpired, Err: l.heartbeat.lastErr})
	}
}

// stop stops renewing a lease, which stays valid until its deadline.
func (s *scheduler) stop(l *Lease) {
	s.mu.Lock()
	defer s.unlock()
	l.heartbeat.stopped = true
	s.abandonRenewal(l)
	s.reschedule(l)
}

// stopAll stops renewing all leases and cancels their contexts.
func (s *scheduler) stopAll(cause error) {
	s.mu.Lock()
	defer s.unlock()
	for _, l := range slices.Clone(s.leases) {
		l.heartbeat.stopped = true
		l.cancel(cause)
		s.abandonRenewal(l)
		s.reschedule(l)
	}
}

// beginRepair suspends renewal while the token is replaced. Renewing the old token would look
// like a loss.
func (s *scheduler) beginRepair(l *Lease) {
	s.mu.Lock()
	defer s.unlock()
	l.heartbeat.repairing = true
	s.abandonRenewal(l)
	s.reschedule(l)
}

// finishRepair resumes renewal with the new grant.
func (s *scheduler) finishRepair(l *Lease, g Grant, sent time.Duration) {
	s.mu.Lock()
	defer s.unlock()
	l.heartbeat.repairing = false
	if !l.heartbeat.isScheduled() {
		l.grant.Store(&g) // the lease has ended, but its release needs the new token
		return
	}
	s.applyGrant(l, &g, sent)
}

// lockNames returns the lock name of every scheduled lease.
func (s *scheduler) lockNames() []string {
	s.mu.Lock()
	defer s.unlock()
	var names []string
	for _, l := range s.leases {
		names = append(names, l.Fence().Lock)
	}
	return names
}

// tick is the timer callback. It expires leases, times out renewals and starts those that are due.
func (s *scheduler) tick() {
	s.mu.Lock()
	defer s.unlock()
	s.timerAt = 0
	now := s.clock.Now()
	for len(s.leases) > 0 {
		l := s.leases[0]
		h := &l.heartbeat
		if h.wakeAt > now+s.batchWindow(h) {
			break
		}
		switch r := h.inFlight; {
		case now >= time.Duration(l.deadline.Load()):
			s.markLost(l, &LostError{Reason: ReasonExpired, Err: h.lastErr})
		case r != nil:
			s.abandonRenewal(l)
			s.handleFailure(r, now, context.DeadlineExceeded)
		default:
			s.queueRenewal(l, now)
		}
	}
	s.detachSlowCalls(now)
	s.startSenders()
}

// unlock sets the timer for the next event, unlocks mu and runs the afterUnlock callbacks.
func (s *scheduler) unlock() {
	if len(s.leases) > 0 {
		s.setTimer()
	}
	callbacks := s.afterUnlock
	s.afterUnlock = nil
	s.mu.Unlock()
	for _, f := range callbacks {
		f()
	}
}

func (s *scheduler) setTimer() {
	now := s.clock.Now()
	wakeAt := s.leases[0].heartbeat.wakeAt
	if len(s.unsent) > 0 && len(s.calls) > 0 {
		wakeAt = min(wakeAt, s.calls[0].slowAt)
	}
	if s.clock.CountsSleep() {
		wakeAt = min(wakeAt, now+suspendCheckInterval)
	}
	if now < s.timerAt && s.timerAt <= wakeAt {
		return // already set to fire in time
	}
	s.timerAt = wakeAt
	if s.timer == nil {
		s.timer = time.AfterFunc(wakeAt-now, s.tick)
	} else {
		s.timer.Reset(wakeAt - now)
	}
}

// leaseHeap implements heap.Interface, ordered by heartbeat.wakeAt.
type leaseHeap []*Lease

func (q leaseHeap) Len() int           { return len(q) }
func (q leaseHeap) Less(i, j int) bool { return q[i].heartbeat.wakeAt < q[j].heartbeat.wakeAt }
func (q leaseHeap) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].heartbeat.index, q[j].heartbeat.index = i, j
}

func (q *leaseHeap) Push(x any) {
	l := x.(*Lease)
	l.heartbeat.index = len(*q)
	*q = append(*q, l)
}

func (q *leaseHeap) Pop() any {
	old := *q
	l := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	l.heartbeat.index = -1
	return l
}
