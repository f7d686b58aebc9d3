package locktest

// This file checks when grants expire.

import (
	"time"

	"github.com/pitonlock/piton"
)

// minLifetime is how long after its request a grant is certain to last. It allows for clock
// drift by the same margin as a lease deadline.
func minLifetime(ttl time.Duration) time.Duration { return ttl - ttl/100 - 2*time.Millisecond }

// awaitExpiry polls until a grant, confirmed at the given time, has expired. It fails if the
// grant outlives its TTL by more than tolerance.
func (s *scenario) awaitExpiry(confirmed time.Time, ttl, tolerance time.Duration, hasExpired func() bool) {
	latest := confirmed.Add(ttl)
	if s.DoubleTTL {
		latest = latest.Add(ttl)
	}
	var overdue time.Duration
	s.pollAround(confirmed.Add(ttl), "the grant to expire", func() bool {
		sent := time.Now()
		if hasExpired() {
			return true
		}
		if sent.After(latest) {
			// A long gap between polls means that this process or the server was
			// stalled, so only a normal interval counts against the coordinator.
			overdue += min(sent.Sub(latest), pollInterval)
			latest = sent
		}
		if overdue > tolerance {
			s.fatalf("the lock is still held %v after a grant of %v", sent.Sub(confirmed), ttl)
		}
		return false
	})
}

// expiresAfterTTL abandons a grant of n times the harness's TTL while another client contends.
func expiresAfterTTL(n time.Duration) scenarioFunc {
	return func(s *scenario) {
		crashed, c := s.newClient(), s.newClient()
		lock, ttl := s.newLockName(), n*s.TTL

		var g, next piton.Grant
		sent := time.Now()
		s.within(sent, minLifetime(ttl), func() { g = s.acquire("acquire", crashed, newRequest(lock, ttl)) })
		confirmed := time.Now()
		if g.TTL < ttl-50*time.Millisecond {
			s.fatalf("got TTL %v, requested %v", g.TTL, ttl)
		}
		if _, ok := c.(piton.Inspector); ok {
			if held, ok := s.inspect(c, lock); ok && (held.Remaining <= 0 || held.Remaining > ttl) {
				s.fatalf("get: %v remaining of a TTL of %v", held.Remaining, ttl)
			}
		}

		contender := newRequest(lock, longTTL)
		reportsRemaining := false
		s.awaitExpiry(confirmed, ttl, time.Second, func() bool {
			var held *piton.HeldError
			switch next, held = s.tryAcquire(c, contender); {
			case held == nil:
				return true
			case held.Remaining > ttl:
				s.fatalf("%v remaining of a TTL of %v", held.Remaining, ttl)
			case held.Remaining <= 0 && reportsRemaining:
				// A waiter would back off just as the lock becomes free.
				s.fatalf("the remaining time dropped to %v, which means unknown", held.Remaining)
			}
			reportsRemaining = held.Remaining > 0
			return false
		})
		if lifetime := time.Since(sent); lifetime < minLifetime(g.TTL) {
			s.fatalf("a grant of %v expired after only %v", g.TTL, lifetime)
		}
		s.release(c, next)
	}
}

func repeatedAcquireRestartsTTL(s *scenario) {
	c, other := s.newClient(), s.newClient()
	r := newRequest(s.newLockName(), s.TTL)

	var g piton.Grant
	var repeated time.Time
	s.within(time.Now(), minLifetime(s.TTL), func() {
		g = s.acquire("acquire", c, r)
		s.sleep(s.TTL / 2)
		repeated = time.Now()
		s.wantSameGrant("repeated acquire", s.acquire("repeated acquire", other, r), g)
	})
	s.within(repeated, minLifetime(s.TTL), func() {
		s.poll("the original TTL to pass", func() bool {
			passed := time.Since(repeated) >= s.TTL*2/3
			_, err := other.Acquire(s.ctx, newRequest(r.Lock, longTTL))
			s.wantHeldBy("a contender during the restarted TTL", other, err, g)
			return passed
		})
	})
}

func renewDoesNotRevive(s *scenario) {
	c, other := s.newClient(), s.newClient()
	lock := s.newLockName()
	var g piton.Grant
	s.within(time.Now(), minLifetime(s.TTL), func() {
		g = s.acquire("acquire", c, newRequest(lock, s.TTL))
		s.renew("renew", c, g)
	})
	if s.DoubleTTL {
		s.awaitExpiry(time.Now(), s.TTL, s.ExpiryDelay, func() bool { return s.isFree(c, lock) })
	} else {
		// No polling: the coordinator must refuse even if it has not noticed the expiry yet.
		s.sleep(s.TTL + 50*time.Millisecond)
	}

	_, err := c.Renew(s.ctx, g)
	s.wantLost("renew an expired grant", err, piton.ReasonExpired, 0)
	s.wantFree("after renewing an expired grant", other, lock)
	if err := c.Release(s.ctx, g); err != nil {
		s.wantLost("release an expired grant", err, piton.ReasonExpired, 0)
	}

	next := s.acquire("acquire after expiry", other, newRequest(lock, longTTL))
	_, err = c.Renew(s.ctx, g)
	s.wantLost("renew after a takeover", err, piton.ReasonTaken, next.Token)
	s.wantLost("release after a takeover", c.Release(s.ctx, g), piton.ReasonTaken, next.Token)
	s.release(other, next)
}

func refusedRenewDoesNotExtend(s *scenario) {
	c := s.newClient()
	lock, ttl := s.newLockName(), 3*s.TTL
	var confirmed time.Time
	s.within(time.Now(), minLifetime(ttl), func() {
		g := s.acquire("acquire", c, newRequest(lock, ttl))
		confirmed = time.Now()
		s.sleep(ttl / 2) // so that even an extension by the original TTL exceeds ExpiryDelay
		for _, w := range forge(g) {
			w.grant.TTL = longTTL
			_, err := c.Renew(s.ctx, w.grant)
			s.wantLost("renew with "+w.what, err, w.reason, w.by)
		}
	})
	s.sleep(time.Until(confirmed.Add(ttl)))
	s.awaitExpiry(confirmed, ttl, s.ExpiryDelay, func() bool { return s.isFree(c, lock) })
}

func renewResetsHeartbeatAge(s *scenario) {
	const gap, precision = 50 * time.Millisecond, 5 * time.Millisecond
	c := s.newClient()
	require[piton.Inspector](s, c)
	g := s.acquire("acquire", c, newRequest(s.newLockName(), longTTL))
	s.sleep(gap)
	sent := time.Now()
	s.renew("renew", c, g)
	s.sleep(gap)

	held, _ := s.inspect(c, g.Lock)
	age, minAge, maxAge := held.HeartbeatAge, gap-precision, time.Since(sent)+precision
	if age%time.Second == 0 { // the coordinator may round up to seconds
		maxAge += time.Second
	}
	if age != 0 && (age < minAge || age > maxAge) {
		s.fatalf("got heartbeat age %v, want %v to %v, or 0 for unknown", age, minAge, maxAge)
	}
	s.release(c, g)
}
