package locktest

import (
	"errors"
	"time"

	"github.com/pitonlock/piton"
)

// newRequest returns a request from a new holder.
func newRequest(lock string, ttl time.Duration) piton.Request {
	holder := randomID()
	return piton.Request{Lock: lock, Holder: holder, Owner: ownerOf(holder), TTL: ttl}
}

func ownerOf(holder string) string { return "locktest " + holder[:8] }

// anyGrant returns a grant with token 0, which releases whatever holder has.
func anyGrant(lock, holder string) piton.Grant {
	return piton.Grant{Fence: piton.Fence{Lock: lock, Holder: holder}}
}

// acquire sends a request that must be granted.
func (s *scenario) acquire(what string, c piton.Coordinator, r piton.Request) piton.Grant {
	g, err := c.Acquire(s.ctx, r)
	s.must(what, err)
	s.wantGrant(what, g, r)
	return g
}

// tryAcquire sends a request that must be either granted or refused.
func (s *scenario) tryAcquire(c piton.Coordinator, r piton.Request) (g piton.Grant, held *piton.HeldError) {
	g, err := c.Acquire(s.ctx, r)
	if !errors.As(err, &held) {
		s.must("acquire", err)
		s.wantGrant("acquire", g, r)
	}
	return g, held
}

// acquireWhenFree repeats r until it is granted, most often around the expected expiry.
func (s *scenario) acquireWhenFree(c piton.Coordinator, r piton.Request, expiry time.Time) (g piton.Grant) {
	s.pollAround(expiry, "the lock to become free", func() bool {
		var held *piton.HeldError
		g, held = s.tryAcquire(c, r)
		return held == nil
	})
	return g
}

// renew renews a grant that must still be valid.
func (s *scenario) renew(what string, c piton.Coordinator, g piton.Grant) {
	renewed, err := c.Renew(s.ctx, g)
	s.must(what, err)
	s.wantSameGrant(what, renewed, g)
}

func (s *scenario) release(c piton.Coordinator, g piton.Grant) {
	s.must("release", c.Release(s.ctx, g))
}

// breakOrRelease ends g with Break if c supports it, and with Release otherwise.
func (s *scenario) breakOrRelease(c piton.Coordinator, g piton.Grant) {
	breaker, ok := c.(piton.Breaker)
	if !ok {
		s.release(c, g)
		return
	}
	broken, err := breaker.Break(s.ctx, g.Lock, g.Token)
	s.must("break", err)
	if !broken {
		s.fatalf("break with the current token returned false")
	}
}

// wantGrant checks that g is a valid response to r.
func (s *scenario) wantGrant(what string, g piton.Grant, r piton.Request) {
	switch {
	case g.Lock != r.Lock || g.Holder != r.Holder:
		s.fatalf("%s: got grant %v, want lock %q and holder %s", what, g.Fence, r.Lock, r.Holder)
	case g.Token <= r.Floor || g.Token > piton.MaxToken:
		s.fatalf("%s: got token %d, want %d to %d", what, g.Token, r.Floor+1, piton.MaxToken)
	case g.TTL <= 0 || g.TTL > r.TTL:
		s.fatalf("%s: got TTL %v, requested %v", what, g.TTL, r.TTL)
	}
}

// wantSameGrant checks the result of renewing want. A coordinator may shorten the TTL.
func (s *scenario) wantSameGrant(what string, got, want piton.Grant) {
	if got.Fence != want.Fence || got.TTL <= 0 || got.TTL > want.TTL {
		s.fatalf("%s: got %v for %v, want %v for %v", what, got.Fence, got.TTL, want.Fence, want.TTL)
	}
}

func (s *scenario) wantGreater(what string, token, previous piton.Token) {
	if token <= previous {
		s.fatalf("%s: token %d follows token %d", what, token, previous)
	}
}

// wantHeld checks that err is a *piton.HeldError and returns it.
func (s *scenario) wantHeld(what string, err error) (held *piton.HeldError) {
	if err == nil {
		s.fatalf("%s: succeeded, want a *piton.HeldError", what)
	}
	if !errors.As(err, &held) || errors.Is(err, piton.ErrLost) {
		s.fatalf("%s: want a *piton.HeldError, got: %w", what, err)
	}
	return held
}

// wantHeldBy checks that err is a *piton.HeldError that describes g. Only a coordinator
// that cannot inspect locks may omit the details.
func (s *scenario) wantHeldBy(what string, c piton.Coordinator, err error, g piton.Grant) {
	held := s.wantHeld(what, err)
	if _, canInspect := c.(piton.Inspector); !canInspect && held.Token == 0 {
		return
	}
	if held.Lock != g.Lock || held.Token != g.Token || held.Owner != ownerOf(g.Holder) {
		s.fatalf("%s: want token %d of %q, got: %w", what, g.Token, ownerOf(g.Holder), err)
	}
}

// wantLost checks that err is a *piton.LostError with the given reason and successor.
func (s *scenario) wantLost(what string, err error, reason piton.Reason, by piton.Token) {
	var lost *piton.LostError
	switch {
	case err == nil:
		s.fatalf("%s: succeeded, want a *piton.LostError", what)
	case !errors.As(err, &lost) || lost.Reason != reason:
		s.fatalf("%s: want a *piton.LostError with reason %q, got: %w", what, reason, err)
	case lost.By != by:
		s.fatalf("%s: lost to token %d, want %d", what, lost.By, by)
	}
}

// wantFailure checks that err is an error other than the two refusals, ErrHeld and ErrLost.
func (s *scenario) wantFailure(what string, err error) {
	if err == nil || errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrLost) {
		s.fatalf("%s: got %v, want an error other than ErrHeld and ErrLost", what, err)
	}
}

// inspect returns the holder of lock. Without [piton.Inspector], it tries to acquire the lock.
func (s *scenario) inspect(c piton.Coordinator, lock string) (held piton.Held, ok bool) {
	if inspector, ok := c.(piton.Inspector); ok {
		held, ok, err := inspector.Get(s.ctx, lock)
		s.must("get", err)
		return held, ok
	}
	g, refusal := s.tryAcquire(c, newRequest(lock, longTTL))
	if refusal != nil {
		return piton.Held{Lock: lock, Token: refusal.Token}, true
	}
	s.release(c, g)
	return piton.Held{}, false
}

func (s *scenario) isFree(c piton.Coordinator, lock string) bool {
	_, held := s.inspect(c, lock)
	return !held
}

func (s *scenario) wantFree(when string, c piton.Coordinator, lock string) {
	if held, ok := s.inspect(c, lock); ok {
		s.fatalf("%s: token %d holds the lock, want it free", when, held.Token)
	}
}

// wantHolder checks that f holds its lock.
func (s *scenario) wantHolder(when string, c piton.Coordinator, f piton.Fence) {
	held, ok := s.inspect(c, f.Lock)
	_, canInspect := c.(piton.Inspector)
	switch {
	case !ok:
		s.fatalf("%s: the lock is free, want it held by token %d", when, f.Token)
	case held.Lock != f.Lock:
		s.fatalf("%s: got lock name %.80q, want %.80q", when, held.Lock, f.Lock)
	case held.Token != f.Token && (canInspect || held.Token != 0):
		s.fatalf("%s: token %d holds the lock, want %d", when, held.Token, f.Token)
	}
}
