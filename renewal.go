package piton

// This file sends the scheduler's renewals from a bounded pool of goroutines. Except for
// runSender and renew, its functions require scheduler.mu to be held.

import (
	"context"
	"fmt"
	"time"
)

const (
	maxSenders = 64

	// A healthy BatchRenewer gets a few small batches at a time, so that renewals do not delay
	// the server's other clients.
	maxBatchSenders = 2
	maxBatchSize    = 100

	// A call that takes this long is detached if other renewals are waiting.
	slowCallThreshold  = 250 * time.Millisecond
	slowBatchThreshold = 25 * time.Millisecond
)

// A renewal is one attempt to renew one lease.
type renewal struct {
	lease    *Lease
	grant    Grant
	deadline time.Duration // when the attempt times out
	sent     time.Duration
	call     *renewalCall // nil until a sender picks it up
	done     bool         // completed or abandoned
}

// A renewalCall is one call to Renew or RenewBatch.
type renewalCall struct {
	renewals []*renewal
	slowAt   time.Duration // when the call becomes slow
	detached bool
	returned bool
}

// abandonRenewal stops waiting for the lease's current attempt, if any, without counting it as
// a failure. A call is detached once all of its renewals are abandoned.
func (s *scheduler) abandonRenewal(l *Lease) {
	r := l.heartbeat.inFlight
	if r == nil {
		return
	}
	l.heartbeat.inFlight = nil
	r.done = true
	if r.call == nil {
		return
	}
	for _, other := range r.call.renewals {
		if !other.done {
			return
		}
	}
	s.detach(r.call)
}

// detach stops counting a call toward the sender limit. Calls that hang, for example on one
// shard of a cluster, then cannot starve other leases.
func (s *scheduler) detach(call *renewalCall) {
	if !call.detached {
		call.detached = true
		s.senders--
		s.detached++
		s.startSenders()
	}
}

// detachSlowCalls detaches slow calls if renewals are waiting, and prunes s.calls.
func (s *scheduler) detachSlowCalls(now time.Duration) {
	for len(s.calls) > 0 {
		call := s.calls[0]
		if !call.detached && !call.returned {
			if len(s.unsent) == 0 || call.slowAt > now {
				return
			}
			s.detach(call)
		}
		s.calls[0] = nil
		s.calls = s.calls[1:]
	}
	s.calls = nil
}

// startSenders starts enough goroutines for the unsent renewals, up to the limit.
func (s *scheduler) startSenders() {
	limit := maxSenders
	if s.batch != nil && s.detached == 0 {
		limit = maxBatchSenders
	}
	for needed := len(s.unsent); needed > 0 && s.senders < limit; needed -= s.batchSize() {
		s.senders++
		go s.runSender()
	}
}

func (s *scheduler) batchSize() int {
	if s.batch == nil {
		return 1
	}
	return maxBatchSize
}

// runSender sends renewals until none are left or its call is detached.
func (s *scheduler) runSender() {
	for {
		s.mu.Lock()
		call, timeout := s.nextCall()
		if call == nil {
			s.senders--
			s.unlock()
			return
		}
		s.unlock()

		results := s.renew(call, timeout)

		s.mu.Lock()
		for i, r := range call.renewals {
			if r.done && results[i].Err != nil && asLost(results[i].Err) == nil {
				continue // a late failure; any timeout has already been counted
			}
			r.done = true
			s.handleResponse(r, results[i].Grant, results[i].Err)
		}
		call.returned = true
		detached := call.detached
		if detached {
			s.detached--
		}
		s.detachSlowCalls(s.clock.Now())
		s.unlock()
		if detached {
			return
		}
	}
}

// nextCall dequeues the renewals for one call and returns it with its timeout, or nil if there
// are none.
func (s *scheduler) nextCall() (*renewalCall, time.Duration) {
	call := &renewalCall{}
	now := s.clock.Now()
	var timeout time.Duration
	for len(s.unsent) > 0 && len(call.renewals) < s.batchSize() {
		r := s.unsent[0]
		s.unsent[0] = nil
		s.unsent = s.unsent[1:]
		if r.done {
			continue
		}
		r.call, r.sent = call, now
		call.renewals = append(call.renewals, r)
		timeout = max(timeout, r.deadline-now)
	}
	if len(s.unsent) == 0 {
		s.unsent = nil
	}
	if len(call.renewals) == 0 {
		return nil, 0
	}
	call.slowAt = now + slowCallThreshold
	if s.batch != nil {
		call.slowAt = now + slowBatchThreshold
	}
	s.calls = append(s.calls, call)
	return call, timeout
}

// renew calls the driver and returns one result per renewal.
func (s *scheduler) renew(call *renewalCall, timeout time.Duration) []RenewResult {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if s.batch == nil {
		g, err := s.coord.Renew(ctx, call.renewals[0].grant)
		return []RenewResult{{Grant: g, Err: err}}
	}
	grants := make([]Grant, len(call.renewals))
	for i, r := range call.renewals {
		grants[i] = r.grant
	}
	results := s.batch.RenewBatch(ctx, grants)
	if len(results) != len(grants) {
		err := fmt.Errorf("piton: the coordinator returned %d results for %d renewals", len(results), len(grants))
		results = make([]RenewResult, len(grants))
		for i := range results {
			results[i].Err = err
		}
	}
	return results
}
