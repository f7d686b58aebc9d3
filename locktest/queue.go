package locktest

// This file checks the optional interfaces for waiting: piton.Waiter and piton.Queuer.

import (
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
)

func watchersAreNotified(s *scenario) {
	c := s.newClient()
	waiter := require[piton.Waiter](s, s.newClient())
	lock := s.newLockName()
	var watchers []<-chan struct{}
	var stops []func()
	for range 3 {
		hints, stop, err := waiter.Watch(s.ctx, lock)
		s.must("watch", err)
		s.cleanup(stop)
		watchers, stops = append(watchers, hints), append(stops, stop)
	}
	wantNotified := func(when string, end func(piton.Coordinator, piton.Grant)) {
		g := s.acquire("acquire", c, newRequest(lock, longTTL))
		for _, hints := range watchers {
			select {
			case <-hints: // left over from the previous round
			default:
			}
		}
		end(c, g)
		for i, hints := range watchers {
			receive(s, hints, fmt.Sprintf("%s, watcher %d", when, i))
		}
	}
	wantNotified("after a release", s.release)
	wantNotified("after a second release", s.release)
	stops[0]()
	stops[0]()
	watchers = watchers[1:]
	wantNotified("after another watcher stopped", s.release)
	wantNotified("after a break", s.breakOrRelease)
}

type queueClient interface {
	piton.Coordinator
	piton.Queuer
}

// A waiter has its own client and subscription. It acts only when the scenario drives it, so
// an ignored waiter behaves like a frozen process.
type waiter struct {
	name       string
	client     queueClient
	request    piton.Request
	hints      <-chan time.Duration
	disconnect func()
}

// newQueue acquires a new lock with the given TTL and queues n waiters for it.
func (s *scenario) newQueue(n int, ttl time.Duration) (holder queueClient, g piton.Grant, waiters []waiter) {
	holder = require[queueClient](s, s.newClient())
	lock := s.newLockName()
	for i := range n {
		c, closeClient := s.newClosableClient()
		client, r := require[queueClient](s, c), newRequest(lock, longTTL)
		hints, stop, err := client.Turns(s.ctx, lock, r.Holder)
		s.must("subscribe", err)
		s.cleanup(stop)
		disconnect := func() {
			stop()
			closeClient()
		}
		waiters = append(waiters, waiter{fmt.Sprint("waiter ", i+1), client, r, hints, disconnect})
	}
	s.within(time.Now(), minLifetime(ttl), func() {
		g = s.acquire("acquire", holder, newRequest(lock, ttl))
		for _, w := range waiters {
			_, err := w.client.Queue(s.ctx, w.request)
			s.wantHeldBy(w.name+" on arrival", w.client, err, g)
		}
	})
	return holder, g, waiters
}

// wantWaiting checks that w is refused because it is not its turn.
func (s *scenario) wantWaiting(w waiter, when string) *piton.HeldError {
	_, err := w.client.Queue(s.ctx, w.request)
	return s.wantHeld(w.name+" "+when, err)
}

// claimTurn waits until w is notified of its turn. Its next request must be granted.
func (s *scenario) claimTurn(w waiter, previous piton.Grant) piton.Grant {
	s.poll("the turn of "+w.name, func() bool { return receive(s, w.hints, w.name) <= 0 })
	g, err := w.client.Queue(s.ctx, w.request)
	s.must(w.name+" on its turn", err)
	s.wantGrant(w.name, g, w.request)
	s.wantGreater(w.name, g.Token, previous.Token)
	return g
}

// awaitGrant waits until w gets any notification, then polls until w is granted the lock.
func (s *scenario) awaitGrant(w waiter, previous piton.Grant) (g piton.Grant) {
	receive(s, w.hints, w.name)
	var err error
	s.poll(w.name+" to get the lock", func() bool {
		g, err = w.client.Queue(s.ctx, w.request)
		return !errors.Is(err, piton.ErrHeld)
	})
	s.must(w.name, err)
	s.wantGreater(w.name, g.Token, previous.Token)
	return g
}

// wantClaimTimeouts checks that n skipped waiters each had their time to claim the lock.
func (s *scenario) wantClaimTimeouts(released time.Time, n int) {
	if took := time.Since(released); took < time.Duration(n)*minLifetime(s.ClaimTimeout) {
		s.fatalf("%d waiters were skipped after only %v, want %v each", n, took, s.ClaimTimeout)
	}
}

func waitersAreServedInOrder(s *scenario) {
	holder, g, waiters := s.newQueue(3, longTTL)
	s.wantWaiting(waiters[0], "polling again") // must not cost it its position
	for i, end := range []func(piton.Coordinator, piton.Grant){s.release, s.breakOrRelease} {
		s.within(time.Now(), minLifetime(s.ClaimTimeout), func() {
			end(holder, g)
			_, err := holder.Acquire(s.ctx, newRequest(g.Lock, longTTL))
			s.wantHeld("a newcomer while others wait", err)
			s.wantWaiting(waiters[2], "out of turn")
			holder, g = waiters[i].client, s.claimTurn(waiters[i], g)
		})
		s.wantWaiting(waiters[i+1], "after moving up")
	}
	s.release(holder, g)
	s.release(waiters[2].client, s.claimTurn(waiters[2], g))
}

func departedWaitersAreSkipped(s *scenario) {
	holder, g, waiters := s.newQueue(3, longTTL)
	canceled, disconnected, last := waiters[0], waiters[1], waiters[2]
	err := canceled.client.Release(s.ctx, anyGrant(g.Lock, canceled.request.Holder))
	if !errors.Is(err, piton.ErrLost) {
		s.must("leave the queue", err)
	}
	disconnected.disconnect()
	s.release(holder, g)
	// The coordinator may not notice the disconnect before the claim timeout.
	s.release(last.client, s.awaitGrant(last, g))
}

func frozenWaiterIsSkipped(s *scenario) {
	holder, g, waiters := s.newQueue(2, longTTL)
	released := time.Now()
	s.release(holder, g)
	next := s.awaitGrant(waiters[1], g)
	s.wantClaimTimeouts(released, 1)
	s.wantWaiting(waiters[0], "after it was skipped")
	s.release(waiters[1].client, next)
}

// The second waiter normally skips a frozen first one. Here both are frozen, as on a dead host.
func twoFrozenWaitersAreSkipped(s *scenario) {
	holder, g, _ := s.newQueue(2, longTTL)
	locker := s.newLocker(s.newClient(), longTTL)
	released := time.Now()
	s.release(holder, g)
	s.must("acquire behind two frozen waiters", locker.Do(s.ctx, g.Lock, noWork))
	s.wantClaimTimeouts(released, 2)
	if took := time.Since(released); took > eventTimeout {
		s.fatalf("two frozen waiters blocked the lock for %v", took)
	}
}

// The second waiter is the first to notice the expiry, which must not win it the lock.
func expiryServesFirstWaiter(s *scenario) {
	lastSeenHeld := time.Now() // the first waiter's claim timeout starts no earlier
	_, g, waiters := s.newQueue(2, s.TTL)
	s.poll("waiter 1 to be notified of the expiry", func() bool {
		s.within(lastSeenHeld, minLifetime(s.ClaimTimeout), func() {
			sent := time.Now()
			if s.wantWaiting(waiters[1], "after the holder crashed").Token == g.Token {
				lastSeenHeld = sent
			}
		})
		return len(waiters[0].hints) > 0
	})
	s.within(lastSeenHeld, minLifetime(s.ClaimTimeout), func() { g = s.claimTurn(waiters[0], g) })
	s.release(waiters[0].client, g)
}
