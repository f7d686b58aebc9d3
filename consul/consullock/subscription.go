package consullock

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/internal/raftkv"
)

const (
	// Each blocking query occupies one of the 200 connections that an agent allows per client
	// address (limits.http_max_conns_per_client). Waiters beyond this limit poll instead.
	maxBlockingQueries = 100

	blockingWait = 30 * time.Second // Consul adds up to a sixteenth as jitter
	queryTimeout = 45 * time.Second // detects an unresponsive agent
	requeryDelay = 200 * time.Millisecond
)

// Turns implements [piton.Queuer]. It sends no requests: watching starts once
// [Coordinator.Queue] has queued the waiter. The subscription outlives ctx and must be stopped.
func (c *Coordinator) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	if err := driver.ValidateHolder(lock, holder); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	sub := &subscription{ctx: ctx, hints: make(raftkv.Hints, 1), cancelWatch: func() {}}
	return sub.hints, c.subscriptions.Add(waitKey(lock, holder), sub, cancel), nil
}

// A subscription is the state that one waiter keeps between calls of Queue.
type subscription struct {
	ctx context.Context // canceled by stop; nil if the waiter has not subscribed

	mu          sync.Mutex
	hints       raftkv.Hints
	watching    watchTarget
	cancelWatch context.CancelFunc
	claim       raftkv.ClaimTimer[string]
}

// observe records s and returns how long the first waiter has left the lock unclaimed.
func (sub *subscription) observe(s state) time.Duration {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return sub.claim.Observe(s.State)
}

// A watchTarget is a key that a waiter watches until it is deleted or recreated.
type watchTarget struct {
	key         string
	createIndex int64
	signalsTurn bool // its deletion means that the waiter can take the lock
}

// watchTarget picks the single key that the waiter at position watches. The first two waiters
// watch the lock. While the lock is free, the second watches the first, which it may have to
// skip. The others watch the entry two ahead, so that they notice when they become second.
func (s state) watchTarget(position int) watchTarget {
	if position < 2 && s.Held != nil {
		return watchTarget{holderKey(s.Held.Lock), s.Held.Created, position == 0}
	}
	ahead := s.queue[max(position-2, 0)]
	return watchTarget{key: ahead.Key, createIndex: ahead.Revision}
}

// setWatch moves the waiter's watch to target.
func (c *Coordinator) setWatch(sub *subscription, target watchTarget) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.ctx == nil || target == sub.watching {
		return
	}
	sub.cancelWatch()
	ctx, cancel := context.WithCancel(sub.ctx)
	sub.watching, sub.cancelWatch = target, cancel
	go c.watch(ctx, sub, target)
}

// watch notifies the waiter when target is gone. It retries failed queries until ctx is done.
func (c *Coordinator) watch(ctx context.Context, sub *subscription, target watchTarget) {
	created := uint64(target.createIndex)
	for index := created; ctx.Err() == nil; {
		switch pair, err := c.awaitChange(ctx, target.key, index); {
		case err != nil:
		case pair == nil && target.signalsTurn:
			sub.notify(target, 0)
			return
		case pair == nil || pair.Session == "" || pair.CreateIndex != created:
			sub.notify(target, raftkv.PollSoon)
			return
		case pair.ModifyIndex != index: // the holder's token was raised
			index = pair.ModifyIndex
			continue
		}
		select {
		case <-time.After(requeryDelay):
		case <-ctx.Done():
		}
	}
}

// awaitChange reads key once it has changed since index, or at once if too many blocking
// queries are in flight.
func (c *Coordinator) awaitChange(ctx context.Context, key string, index uint64) (*api.KVPair, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var options api.QueryOptions
	if c.watches.Add(1) <= maxBlockingQueries {
		options.WaitIndex, options.WaitTime = index, blockingWait
	}
	defer c.watches.Add(-1)
	pair, _, err := c.client.KV().Get(key, options.WithContext(ctx))
	return pair, err
}

// notify asks the waiter to poll after delay, unless its watch has moved on from target.
func (sub *subscription) notify(target watchTarget, delay time.Duration) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	if sub.watching == target {
		sub.watching = watchTarget{}
		sub.hints.Send(delay)
	}
}
