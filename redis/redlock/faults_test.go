package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

func wantLost(tb testing.TB, err error, reason piton.Reason, by piton.Token) {
	tb.Helper()
	var lost *piton.LostError
	if !errors.As(err, &lost) || lost.Reason != reason || lost.By != by {
		tb.Errorf("got %v; want lost: %s by %d", err, reason, by)
	}
}

func wantUnknown(tb testing.TB, err error) {
	tb.Helper()
	if err == nil || errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrLost) {
		tb.Errorf("got %v; want unknown", err)
	}
}

func TestNewRejectsInvalidClients(t *testing.T) {
	var c []redis.UniversalClient
	for range 5 {
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
		t.Cleanup(func() { must(t, client.Close()) })
		c = append(c, client)
	}
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:1"}})
	t.Cleanup(func() { must(t, cluster.Close()) })
	for want, clients := range map[string][]redis.UniversalClient{
		"0 clients; want 3 or more":               nil,
		"1 clients; want 3 or more":               c[:1],
		"2 clients; want 3 or more":               c[:2],
		"tolerate no more failures than 3":        c[:4],
		"client 2 of 3 is nil":                    {c[0], nil, c[1]},
		"client 3 of 3 is a duplicate":            {c[0], c[1], c[0]},
		"client 1 of 3 is a *redis.ClusterClient": {cluster, c[0], c[1]},
	} {
		if _, err := redlock.New(clients); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
}

func TestAcquireRejectsInvalidRequests(t *testing.T) {
	c := open(t, startServers(t, 3))
	for want, change := range map[string]func(*piton.Request){
		"holder is empty":          func(r *piton.Request) { r.Holder = "" },
		"want at least 1ms":        func(r *piton.Request) { r.TTL = time.Microsecond },
		"no token above the floor": func(r *piton.Request) { r.Floor = piton.MaxToken },
	} {
		r := request("a", "h")
		change(&r)
		if _, err := c.Acquire(t.Context(), r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
}

// With two of five servers hung, requests do not wait for them and no goroutines pile up.
func TestLongHungMinorityAddsNoDelay(t *testing.T) {
	s := startServers(t, 5)
	goroutines := runtime.NumGoroutine()
	c, err := connect(s)
	must(t, err, c.Release(t.Context(), grant(t, c, request("first", "h"))))
	c.StopWaitingForAll()
	runLeases := func(n int) time.Duration {
		began := time.Now()
		for i := range n {
			g := grant(t, c, request(fmt.Sprint("lock ", i), "h"))
			g, err := c.Renew(t.Context(), g)
			must(t, err, c.Release(t.Context(), g))
		}
		return time.Since(began)
	}
	healthy := runLeases(100)
	s[1].Pause(t)
	s[4].Pause(t)
	// Waiting for a hung server would cost seconds per lease.
	if took := runLeases(1000); took > 20*time.Second+10*5*healthy {
		t.Errorf("1000 leases took %v; 100 took %v on healthy servers", took, healthy)
	}
	if n := runtime.NumGoroutine() - goroutines; n > 100 {
		t.Errorf("%d goroutines", n)
	}
	began := time.Now()
	must(t, c.Close())
	if took := time.Since(began); took > 15*time.Second { // draining the queues would take minutes
		t.Errorf("Close took %v", took)
	}
	servertest.Eventually(t, timeout, func() bool { return runtime.NumGoroutine() <= goroutines }, "goroutines end")
	s[1].Resume(t)
	s[4].Resume(t)
}

func TestSplitVoteDoesNotWaitForHungServer(t *testing.T) {
	t.Parallel()
	s := startServers(t, 5)
	c := open(t, s)
	g := grant(t, c, request("a", "h"))
	c.StopWaitingForAll()
	s[1].Kill(t)
	s[3].Pause(t)
	s[0].Command(t, "DEL", "piton:redlock:lock:a") // as if it had expired there first
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err := c.Acquire(ctx, request("a", "other"))
	var held *piton.HeldError
	if !errors.As(err, &held) || held.Token != g.Token {
		t.Errorf("got %v; want it held with token %d", err, g.Token)
	}
	s[3].Resume(t)
}

func TestSlowServerCatchesUp(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	must(t, c.Release(t.Context(), grant(t, c, request("first", "h"))))
	c.StopWaitingForAll()
	s[2].Pause(t)
	g := grant(t, c, request("a", "h"))
	gone := grant(t, c, request("b", "h"))
	must(t, c.Release(t.Context(), gone))
	s[2].Resume(t)
	servertest.Eventually(t, timeout, func() bool {
		token := s[2].Command(t, "HGET", "piton:redlock:lock:a", "token")
		return token == fmt.Sprint(int64(g.Token)) && s[2].Command(t, "EXISTS", "piton:redlock:lock:b") == int64(0)
	}, "the server knows of both")
}

// Without a majority every outcome is unknown, and nothing is left behind once it is back.
func TestWithoutAMajority(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	g := grant(t, c, request("a", "h"))
	s[1].Kill(t)
	s[2].Pause(t)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := c.Acquire(ctx, request("b", "h"))
	wantUnknown(t, err)
	_, err = c.Acquire(ctx, request("a", "other"))
	wantUnknown(t, err)
	_, err = c.Renew(ctx, g)
	wantUnknown(t, err)
	wantUnknown(t, c.Release(ctx, g))
	_, err = c.Break(ctx, "b", 1)
	wantUnknown(t, err)
	_, err = c.Break(ctx, "a", g.Token+1) // which the others may have
	wantUnknown(t, err)
	_, _, err = c.Get(ctx, "a")
	wantUnknown(t, err)
	for _, one := range s[1:] {
		if !strings.Contains(err.Error(), one.Addr()) {
			t.Errorf("%v does not name %s", err, one.Addr())
		}
	}
	ctx, cancel = context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err = c.Check(ctx)
	wantUnknown(t, err)
	s[1].Restart(t)
	s[2].Resume(t)
	other := open(t, s)
	servertest.Eventually(t, timeout, func() bool {
		list, err := other.List(t.Context(), "", 0)
		return err == nil && len(list) == 0
	}, "nothing is held")
	c.WaitForAll() // until its queued releases are done
	must(t, other.Release(t.Context(), grant(t, other, request("a", "other"))))
}

// A lease survives its loss on a minority, where renewals restore it, but not on a majority.
func TestLossOnSomeServers(t *testing.T) {
	s := startServers(t, 5)
	c := open(t, s)
	g := grant(t, c, request("a", "h"))
	for _, one := range s[:2] {
		one.Command(t, "DEL", "piton:redlock:lock:a")
	}
	if held, ok, err := c.Get(t.Context(), "a"); err != nil || !ok || held.Token != g.Token {
		t.Errorf("%+v, %v, %v; want it held", held, ok, err)
	}
	renewUntil(t, c, g, s[0])
	renewUntil(t, c, g, s[1])
	c.WaitForAll() // until no restore is in flight
	for _, one := range s[:3] {
		one.Command(t, "DEL", "piton:redlock:lock:a")
	}
	_, err := c.Renew(t.Context(), g)
	wantLost(t, err, piton.ReasonExpired, 0)
	if _, ok, err := c.Get(t.Context(), "a"); err != nil || ok {
		t.Errorf("%v, %v; want it free", ok, err)
	}
	grant(t, c, request("a", "other")) // three of five are free
}

func TestRetryAfterLostResponse(t *testing.T) {
	s := startServers(t, 3)
	direct := open(t, s)
	must(t, direct.Release(t.Context(), grant(t, direct, request("first", "h"))))
	var proxies []*faultproxy.Proxy
	var clients []redis.UniversalClient
	for _, one := range s {
		proxy := faultproxy.Start(t, one.Addr())
		client := redis.NewClient(&redis.Options{Addr: proxy.Addr(), ContextTimeoutEnabled: true, MaxRetries: -1})
		t.Cleanup(func() { must(t, client.Close()) })
		proxies, clients = append(proxies, proxy), append(clients, client)
	}
	c, err := redlock.New(clients)
	must(t, err)
	c.WaitForAll()
	t.Cleanup(func() { must(t, c.Close()) })
	loseResponse := func(step func(ctx context.Context) error) {
		t.Helper()
		for _, p := range proxies {
			p.Set(faultproxy.ToClient, faultproxy.Reset)
		}
		wantUnknown(t, step(t.Context()))
		for _, p := range proxies {
			p.Heal()
		}
	}
	g := grant(t, c, request("a", "h"))
	loseResponse(func(ctx context.Context) error {
		_, err := c.Renew(ctx, g)
		return err
	})
	_, err = c.Renew(t.Context(), g)
	must(t, err)
	loseResponse(func(ctx context.Context) error { return c.Release(ctx, g) })
	must(t, c.Release(t.Context(), g))
	loseResponse(func(ctx context.Context) error {
		_, err := c.Acquire(ctx, request("a", "h2"))
		return err
	})
	g = grant(t, c, request("a", "h2"))
	if held, ok, err := direct.Get(t.Context(), "a"); err != nil || !ok || held.Token != g.Token {
		t.Errorf("%+v, %v, %v; want token %d", held, ok, err, g.Token)
	}
}

func TestCheck(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	if warnings, err := c.Check(t.Context()); err != nil || len(warnings) > 0 {
		t.Errorf("%q, %v; want nothing", warnings, err)
	}
	s[0].Command(t, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	host, port, _ := strings.Cut(s[0].Addr(), ":")
	s[1].Command(t, "REPLICAOF", host, port)
	c = open(t, []*servertest.Redis{s[0], s[1], s[0]})
	warnings, err := c.Check(t.Context())
	must(t, err)
	text := strings.Join(warnings, "\n")
	for _, want := range []string{
		"server 1 of 3 (" + s[0].Addr() + "): maxmemory-policy is allkeys-lru",
		"server 2 of 3 (" + s[1].Addr() + ") is a replica",
		"are the same server; list each server once",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}

// A replica blocks the first use. Later it counts as an unavailable server.
func TestReplicaCannotVote(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	host, port, _ := strings.Cut(s[0].Addr(), ":")
	s[1].Command(t, "REPLICAOF", host, port)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if g, err := c.Acquire(ctx, request("a", "h")); err == nil || !strings.Contains(err.Error(), "server 2 of 3 ("+s[1].Addr()+"): READONLY") {
		t.Errorf("at the first use: %v, %v", g, err)
	}
	s[1].Command(t, "REPLICAOF", "NO", "ONE")
	must(t, c.Release(t.Context(), grant(t, c, request("a", "h"))))
	s[1].Command(t, "REPLICAOF", host, port)
	must(t, c.Release(t.Context(), grant(t, c, request("a", "h2"))))
	s[2].Kill(t)
	if g, err := c.Acquire(t.Context(), request("a", "h3")); err == nil || errors.Is(err, piton.ErrHeld) {
		t.Errorf("with one primary of three: %v, %v", g, err)
	}
}

func TestServerWithTwoAddressesVotesOnce(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	must(t, c.Release(t.Context(), grant(t, c, request("first", "h"))))
	again := faultproxy.Start(t, s[0].Addr())
	var clients []redis.UniversalClient
	for _, addr := range []string{s[0].Addr(), again.Addr(), s[1].Addr()} {
		client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true, MaxRetries: -1})
		t.Cleanup(func() { must(t, client.Close()) })
		clients = append(clients, client)
	}
	twice, err := redlock.New(clients)
	must(t, err)
	s[1].Kill(t) // two votes of one server would be a majority
	if g, err := twice.Acquire(t.Context(), request("a", "h")); err == nil || !strings.Contains(err.Error(), "also responded under another address; list each server once") {
		t.Errorf("got %v, %v", g, err)
	}
	must(t, twice.Close())
}

func TestBreak(t *testing.T) {
	c := open(t, startServers(t, 3))
	g := grant(t, c, request("a", "h"))
	_, err := c.Break(t.Context(), "a", g.Token-1)
	var held *piton.HeldError
	if !errors.As(err, &held) || held.Token != g.Token || held.Owner != "owner of h" || held.Remaining <= 0 {
		t.Errorf("got %+v", err)
	}
	if broken, err := c.Break(t.Context(), "a", g.Token); !broken || err != nil {
		t.Errorf("%v, %v", broken, err)
	}
	if broken, err := c.Break(t.Context(), "a", g.Token); broken || err != nil {
		t.Errorf("again: %v, %v", broken, err)
	}
	_, err = c.Renew(t.Context(), g)
	wantLost(t, err, piton.ReasonExpired, 0)
	next := grant(t, c, request("a", "other"))
	_, err = c.Renew(t.Context(), g)
	wantLost(t, err, piton.ReasonTaken, next.Token)
	wantLost(t, c.Release(t.Context(), g), piton.ReasonTaken, next.Token)
}

// One server missed a release. Its leftover entry is neither a holder nor a lease to break.
func TestBreakIgnoresMinorityLeftovers(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	g := grant(t, c, request("a", "h"))
	addLeftover := func(one *servertest.Redis) {
		one.Command(t, "DEL", "piton:redlock:lock:a")
		one.Command(t, "HSET", "piton:redlock:lock:a", "holder", "h", "token", fmt.Sprint(int64(g.Token)), "owner", "gone")
		one.Command(t, "PEXPIRE", "piton:redlock:lock:a", "60000")
	}
	must(t, c.Release(t.Context(), g))
	addLeftover(s[0])
	if broken, err := c.Break(t.Context(), "a", g.Token+1); broken || err != nil {
		t.Errorf("of a free lock: %v, %v", broken, err)
	}
	next := grant(t, c, request("a", "next"))
	addLeftover(s[0])
	var held *piton.HeldError
	if broken, err := c.Break(t.Context(), "a", g.Token); broken || !errors.As(err, &held) || held.Token != next.Token {
		t.Errorf("%v, %v; want it held with token %d", broken, err, next.Token)
	}
}

func TestLongRenewBatchAcrossPipelines(t *testing.T) {
	t.Parallel()
	s := startServers(t, 3)
	c := open(t, s)
	var grants []piton.Grant
	for i := range 600 {
		grants = append(grants, grant(t, c, request(fmt.Sprint(i), "h")))
	}
	must(t, c.Release(t.Context(), grants[7]))
	other := grant(t, c, request("7", "other"))
	s[1].Command(t, "SCRIPT", "FLUSH")
	c.StopWaitingForAll()
	s[2].Pause(t)
	grants[9].TTL = 0
	for i, r := range c.RenewBatch(t.Context(), grants) {
		switch {
		case i == 7:
			wantLost(t, r.Err, piton.ReasonTaken, other.Token)
		case i == 9:
			if r.Err == nil || !strings.Contains(r.Err.Error(), "too short") {
				t.Errorf("got %v", r.Err)
			}
		case r.Err != nil || r.Grant != grants[i]:
			t.Fatalf("renewal %d: %v, %v", i, r.Grant, r.Err)
		}
	}
	s[2].Resume(t)
}

// A user who may not run PEXPIRE leaves a lock without a TTL. The next contender sets one.
func TestLockWithoutTTLGetsOne(t *testing.T) {
	servers := startServers(t, 3)
	c := open(t, servers)
	grant(t, c, request("a", "h"))
	for _, s := range servers {
		s.Command(t, "PERSIST", "piton:redlock:lock:a")
	}
	r := request("a", "next")
	var held *piton.HeldError
	if _, err := c.Acquire(t.Context(), r); !errors.As(err, &held) || held.Remaining != r.TTL {
		t.Errorf("the next: %v; want it held for the next one's own TTL", err)
	}
	ending := 0
	for _, s := range servers {
		if left := s.Command(t, "PTTL", "piton:redlock:lock:a"); left != int64(-1) {
			ending++
		}
	}
	if ending < 2 {
		t.Errorf("it ends on %d of 3 servers; want a majority", ending)
	}
}
