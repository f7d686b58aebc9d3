package locktest

// This file checks single calls to Acquire, Renew, Release and Break.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/pitonlock/piton"
)

func floorReplacesToken(s *scenario) {
	c, other := s.newClient(), s.newClient()
	r := newRequest(s.newLockName(), longTTL)
	old := s.acquire("acquire", c, r)

	r.Floor = old.Token + 1000
	raised := s.acquire("acquire with a floor above the holder's token", c, r)
	const what = "acquire with a floor below the holder's token"
	s.wantSameGrant(what, s.acquire(what, c, r), raised)

	_, err := other.Renew(s.ctx, old)
	s.wantLost("renew the replaced token", err, piton.ReasonReplaced, raised.Token)
	err = other.Release(s.ctx, old)
	s.wantLost("release the replaced token", err, piton.ReasonReplaced, raised.Token)

	contender := newRequest(r.Lock, longTTL)
	contender.Floor = raised.Token + 1000
	_, err = other.Acquire(s.ctx, contender)
	s.wantHeldBy("a contender with a higher floor", other, err, raised)

	s.wantHolder("after raising the token", other, raised.Fence)
	s.renew("renew the raised token", other, raised)
	s.release(c, raised)
}

func tokenGrows(s *scenario) {
	a, b := s.newClient(), s.newClient()
	lock := s.newLockName()
	var last piton.Grant
	acquireNext := func(when string, c piton.Coordinator, ttl time.Duration) {
		g := s.acquireWhenFree(c, newRequest(lock, ttl), time.Time{})
		s.wantGreater(when, g.Token, last.Token)
		last = g
	}
	for _, c := range []piton.Coordinator{a, b, a, b, a, b} {
		acquireNext("after release", c, longTTL)
		s.release(c, last)
	}
	s.within(time.Now(), s.TTL, func() { acquireNext("after release", a, s.TTL) })
	acquireNext("after expiry", b, longTTL)

	s.breakOrRelease(a, last)
	// Some coordinators collect free locks when a new name appears.
	s.acquire("acquire another lock", b, newRequest(s.newLockName(), longTTL))
	acquireNext("after break, on a new client", s.newClient(), longTTL)
}

func tokenExceedsFloor(s *scenario) {
	c := s.newClient()
	// On etcd and Consul, floors of 2^44 and above do not raise other locks' tokens.
	for _, floor := range []piton.Token{1, 1 << 44, 1 << 52, piton.MaxToken - 1<<20} {
		what := fmt.Sprintf("floor %d", floor)
		r := newRequest(s.newLockName(), longTTL)
		r.Floor = floor
		g := s.acquire(what, c, r)
		s.release(c, g)
		next := s.acquire("after "+what, c, newRequest(r.Lock, longTTL))
		s.wantGreater("after "+what, next.Token, g.Token)
	}
}

func invalidRequestsFail(s *scenario) {
	c := s.newClient()
	valid := newRequest(s.newLockName(), longTTL)
	for what, invalidate := range map[string]func(*piton.Request){
		"floor MaxToken": func(r *piton.Request) { r.Floor = piton.MaxToken },
		"floor MaxInt64": func(r *piton.Request) { r.Floor = math.MaxInt64 },
		"empty holder":   func(r *piton.Request) { r.Holder = "" },
		"zero TTL":       func(r *piton.Request) { r.TTL = 0 },
		"negative TTL":   func(r *piton.Request) { r.TTL = -time.Second },
	} {
		r := valid
		invalidate(&r)
		_, err := c.Acquire(s.ctx, r)
		s.wantFailure(what, err)
		s.wantFree(what, c, r.Lock)

		g := s.acquire("acquire", c, valid)
		_, err = c.Acquire(s.ctx, r)
		s.wantFailure(what+" on a held lock", err)
		s.renew("renew after a request with "+what, c, g)
		s.release(c, g)
		valid = newRequest(valid.Lock, longTTL)
	}
}

// A wrongGrant differs from the current grant, so the coordinator must refuse it.
type wrongGrant struct {
	what   string
	grant  piton.Grant
	reason piton.Reason
	by     piton.Token
}

// forge returns copies of the current grant g with the wrong token and the wrong holder.
func forge(g piton.Grant) []wrongGrant {
	higher, lower, stranger := g, g, g
	higher.Token++
	lower.Token--
	stranger.Holder = randomID()
	forged := []wrongGrant{
		{"a higher token", higher, piton.ReasonReplaced, g.Token},
		{"another holder", stranger, piton.ReasonTaken, g.Token},
	}
	if lower.Token > 0 {
		forged = append(forged, wrongGrant{"a lower token", lower, piton.ReasonReplaced, g.Token})
	}
	return forged
}

func renewChecksFence(s *scenario) {
	c := s.newClient()
	old := s.acquire("acquire", c, newRequest(s.newLockName(), longTTL))
	s.release(c, old)
	_, err := c.Renew(s.ctx, old)
	s.wantLost("renew a released grant", err, piton.ReasonExpired, 0)
	s.wantFree("after renewing a released grant", c, old.Lock)

	current := s.acquire("acquire", s.newClient(), newRequest(old.Lock, longTTL))
	missing := current
	missing.Lock += "/missing"
	wrong := append(forge(current),
		wrongGrant{"an older grant", old, piton.ReasonTaken, current.Token},
		wrongGrant{"a free lock", missing, piton.ReasonExpired, 0})
	for _, w := range wrong {
		_, err := c.Renew(s.ctx, w.grant)
		s.wantLost("renew with "+w.what, err, w.reason, w.by)
		s.wantHolder("after renewing with "+w.what, c, current.Fence)
	}
	if renewer, ok := c.(piton.BatchRenewer); ok {
		s.checkBatch(renewer, current, wrong)
	}
	s.wantFree("after renewing a free lock", c, missing.Lock)
	s.renew("renew", c, current)
	s.release(c, current)
}

// checkBatch alternates wrong grants with a valid one. Each must get its own result.
func (s *scenario) checkBatch(renewer piton.BatchRenewer, valid piton.Grant, wrong []wrongGrant) {
	if results := renewer.RenewBatch(s.ctx, nil); len(results) != 0 {
		s.fatalf("an empty batch returned %d results", len(results))
	}
	var batch []piton.Grant
	for _, w := range wrong {
		batch = append(batch, w.grant, valid)
	}
	results := renewer.RenewBatch(s.ctx, batch)
	if len(results) != len(batch) {
		s.fatalf("a batch of %d renewals returned %d results", len(batch), len(results))
	}
	for i, w := range wrong {
		refused, renewed := results[2*i], results[2*i+1]
		s.wantLost("batch entry with "+w.what, refused.Err, w.reason, w.by)
		s.must("valid batch entry", renewed.Err)
		s.wantSameGrant("valid batch entry", renewed.Grant, valid)
	}
}

func releaseChecksFence(s *scenario) {
	c, other := s.newClient(), s.newClient()
	lock := s.newLockName()
	s.must("release a free lock with token 0", c.Release(s.ctx, anyGrant(lock, randomID())))
	old := s.acquire("acquire", c, newRequest(lock, longTTL))
	s.release(c, old)
	s.must("repeated release", c.Release(s.ctx, old))

	current := s.acquire("acquire", other, newRequest(lock, longTTL))
	wrong := append(forge(current),
		wrongGrant{"an older grant", old, piton.ReasonTaken, current.Token},
		wrongGrant{"an older holder and token 0", anyGrant(lock, old.Holder), piton.ReasonTaken, current.Token})
	for _, w := range wrong {
		s.wantLost("release with "+w.what, c.Release(s.ctx, w.grant), w.reason, w.by)
		s.wantHolder("after releasing with "+w.what, other, current.Fence)
	}
	s.renew("renew after refused releases", other, current)

	s.must("release with token 0", other.Release(s.ctx, anyGrant(lock, current.Holder)))
	s.wantFree("after releasing with token 0", c, lock)
}

func breakChecksToken(s *scenario) {
	c := s.newClient()
	breaker := require[piton.Breaker](s, c)
	g := s.acquire("acquire", s.newClient(), newRequest(s.newLockName(), longTTL))

	broken, err := breaker.Break(s.ctx, g.Lock, g.Token+1)
	s.wantHeldBy("break with the wrong token", c, err, g)
	if broken {
		s.fatalf("break with the wrong token returned true")
	}
	s.wantHolder("after a break with the wrong token", c, g.Fence)

	s.breakOrRelease(c, g)
	_, err = c.Renew(s.ctx, g)
	s.wantLost("renew a broken grant", err, piton.ReasonExpired, 0)
	for _, lock := range []string{g.Lock, s.newLockName()} {
		if broken, err := breaker.Break(s.ctx, lock, g.Token); broken || err != nil {
			s.fatalf("break a free lock: got %v, %v, want false, nil", broken, err)
		}
	}
}

// A canceled call may or may not take effect, but its error must say that it was canceled.
func cancellationIsNotRefusal(s *scenario) {
	c := s.newClient()
	g := s.acquire("acquire", c, newRequest(s.newLockName(), longTTL))
	ctx, cancel := context.WithCancel(s.ctx)
	cancel()

	errs := map[string]error{}
	_, errs["Acquire"] = c.Acquire(ctx, newRequest(s.newLockName(), longTTL))
	_, errs["Renew"] = c.Renew(ctx, g)
	errs["Release"] = c.Release(ctx, g)
	for method, err := range errs {
		if err == nil {
			continue
		}
		s.wantFailure(method+" with a canceled context", err)
		if !errors.Is(err, context.Canceled) {
			s.fatalf("%s with a canceled context: want context.Canceled, got: %w", method, err)
		}
	}
	s.release(c, g)
}
