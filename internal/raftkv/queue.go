package raftkv

import (
	"sync"
	"time"

	"github.com/pitonlock/piton"
)

const (
	// ClaimTimeout is how long the first waiter has to take a free lock before the waiters
	// behind it remove it from the queue.
	ClaimTimeout = time.Second

	// PollSoon is the hint for a waiter that must poll although it may not be its turn.
	PollSoon = time.Millisecond
)

// Waiter is an entry in a lock's queue.
type Waiter[L any] struct {
	Key      string
	Revision int64 // at which it joined; the lowest is served first
	Owner    string
	Lease    L
}

// ParseWaiter parses a queue entry. A malformed entry is not an error: it never claims the
// lock, so it is skipped like a frozen waiter.
func ParseWaiter[L any](key string, data []byte, revision int64, lease L) *Waiter[L] {
	var v Value
	_ = v.Decode(key, data)
	return &Waiter[L]{Key: key, Revision: revision, Owner: v.Owner, Lease: lease}
}

// State is a consistent snapshot of the keys that decide who gets a lock.
type State[L any] struct {
	Held    *Record[L] // nil if the lock is free
	First   *Waiter[L] // nil if the queue is empty
	Offsets Offsets
}

// IsTurnOf reports whether the lock is free and no waiter is ahead of the given queue key.
func (s State[L]) IsTurnOf(waiterKey string) bool {
	return s.Held == nil && (s.First == nil || s.First.Key == waiterKey)
}

// HeldError describes the holder or, if the lock is free, the waiter that it is reserved for.
func (s State[L]) HeldError(lock string) *piton.HeldError {
	if s.Held != nil {
		return s.Held.HeldError()
	}
	return &piton.HeldError{Lock: lock, Owner: s.First.Owner, Remaining: ClaimTimeout}
}

// PollDelay returns how long a refused waiter may wait before it polls again. whileHeld
// applies to a held lock, and unclaimed is the result of [ClaimTimer.Observe]. Polling renews
// the waiter's queue entry, so the delay is at most a third of its ttl.
func (s State[L]) PollDelay(whileHeld, unclaimed, ttl time.Duration) time.Duration {
	delay := whileHeld
	if s.Held == nil {
		delay = max(ClaimTimeout-unclaimed, PollSoon)
	}
	return min(delay, ttl/3)
}

// ClaimTimer measures, on the local clock, how long the first waiter has left a free lock
// unclaimed. The zero value is ready to use. It is not safe for concurrent use.
type ClaimTimer[L any] struct {
	first int64 // revision of the waiter being timed, or 0
	since time.Time
}

// Observe records s and returns how long the lock has been free with the same first waiter.
func (t *ClaimTimer[L]) Observe(s State[L]) time.Duration {
	switch {
	case s.Held != nil || s.First == nil:
		t.first = 0
		return 0
	case s.First.Revision != t.first:
		t.Restart(s.First)
	}
	return time.Since(t.since)
}

// Restart starts timing first from now.
func (t *ClaimTimer[L]) Restart(first *Waiter[L]) { t.first, t.since = first.Revision, time.Now() }

// Hints is the channel of a [piton.Queuer] subscription. It must have capacity 1.
type Hints chan time.Duration

// Send asks the waiter to poll after delay, keeping an unread shorter delay. It never blocks,
// provided that calls are not concurrent.
func (h Hints) Send(delay time.Duration) {
	select {
	case unread := <-h:
		delay = min(delay, unread)
	default:
	}
	h <- delay
}

// Registry maps the queue keys of a coordinator's waiters to their subscriptions. The zero
// value is empty. It is safe for concurrent use.
type Registry[S any] struct {
	byKey sync.Map
}

// Add registers sub. The returned function unregisters it and calls cancel.
func (r *Registry[S]) Add(key string, sub *S, cancel func()) (stop func()) {
	r.byKey.Store(key, sub)
	return func() {
		cancel()
		r.byKey.CompareAndDelete(key, sub)
	}
}

// Get returns the subscription for key, or a zero one if the waiter has not subscribed.
func (r *Registry[S]) Get(key string) *S {
	if sub, ok := r.byKey.Load(key); ok {
		return sub.(*S)
	}
	return new(S)
}

// Len returns the number of subscriptions.
func (r *Registry[S]) Len() (n int) {
	for range r.byKey.Range {
		n++
	}
	return n
}
