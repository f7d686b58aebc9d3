package redislock_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

// loseResponse runs op, drops the server's response, and checks that the outcome is unknown.
func loseResponse(tb testing.TB, c *redislock.Coordinator, proxy *faultproxy.Proxy, op func(ctx context.Context) error) {
	tb.Helper()
	// Connect and load the scripts first, so that the dropped response is that of op.
	g, err := c.Renew(tb.Context(), grant(tb, c, request("warm", "h")))
	must(tb, err, c.Release(tb.Context(), g))
	proxy.OnData(func(dir faultproxy.Direction, data []byte) {
		if dir == faultproxy.ToClient && bytes.HasPrefix(data, []byte("*")) { // a script's reply
			proxy.Set(faultproxy.ToClient, faultproxy.Reset)
		}
	})
	if err := op(tb.Context()); err == nil || errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrLost) {
		tb.Errorf("without a response: %v; want an unknown outcome", err)
	}
	proxy.OnData(nil)
	proxy.Heal()
	servertest.Eventually(tb, timeout, func() bool {
		_, _, err := c.Get(tb.Context(), "warm")
		return err == nil
	}, "connection")
}

func TestRetryAfterLostResponse(t *testing.T) { eachLibrary(t, testRetryAfterLostResponse) }

func testRetryAfterLostResponse(t *testing.T, lib library) {
	direct, _, server := lib.fresh(t)
	c, proxy := lib.proxied(t, server.Addr(), -1)
	loseResponse(t, c, proxy, func(ctx context.Context) error {
		_, err := c.Acquire(ctx, request("a", "h"))
		return err
	})
	var held piton.Held
	servertest.Eventually(t, timeout, func() (ok bool) {
		held, ok, _ = direct.Get(t.Context(), "a")
		return ok
	}, "request at the server")
	g := grant(t, c, request("a", "h"))
	if g.Token != held.Token {
		t.Errorf("the second time token %d; want %d again", g.Token, held.Token)
	}
	loseResponse(t, c, proxy, func(ctx context.Context) error {
		_, err := c.Renew(ctx, g)
		return err
	})
	if again, err := c.Renew(t.Context(), g); err != nil || again != g {
		t.Errorf("the second renewal: %v, %v", again, err)
	}
	loseResponse(t, c, proxy, func(ctx context.Context) error { return c.Release(ctx, g) })
	servertest.Eventually(t, timeout, func() bool {
		_, ok, err := direct.Get(t.Context(), "a")
		return !ok && err == nil
	}, "release at the server")
	must(t, c.Release(t.Context(), g))
	loseResponse(t, c, proxy, func(ctx context.Context) error {
		_, err := c.Acquire(ctx, request("a", "given up"))
		return err
	})
	must(t, c.Release(t.Context(), piton.Grant{Fence: piton.Fence{Lock: "a", Holder: "given up"}}))
	grant(t, direct, request("a", "next"))
}

// MaxRetries must not apply, or a second reply would hide that the release took effect.
func TestGoRedisDoesNotRetryScripts(t *testing.T) {
	direct, _, server := goRedis.fresh(t)
	c, proxy := goRedis.proxied(t, server.Addr(), 3)
	must(t, c.Release(t.Context(), grant(t, c, request("warm", "h")))) // connect and load the scripts
	g := grant(t, c, request("a", "h"))
	sent := 0
	proxy.OnData(func(dir faultproxy.Direction, data []byte) {
		if dir == faultproxy.ToServer && bytes.Contains(data, []byte("evalsha")) {
			if sent++; sent == 1 {
				proxy.Set(faultproxy.ToClient, faultproxy.Reset)
			}
		}
	})
	if err := c.Release(t.Context(), g); err == nil || errors.Is(err, piton.ErrLost) {
		t.Errorf("the release: %v; want unknown", err)
	}
	proxy.OnData(nil)
	proxy.Heal()
	if _, held, err := direct.Get(t.Context(), "a"); err != nil || held || sent != 1 {
		t.Errorf("held %v, %v, sent %d times; want it executed, once", held, err, sent)
	}
}

// The retried release finds the next holder, which must not be reported as a lost lease.
func TestLostReleaseResponseIsNotLeaseLoss(t *testing.T) {
	eachLibrary(t, testLostReleaseResponseIsNotLeaseLoss)
}

func testLostReleaseResponseIsNotLeaseLoss(t *testing.T, lib library) {
	direct, _, server := lib.fresh(t)
	c, proxy := lib.proxied(t, server.Addr(), 3)
	holder, waiter := locker(t, c), locker(t, direct)
	must(t, holder.Do(t.Context(), "warm", func(context.Context, *piton.Lease) error { return nil }))
	got := make(chan error, 1)
	err := holder.Do(t.Context(), "a", func(context.Context, *piton.Lease) error {
		go func() {
			got <- waiter.Do(context.Background(), "a", func(context.Context, *piton.Lease) error {
				proxy.Heal()
				return nil
			})
		}()
		servertest.Eventually(t, timeout, func() bool { return server.Command(t, "EXISTS", "piton:{a}:queue") == int64(1) }, "a queued waiter")
		proxy.Set(faultproxy.ToClient, faultproxy.Reset)
		return nil
	})
	must(t, err, <-got)
}

// The counter must survive until the clock passes the token, and for as long as the lease.
func TestCounterOutlivesTokenAndLease(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	r := request("a", "h")
	r.Floor = piton.Token(time.Now().Add(30 * 24 * time.Hour).UnixMilli())
	must(t, c.Release(t.Context(), grant(t, c, r)))
	if left := client.PTTL(t.Context(), "piton:{a}:token").Val(); left < 30*24*time.Hour || left > 31*24*time.Hour {
		t.Errorf("the counter of a token 30 days ahead expires in %v", left)
	}
	r = request("b", "h")
	r.TTL = 24 * time.Hour
	g := grant(t, c, r)
	for range 2 {
		if left := client.PTTL(t.Context(), "piton:{b}:token").Val(); left < 23*time.Hour {
			t.Errorf("the counter of a lease of a day expires in %v", left)
		}
		_, err := c.Renew(t.Context(), g)
		must(t, err)
	}
	r.Lock, r.Floor = "c", piton.MaxToken-1
	if g := grant(t, c, r); g.Token != piton.MaxToken {
		t.Errorf("token %d", g.Token)
	}
}

func TestFlushWhileHeld(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	old := grant(t, c, request("a", "h1"))
	must(t, client.FlushAll(t.Context()).Err())
	_, err := c.Renew(t.Context(), old)
	wantLost(t, err, piton.ReasonExpired, 0)
	wantLost(t, c.RenewBatch(t.Context(), []piton.Grant{old})[0].Err, piton.ReasonExpired, 0)
	must(t, c.Release(t.Context(), old))
	if n := client.DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("requests for a lost lease created %d keys", n)
	}
	r := request("a", "h2")
	r.Floor = old.Token + 5_000_000 // what a sealed storage has seen
	next := grant(t, c, r)
	if next.Token != r.Floor+1 {
		t.Errorf("token %d; want %d", next.Token, r.Floor+1)
	}
	_, err = c.Renew(t.Context(), old)
	wantLost(t, err, piton.ReasonTaken, next.Token)
	wantLost(t, c.Release(t.Context(), old), piton.ReasonTaken, next.Token)
}

func TestEveryKeyExpires(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	check := func(step string, want int) {
		t.Helper()
		keys := client.Keys(t.Context(), "*").Val()
		if len(keys) != want {
			t.Errorf("after %s: keys %q; want %d", step, keys, want)
		}
		for _, key := range keys {
			// A raised token is slightly ahead of the clock, which extends its counter's TTL.
			if left := client.PTTL(t.Context(), key).Val(); left <= 0 || left > redislock.Idle+time.Second {
				t.Errorf("after %s: %s expires in %v", step, key, left)
			}
		}
	}
	g := grant(t, c, request("a", "h"))
	check("acquire", 2)
	r := request("a", "h")
	r.Floor = g.Token + 1
	g = grant(t, c, r)
	check("a raised token", 2)
	g, err := c.Renew(t.Context(), g)
	must(t, err)
	check("renew", 2)
	must(t, c.Release(t.Context(), g))
	check("release", 1)
	must(t, client.PExpire(t.Context(), "piton:{a}:token", time.Minute).Err())
	g = grant(t, c, request("a", "h2"))
	if left := client.PTTL(t.Context(), "piton:{a}:token").Val(); left <= time.Minute {
		t.Errorf("the counter expires in %v; want the TTL reset by the grant", left)
	}
	_, err = c.Break(t.Context(), "a", g.Token)
	must(t, err)
	check("break", 1)
}

// A grant must never promise more time than the server keeps it.
func TestTTLIsRoundedDown(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	r := request("a", "h")
	r.TTL = 10*time.Second + 999*time.Microsecond
	g := grant(t, c, r)
	if g.TTL != 10*time.Second {
		t.Errorf("granted %v; want 10s", g.TTL)
	}
	g.TTL = 20*time.Second + 999*time.Microsecond
	sent := time.Now()
	renewed, err := c.Renew(t.Context(), g)
	if err != nil || renewed.TTL != 20*time.Second {
		t.Errorf("renewed for %v, %v; want 20s", renewed.TTL, err)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:lock").Val(); left > 20*time.Second || left < 19*time.Second-time.Since(sent) {
		t.Errorf("the server keeps it for %v", left)
	}
}

func TestLongUnresponsiveSubscriptionReconnects(t *testing.T) {
	t.Parallel()
	eachLibrary(t, func(t *testing.T, lib library) {
		t.Parallel()
		server := servertest.StartRedis(t)
		c, proxy := lib.proxied(t, server.Addr(), -1)
		grant(t, c, request("a", "h"))
		retries, _ := enqueue(t, c, "a", "next")
		again := make(chan struct{}, 1000)
		proxy.OnData(func(dir faultproxy.Direction, data []byte) {
			if dir == faultproxy.ToServer && bytes.Contains(bytes.ToLower(data), []byte("hello")) {
				again <- struct{}{} // a new connection
			}
		})
		proxy.Set(faultproxy.ToClient, faultproxy.Drop)
		select {
		case <-again:
		case <-time.After(timeout):
			t.Fatal("no new connection")
		}
		proxy.Heal()
		select {
		case after := <-retries:
			if after != 0 {
				t.Errorf("asked to retry after %v; want at once", after)
			}
		case <-time.After(timeout):
			t.Error("no notification")
		}
	})
}

func TestCloseEndsAPendingSubscription(t *testing.T) {
	eachLibrary(t, testCloseEndsAPendingSubscription)
}

func testCloseEndsAPendingSubscription(t *testing.T, lib library) {
	server := servertest.StartRedis(t)
	c, proxy := lib.proxied(t, server.Addr(), -1)
	server.Pause(t)
	result := make(chan error, 1)
	started := make(chan struct{}, 100)
	proxy.OnData(func(faultproxy.Direction, []byte) { started <- struct{}{} })
	go func() {
		_, _, err := c.Turns(context.Background(), "a", "h")
		result <- err
	}()
	<-started
	closed := make(chan error, 1)
	go func() { closed <- c.Close() }()
	select {
	case err := <-result:
		if !errors.Is(err, piton.ErrClosed) {
			t.Errorf("got %v; want %v", err, piton.ErrClosed)
		}
	case <-time.After(timeout):
		t.Error("Turns still waits")
	}
	server.Resume(t)
	must(t, <-closed)
}

// A user who may not run PEXPIRE leaves a lock without a TTL. The next contender sets one.
func TestLockWithoutTTLGetsOne(t *testing.T) { eachLibrary(t, testLockWithoutTTLGetsOne) }

func testLockWithoutTTLGetsOne(t *testing.T, lib library) {
	c, client, server := lib.fresh(t)
	server.Command(t, "ACL", "SETUSER", "noexpire", "on", ">x", "~piton:*", "&piton:*", "+@all", "-pexpire")
	noExpire := lib(t, &redis.Options{Addr: server.Addr(), Username: "noexpire", Password: "x"})
	if _, err := noExpire.Acquire(t.Context(), request("a", "h")); err == nil || !strings.Contains(err.Error(), "ACL rule in docs/backends/redis.md") {
		t.Errorf("without PEXPIRE: %v; want a pointer to the ACL rule", err)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:lock").Val(); left != -1 {
		t.Fatalf("%v left; want a lock without a TTL", left)
	}
	if h, held, err := c.Get(t.Context(), "a"); err != nil || !held || h.Remaining != 0 {
		t.Errorf("it is shown as %+v, %v, %v; want it held, for a time that is unknown", h, held, err)
	}
	r := request("a", "next")
	var held *piton.HeldError
	if _, err := c.Acquire(t.Context(), r); !errors.As(err, &held) || held.Remaining != r.TTL {
		t.Errorf("the next: %v; want it held for the next one's own TTL", err)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:lock").Val(); left <= 0 || left > r.TTL {
		t.Errorf("%v left; want a TTL", left)
	}
}
