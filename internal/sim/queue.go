package sim

import (
	"context"
	"slices"
	"time"

	"github.com/pitonlock/piton"
)

// claimTimeout is how long a waiter has to claim a lock that was offered to it.
const claimTimeout = 200 * time.Millisecond

// A subscriber is a waiter that has called Turns.
type subscriber struct {
	*process
	retryAfter chan time.Duration
}

// offer reserves a free lock for the first reachable waiter, and tells the next one to retry after
// the claim timeout. If requester comes first, offer dequeues it and leaves the lock free for it.
func (s *server) offer(lock, requester string) {
	for len(s.queues[lock]) > 0 {
		first := s.queues[lock][0]
		s.queues[lock] = s.queues[lock][1:]
		if first == requester {
			return
		}
		sub := s.subscribers[first]
		if sub == nil || sub.crashed { // its connection is closed
			continue
		}
		f := s.nextFence(lock, first, 0)
		s.grants[lock] = grantRecord{Grant: piton.Grant{Fence: f, TTL: claimTimeout}, expiresAt: s.now() + claimTimeout}
		s.recordGrant(sub.process, "offered", f)
		s.notify(lock, first, 0)
		s.notifyFirst(lock, claimTimeout+time.Millisecond)
		return
	}
}

// notifyFirst tells the first reachable waiter to retry after the given delay.
func (s *server) notifyFirst(lock string, after time.Duration) {
	for _, holder := range s.queues[lock] {
		if sub := s.subscribers[holder]; sub != nil && !sub.crashed {
			s.notify(lock, holder, after)
			return
		}
	}
}

// notify tells a waiter, over the faulty network, to retry after the given delay.
func (s *server) notify(lock, holder string, after time.Duration) {
	sub := s.subscribers[holder]
	delivery := sub.planDelivery(hint, lock)
	s.w.running.Go(func() {
		time.Sleep(delivery.requestDelay)
		sub.waitWhileFrozen()
		if delivery.requestLost {
			return
		}
		s.w.mu.Lock()
		defer s.w.mu.Unlock()
		select {
		case earlier := <-sub.retryAfter:
			after = min(after, earlier)
		default:
		}
		sub.retryAfter <- after
	})
}

// leave removes holder from the lock's queue.
func (s *server) leave(lock, holder string) {
	at := slices.Index(s.queues[lock], holder)
	if at < 0 {
		return
	}
	s.queues[lock] = slices.Delete(s.queues[lock], at, at+1)
	if at == 0 { // the new first waiter takes over watching for expiry
		s.notifyFirst(lock, max(0, s.grants[lock].expiresAt-s.now())+time.Millisecond)
	}
}

// A queuer adds piton.Queuer to a batcher.
type queuer struct{ batcher }

func (c queuer) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	t, _ := ctx.Value(acquisitionKey{}).(*acquisition)
	return roundTrip(ctx, c.process, acquire, r.Lock, func() (piton.Grant, error) {
		s := c.w.server
		g, err := s.acquire(c.process, t, r)
		if err != nil && !slices.Contains(s.queues[r.Lock], r.Holder) {
			s.queues[r.Lock] = append(s.queues[r.Lock], r.Holder)
		}
		return g, err
	})
}

func (c queuer) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	sub := &subscriber{c.process, make(chan time.Duration, 1)}
	stop := func() {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		delete(c.w.server.subscribers, holder)
	}
	_, err := roundTrip(ctx, c.process, subscribe, lock, func() (int, error) {
		c.w.server.subscribers[holder] = sub
		return 0, nil
	})
	if err != nil {
		stop()
		return nil, nil, err
	}
	return sub.retryAfter, stop, nil
}
