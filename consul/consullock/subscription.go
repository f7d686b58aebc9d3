package consullock

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
)

const (
	// mostWatches leaves room for everything else: an agent serves 200 connections of
	// one address (limits.http_max_conns_per_client), and each blocking query needs its
	// own. Who waits beyond that asks from time to time.
	mostWatches = 100

	waitTime  = 30 * time.Second // of one blocking query, to which Consul adds up to a sixteenth
	queryTime = 45 * time.Second // after which an agent counts as gone
	pause     = 200 * time.Millisecond
	soon      = time.Millisecond // for one who has to look, though it may not be its turn
)

// Turns implements [piton.Queuer]. It sends nothing: what a waiter watches follows from
// its place, which [Coordinator.Queue] gives it.
func (c *Coordinator) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	if err := checkRequest(piton.Request{Lock: lock, Holder: holder, TTL: 1}); err != nil {
		return nil, nil, err
	}
	p := &place{looks: make(chan time.Duration, 1), cancel: func() {}}
	p.running, p.stop = context.WithCancel(context.WithoutCancel(ctx))
	key := waitKey(lock, holder)
	c.places.Store(key, p)
	return p.looks, func() {
		p.stop()
		c.places.CompareAndDelete(key, p)
	}, nil
}

// placeOf is what is known of a waiter's place; without a subscription, nothing.
func (c *Coordinator) placeOf(lock, holder string) *place {
	if p, ok := c.places.Load(waitKey(lock, holder)); ok {
		return p.(*place)
	}
	return &place{}
}

// place is what a waiter knows of its own.
type place struct {
	looks   chan time.Duration
	running context.Context // until the subscription ends; nil: there is none
	stop    context.CancelFunc

	mu     sync.Mutex
	on     target
	cancel context.CancelFunc // ends the watching of it

	// Since when this waiter knows that the lock is free and that one the first.
	first uint64
	since time.Time
}

// target is a key that a waiter watches, until it is gone or another one of that name.
type target struct {
	key     string
	created uint64
	turn    bool // its end is the waiter's turn
}

// free returns for how long, by this waiter's own clock, the lock has been free with the
// same one in front.
func (p *place) free(s state) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case s.held != nil:
		p.first = 0
		return 0
	case s.queue[0].index != p.first:
		p.first, p.since = s.queue[0].index, time.Now()
	}
	return time.Since(p.since)
}

// before is what the one at that place of the queue watches: one key, so that it needs one
// connection. In the line of the lock and its queue it is the second before it, whose end
// makes it the second, who has to see that the first takes the lock. The first and the second
// watch the lock; while that is free, the second watches the first.
func (s state) before(at int) target {
	switch {
	case at >= 2:
		return target{s.queue[at-2].key, s.queue[at-2].index, false}
	case s.held != nil:
		return target{holderKey(s.held.lock), s.held.created, at == 0}
	}
	return target{s.queue[0].key, s.queue[0].index, false}
}

// follow makes the waiter at that place watch what is before it.
func (c *Coordinator) follow(p *place, s state, at int) {
	if p.running == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	on := s.before(at)
	if on == p.on {
		return
	}
	p.cancel()
	p.on = on
	var running context.Context
	running, p.cancel = context.WithCancel(p.running)
	go c.watch(running, p, on)
}

// watch tells the waiter when the key is gone. It asks again when a token was lifted, when
// a query's time was over and, after a pause, when it failed.
func (c *Coordinator) watch(ctx context.Context, p *place, on target) {
	for index := on.created; ctx.Err() == nil; {
		pair, err := c.await(ctx, on.key, index)
		switch {
		case err != nil:
		case pair == nil || pair.Session == "" || pair.CreateIndex != on.created:
			p.ended(on, pair == nil)
			return
		case pair.ModifyIndex != index:
			index = pair.ModifyIndex
			continue
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// await reads a key when its index is another one, or at once if all connections for that
// are in use.
func (c *Coordinator) await(ctx context.Context, key string, index uint64) (*api.KVPair, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	var options api.QueryOptions
	if c.watches.Add(1) <= mostWatches {
		options.WaitIndex, options.WaitTime = index, waitTime
	}
	defer c.watches.Add(-1)
	pair, _, err := c.client.KV().Get(key, options.WithContext(ctx))
	return pair, err
}

// ended tells the waiter that what it watched is gone, unless it watches something else
// by now. It has to look then, and is told its turn only if nobody else can have come.
func (p *place) ended(on target, gone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.on != on {
		return
	}
	p.on = target{}
	look := soon
	if on.turn && gone {
		look = 0
	}
	select {
	case earlier := <-p.looks:
		look = min(look, earlier)
	default:
	}
	p.looks <- look
}
