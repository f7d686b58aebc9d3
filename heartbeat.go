package piton

// This file decides when a lease is renewed and when it is lost. All functions in it require
// scheduler.mu to be held.

import (
	"container/heap"
	"errors"
	"fmt"
	"time"
)

// maxInitialBackoff limits the delay before the first retry of a failed renewal.
const maxInitialBackoff = time.Second

// A heartbeat is the renewal state of one lease.
//
// A failed renewal is retried with backoff until the next heartbeat is due, so a lease survives
// a quick restart of the coordinator. If no retry succeeds, the heartbeat is missed, and one more
// failure loses the lease.
type heartbeat struct {
	index  int           // position in scheduler.leases, or -1
	wakeAt time.Duration // heap key: the next attempt, attempt timeout or lease deadline

	interval    time.Duration
	grantSentAt time.Duration // when the request for the current grant was sent
	dueAt       time.Duration // start of the current or upcoming heartbeat
	attemptAt   time.Duration // when to send the next attempt
	backoff     time.Duration // delay after the next failure
	inFlight    *renewal      // the current attempt, or nil
	lastErr     error

	missed    bool // the previous heartbeat failed
	stopped   bool // renewal has stopped permanently
	repairing bool // renewal is suspended during a token repair
}

func (h *heartbeat) isScheduled() bool { return h.index >= 0 }
func (h *heartbeat) isRenewing() bool  { return !h.stopped && !h.repairing }

// applyGrant resets the lease deadline and the heartbeat, counting from when the request was
// sent. If responses arrive out of order, the latest request wins, even with a shorter TTL.
func (s *scheduler) applyGrant(l *Lease, g *Grant, sent time.Duration) {
	if h := &l.heartbeat; sent >= h.grantSentAt {
		l.grant.Store(g)
		l.deadline.Store(int64(sent + g.TTL - driftMargin(g.TTL)))
		h.grantSentAt = sent
		h.interval = s.config.heartbeatInterval(g.TTL)
		h.dueAt = sent + h.interval
		h.attemptAt = h.dueAt
		h.backoff = min(maxInitialBackoff, h.interval/4)
		h.missed, h.lastErr = false, nil
	}
	s.reschedule(l)
}

// reschedule recomputes when the timer must next handle the lease.
func (s *scheduler) reschedule(l *Lease) {
	h := &l.heartbeat
	h.wakeAt = time.Duration(l.deadline.Load())
	switch {
	case h.inFlight != nil:
		h.wakeAt = min(h.wakeAt, h.inFlight.deadline)
	case h.isRenewing():
		h.wakeAt = min(h.wakeAt, h.attemptAt)
	}
	if h.isScheduled() {
		heap.Fix(&s.leases, h.index)
	}
}

// batchWindow returns how early a lease may be handled so that its renewal can join a batch.
// Timeouts and deadlines are never handled early.
func (s *scheduler) batchWindow(h *heartbeat) time.Duration {
	wakesToRenew := h.isRenewing() && h.inFlight == nil && h.wakeAt == h.attemptAt
	if s.batch == nil || !wakesToRenew {
		return 0
	}
	return h.interval / 16
}

// queueRenewal queues an attempt that times out at the next heartbeat or the lease deadline.
func (s *scheduler) queueRenewal(l *Lease, now time.Duration) {
	h := &l.heartbeat
	deadline := h.dueAt + h.interval
	if deadline <= now { // the process was paused for a whole interval
		deadline = now + h.interval
	}
	deadline = min(deadline, time.Duration(l.deadline.Load()))
	h.inFlight = &renewal{lease: l, grant: *l.grant.Load(), deadline: deadline, sent: now}
	s.unsent = append(s.unsent, h.inFlight)
	s.reschedule(l)
}

// handleResponse applies the result of a renewal. A success or a refusal counts even if the
// attempt has already timed out.
func (s *scheduler) handleResponse(r *renewal, g Grant, err error) {
	l := r.lease
	h := &l.heartbeat
	current := h.inFlight == r
	if current {
		h.inFlight = nil
	}
	g.Fence = r.grant.Fence // a driver cannot change the fence by renewing
	if err == nil && g.TTL <= driftMargin(g.TTL) {
		err = fmt.Errorf("piton: the coordinator renewed for %v, too short to use", g.TTL)
	}
	switch {
	case !h.isScheduled() || h.repairing || l.Token() != r.grant.Token:
		// The lease has ended, or the response concerns a replaced token.
	case err == nil && !h.stopped:
		s.applyGrant(l, &g, r.sent)
		s.emitAfterUnlock(newEvent(EventRenewed, g.Fence, s.clock.Now()-r.sent, nil))
		return
	case errors.Is(err, ErrLost):
		s.markLost(l, l.lostError(err))
		return
	case err != nil && current && !h.stopped:
		s.handleFailure(r, s.clock.Now(), err)
		return
	}
	if current && h.isScheduled() {
		s.reschedule(l)
	}
}

// handleFailure schedules a retry, or loses the lease if the previous heartbeat failed too.
func (s *scheduler) handleFailure(r *renewal, now time.Duration, err error) {
	h := &r.lease.heartbeat
	h.lastErr = err
	if h.missed {
		s.markLost(r.lease, &LostError{Reason: ReasonRenewal, Err: err})
		return
	}
	s.emitAfterUnlock(newEvent(EventRenewalFailed, r.grant.Fence, now-r.sent, err))
	h.attemptAt = now + h.backoff
	h.backoff *= 2
	if nextHeartbeat := h.dueAt + h.interval; h.attemptAt >= nextHeartbeat {
		h.missed = true
		h.dueAt = max(now, nextHeartbeat)
		h.attemptAt = h.dueAt
	}
	s.reschedule(r.lease)
}

// markLost ends a lease permanently. It cancels the context while mu is held, so the work is
// canceled before any waiter or observer learns of the loss.
func (s *scheduler) markLost(l *Lease, lost *LostError) {
	f := l.Fence()
	lost.Lock, lost.Token, lost.Holder = f.Lock, f.Token, f.Holder
	s.remove(l)
	alreadyCanceled := l.ctx.Err() != nil
	l.cancel(lost)
	s.afterUnlock = append(s.afterUnlock, func() {
		l.untrack()
		l.locker.queue.notify(f.Lock)
	})
	if !alreadyCanceled {
		s.emitAfterUnlock(newEvent(EventLost, f, 0, lost))
	}
}

func (s *scheduler) remove(l *Lease) {
	if l.heartbeat.isScheduled() {
		heap.Remove(&s.leases, l.heartbeat.index)
	}
	s.abandonRenewal(l)
}

func (s *scheduler) emitAfterUnlock(e Event) {
	s.afterUnlock = append(s.afterUnlock, func() { s.config.emit(e) })
}
