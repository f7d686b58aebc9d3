package etcdlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pitonlock/piton/internal/raftkv"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Turns implements [piton.Queuer]. It sends no requests: watching starts once
// [Coordinator.Queue] has queued the waiter. The subscription outlives ctx, and ends when it is
// stopped or the client is closed.
func (c *Coordinator) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	if err := driver.ValidateHolder(lock, holder); err != nil {
		return nil, nil, err
	}
	if c.client.Ctx().Err() != nil {
		return nil, nil, driver.Wrap("wait for", lock, errors.New("the client is closed"))
	}
	sub := &subscription{
		lock:    lock,
		holder:  holder,
		hints:   make(raftkv.Hints, 1),
		updated: make(chan struct{}, 1),
		rewound: make(chan struct{}, 1),
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go (&watcher{c: c, sub: sub}).run(ctx)
	return sub.hints, c.subscriptions.Add(waitKey(lock, holder), sub, cancel), nil
}

// A subscription is one waiter's view of the queue, shared by its Queue calls and its watcher.
type subscription struct {
	lock, holder string
	hints        raftkv.Hints  // only the watcher sends
	updated      chan struct{} // tells the watcher that Queue has changed last
	rewound      chan struct{} // tells the watcher that revisions went backward

	mu      sync.Mutex
	last    state // the newest known state; zero while the waiter is not queued
	freedAt int64 // revision at which the watcher last saw the lock key deleted
	isTurn  bool  // the waiter has been notified of its turn
	claim   raftkv.ClaimTimer[clientv3.LeaseID]
}

func (sub *subscription) snapshot() (last state, isTurn bool) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.last, sub.isTurn
}

// observe records s and returns how long the first waiter has left the lock unclaimed. It
// ignores a state that is older than what the subscription already knows.
func (sub *subscription) observe(s state) (unclaimedFor time.Duration) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if s.revision < max(sub.last.revision, sub.freedAt) {
		return 0
	}
	sub.last, sub.isTurn = s, false
	return sub.claim.Observe(s.State)
}

// onGranted stops the watches of a waiter that now holds the lock.
func (sub *subscription) onGranted() {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.last, sub.isTurn = state{}, false
	signal(sub.updated)
}

// rewind discards all known revisions after etcd was restored from a backup.
func (sub *subscription) rewind() {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.last, sub.freedAt, sub.isTurn = state{}, 0, false
	signal(sub.rewound)
}

// onLockFreed notifies the first waiter of its turn, or tells the second one when it may skip
// the first.
func (sub *subscription) onLockFreed(revision int64) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.last.First == nil {
		return
	}
	sub.last.Held, sub.freedAt = nil, revision
	if sub.last.IsTurnOf(waitKey(sub.lock, sub.holder)) {
		sub.isTurn = true
		sub.hints.Send(0)
		return
	}
	sub.claim.Restart(sub.last.First)
	sub.hints.Send(raftkv.ClaimTimeout)
}

// onRead records a state that the watcher has read, and notifies the waiter if it must act.
func (sub *subscription) onRead(s state) {
	sub.observe(s)
	switch {
	case s.Held.IsHeldBy(sub.holder):
	case s.joinRevision == 0: // skipped or expired, so it must rejoin
		sub.hints.Send(raftkv.PollSoon)
	case s.IsTurnOf(waitKey(sub.lock, sub.holder)):
		sub.mu.Lock()
		sub.isTurn = true
		sub.mu.Unlock()
		sub.hints.Send(0)
	case s.Held == nil && len(s.ahead) == 1: // second in line for a free lock
		sub.hints.Send(raftkv.ClaimTimeout)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
