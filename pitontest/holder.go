package pitontest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

const neverFreeze = 0

// A holder records one execution of the section, and can freeze it before one of its calls.
type holder struct {
	freezeAt int           // 1-based index of the call, or neverFreeze
	frozen   chan struct{} // closed when that call is reached
	resume   chan struct{} // closed by unfreeze

	mu         sync.Mutex
	calls      []call
	sessions   []*Session
	inCall     bool // waiting for a response from storage
	resumed    bool
	acquired   bool   // has acquired a lock at any time
	reacquired bool   // has acquired a lock since resuming
	firstError string // the first failed call and its error

	earlyWrites    []call // committed before the freeze
	staleWrites    []call // committed after it, under the old lease
	newLeaseWrites []call // committed after it, under a new lease

	stateBefore    string // database state when the holder started or, later, resumed
	committedEarly bool   // the state had changed by the time of the freeze
}

func newHolder(freezeAt int) *holder {
	return &holder{freezeAt: freezeAt, frozen: make(chan struct{}), resume: make(chan struct{})}
}

// beginCall records a call and blocks while the holder is frozen, on any of its goroutines.
// Session settings such as PRAGMA are not freeze points.
func (h *holder) beginCall(c call) {
	h.mu.Lock()
	if !c.isSetting() {
		h.calls = append(h.calls, c)
		if len(h.calls) == h.freezeAt {
			close(h.frozen)
		}
	}
	reached := h.freezeAt != neverFreeze && len(h.calls) >= h.freezeAt
	h.mu.Unlock()
	if reached {
		<-h.resume
	}
}

// recordWrites classifies writes that have just been committed. The caller holds h.mu.
func (h *holder) recordWrites(writes ...call) {
	switch {
	case !h.resumed:
		h.earlyWrites = append(h.earlyWrites, writes...)
	case h.reacquired, !h.acquired: // a freeze before the first lock only delays the start
		h.newLeaseWrites = append(h.newLeaseWrites, writes...)
	default:
		h.staleWrites = append(h.staleWrites, writes...)
	}
}

// dropUnconfirmedWrites stops treating calls to functions and procedures as writes, unless the
// state changed and no definite write explains it. The caller holds h.mu.
func (h *holder) dropUnconfirmedWrites(stateChanged bool) {
	if early := definiteWrites(h.earlyWrites); len(early) > 0 {
		h.earlyWrites = early
	}
	stale, newLease := definiteWrites(h.staleWrites), definiteWrites(h.newLeaseWrites)
	switch {
	case !stateChanged || len(stale)+len(newLease) > 0:
		h.staleWrites, h.newLeaseWrites = stale, newLease
	case len(h.newLeaseWrites) > 0: // the calls under the old lease may have been reads
		h.staleWrites = nil
	}
}

func definiteWrites(calls []call) []call {
	return slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.mayWrite })
}

func (h *holder) unfreeze() {
	h.mu.Lock()
	h.resumed = true
	h.mu.Unlock()
	close(h.resume)
}

func (h *holder) endCall() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inCall = false
}

func (h *holder) isInCall() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.inCall
}

// waitFor waits up to sectionTimeout for done, calling poll every pollInterval.
func (h *holder) waitFor(done <-chan struct{}, poll func(elapsed time.Duration)) error {
	for start := time.Now(); time.Since(start) < sectionTimeout; poll(time.Since(start)) {
		select {
		case <-done:
			return nil
		case <-time.After(pollInterval):
		}
	}
	return h.timeoutError()
}

// timeoutError describes where a section is stuck.
func (h *holder) timeoutError() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	err := fmt.Errorf("the section has not returned after %v", sectionTimeout)
	switch n := len(h.calls); {
	case n == 0:
		return err
	case h.inCall:
		return fmt.Errorf("%w; it is blocked in\n\t%v", err, h.calls[n-1])
	default:
		return fmt.Errorf("%w; its last completed call was\n\t%v", err, h.calls[n-1])
	}
}

// abortTransactions disconnects the matching sessions that have an open transaction.
func (h *holder) abortTransactions(match func(*Session) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.sessions {
		if s.inTx && s.disconnect != nil && match(s) {
			s.disconnect()
			s.disconnected, s.inTx, s.uncommitted = true, false, nil
		}
	}
}

// A coordinator wraps memlock to record when its holder acquires a lock.
type coordinator struct {
	*memlock.Coordinator
	holder *holder
}

func (c coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	g, err := c.Coordinator.Acquire(ctx, r)
	if err == nil {
		c.holder.mu.Lock()
		c.holder.reacquired, c.holder.acquired = c.holder.resumed, true
		c.holder.mu.Unlock()
	}
	return g, err
}
