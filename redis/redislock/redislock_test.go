package redislock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

func TestAcquireIsIdempotentPerHolder(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	first := grant(t, c, request("a", "h1"))
	must(t, client.PExpire(t.Context(), "piton:{a}:lock", 30*time.Second).Err())
	if again := grant(t, c, request("a", "h1")); again != first {
		t.Errorf("the second time %v; want %v", again, first)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:lock").Val(); left < 50*time.Second {
		t.Errorf("%v left; want the TTL reset", left)
	}
	_, err := c.Acquire(t.Context(), request("a", "h2"))
	var held *piton.HeldError
	if !errors.As(err, &held) || held.Token != first.Token || held.Owner != "owner of h1" || held.Remaining <= 50*time.Second || held.Remaining > time.Minute {
		t.Errorf("another holder got %v", err)
	}
}

func TestMissingPasswordIsExplained(t *testing.T) {
	server := servertest.StartRedis(t)
	server.Command(t, "CONFIG", "SET", "requirepass", "s3cret")
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	t.Cleanup(func() { _ = client.Close() })
	c, err := redislock.New(client)
	must(t, err)
	g := piton.Grant{Fence: piton.Fence{Lock: "a", Token: 1, Holder: "h1"}, TTL: time.Minute}
	_, acquiring := c.Acquire(t.Context(), request("a", "h1"))
	_, renewing := c.Renew(t.Context(), g)
	for _, err := range []error{acquiring, renewing, c.Release(t.Context(), g)} {
		if err == nil || !strings.Contains(err.Error(), "the server requires a password; set ") {
			t.Errorf("got %v", err)
		}
	}
}

func TestTokensComeFromTheCounterAndTheClock(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	now := client.Time(t.Context()).Val().UnixMilli()
	first := grant(t, c, request("a", "h1"))
	if int64(first.Token) < now || int64(first.Token) > now+60_000 {
		t.Errorf("the first token is %d; want the server's time, %d ms", first.Token, now)
	}
	must(t, client.Set(t.Context(), "piton:{a}:token", int64(first.Token)+1_000_000, 0).Err(), c.Release(t.Context(), first))
	second := grant(t, c, request("a", "h2"))
	if second.Token != first.Token+1_000_001 {
		t.Errorf("token %d; want the counter's next, %d", second.Token, first.Token+1_000_001)
	}
	must(t, client.FlushAll(t.Context()).Err()) // now only the clock keeps tokens growing
	servertest.Eventually(t, timeout, func() bool { return client.Time(t.Context()).Val().UnixMilli() > int64(first.Token) }, "the next millisecond")
	if third := grant(t, c, request("a", "h3")); third.Token <= first.Token {
		t.Errorf("token %d after %d and FLUSHALL", third.Token, first.Token)
	}
	if kept := client.PTTL(t.Context(), "piton:{a}:token").Val(); kept <= 0 || kept > redislock.Idle {
		t.Errorf("the counter expires in %v; want at most %v", kept, redislock.Idle)
	}
}

func TestTokensStayExact(t *testing.T) {
	c, _, _ := goRedis.fresh(t)
	for _, floor := range []piton.Token{1 << 52, piton.MaxToken - 10, piton.MaxToken - 1} {
		r := request(fmt.Sprint(floor), "h")
		r.Floor = floor
		if g := grant(t, c, r); g.Token != floor+1 {
			t.Errorf("above %d: token %d", floor, g.Token)
		}
	}
	last := grant(t, c, request(fmt.Sprint(piton.MaxToken-1), "h"))
	must(t, c.Release(t.Context(), last))
	_, err := c.Acquire(t.Context(), request(last.Lock, "h2"))
	if err == nil || errors.Is(err, piton.ErrHeld) || !strings.Contains(err.Error(), "no token above") {
		t.Errorf("with all tokens used: %v", err)
	}
	if _, held, err := c.Get(t.Context(), last.Lock); held || err != nil {
		t.Errorf("the refused request left the lock held: %v, %v", held, err)
	}
	r := request("b", "h")
	r.Floor = piton.MaxToken
	if _, err := c.Acquire(t.Context(), r); err == nil {
		t.Error("a floor without room is accepted")
	}
}

func TestRenewOnlyOwn(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	old := grant(t, c, request("a", "h1"))
	must(t, c.Release(t.Context(), old))
	_, err := c.Renew(t.Context(), old)
	wantLost(t, err, piton.ReasonExpired, 0)
	if n := client.Exists(t.Context(), "piton:{a}:lock").Val(); n != 0 {
		t.Error("the renewal recreated the key")
	}
	next := grant(t, c, request("a", "h2"))
	must(t, client.PExpire(t.Context(), "piton:{a}:lock", 20*time.Second).Err())
	_, err = c.Renew(t.Context(), old)
	wantLost(t, err, piton.ReasonTaken, next.Token)
	wrong := next
	wrong.Token--
	_, err = c.Renew(t.Context(), wrong)
	wantLost(t, err, piton.ReasonReplaced, next.Token)
	if left := client.PTTL(t.Context(), "piton:{a}:lock").Val(); left > 20*time.Second {
		t.Errorf("a renewal that was refused moved the end to %v", left)
	}
	must(t, client.PExpire(t.Context(), "piton:{a}:token", time.Minute).Err())
	again, err := c.Renew(t.Context(), next)
	if err != nil || again != next {
		t.Errorf("own renewal: %v, %v", again, err)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:token").Val(); left <= time.Minute {
		t.Errorf("the counter of a lock that is held ends in %v", left)
	}
}

func TestScriptsAreReloaded(t *testing.T) { eachLibrary(t, testScriptsAreReloaded) }

func testScriptsAreReloaded(t *testing.T, lib library) {
	c, client, server := lib.fresh(t)
	forget := map[string]func(){
		"SCRIPT FLUSH": func() { must(t, client.ScriptFlush(t.Context()).Err()) },
		"restart": func() {
			server.Restart(t)
			for n := range 64 { // rueidis has several connections and reconnects each only when it is used
				servertest.Eventually(t, timeout, func() bool {
					_, _, err := c.Get(t.Context(), fmt.Sprint("nobody's ", n))
					return err == nil
				}, "a response after the restart")
			}
		},
	}
	for name, lose := range forget {
		var grants []piton.Grant
		for n := range 600 {
			r := request(fmt.Sprintf("%s %d", name, n), "h")
			r.TTL = time.Hour
			grants = append(grants, grant(t, c, r))
		}
		must(t, c.Release(t.Context(), grants[5]))
		lose()
		for i, r := range c.RenewBatch(t.Context(), grants) {
			if i == 5 {
				wantLost(t, r.Err, piton.ReasonExpired, 0)
			} else if r.Err != nil || r.Grant != grants[i] {
				t.Fatalf("%s: renewal %d: %v, %v", name, i, r.Grant, r.Err)
			}
		}
		lose()
		_, err := c.Renew(t.Context(), grants[0])
		must(t, err)
		lose()
		must(t, c.Release(t.Context(), grants[0]))
		lose()
		grant(t, c, request(grants[0].Lock, "h2"))
	}
}

func TestRenewBatchOnFrozenServer(t *testing.T) { eachLibrary(t, testRenewBatchOnFrozenServer) }

func testRenewBatchOnFrozenServer(t *testing.T, lib library) {
	c, _, server := lib.fresh(t)
	a, b := grant(t, c, request("a", "h")), grant(t, c, request("b", "h"))
	server.Pause(t)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	for i, r := range c.RenewBatch(ctx, []piton.Grant{a, b}) {
		if r.Err == nil || errors.Is(r.Err, piton.ErrLost) {
			t.Errorf("on a frozen server renewal %d: %v; want unknown", i, r.Err)
		}
	}
	server.Resume(t)
}

func TestInvalidRequestsAreRejected(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	for what, r := range map[string]piton.Request{
		"name": {Holder: "h", TTL: time.Second}, "holder": {Lock: "a", TTL: time.Second},
		"TTL": {Lock: "a", Holder: "h", TTL: time.Microsecond}, "negative TTL": {Lock: "a", Holder: "h", TTL: -time.Second},
	} {
		if _, err := c.Acquire(t.Context(), r); err == nil || errors.Is(err, piton.ErrHeld) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if n := client.DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys were written", n)
	}
	if _, err := redislock.New(nil); err == nil {
		t.Error("a nil client is accepted")
	}
	must(t, client.Set(t.Context(), "piton:{string}:lock", "x", 0).Err())
	if _, err := c.Acquire(t.Context(), request("string", "h")); err == nil || errors.Is(err, piton.ErrHeld) {
		t.Errorf("a key of another type: %v", err)
	}
}

func TestCheckWarnsOfEviction(t *testing.T) { eachLibrary(t, testCheckWarnsOfEviction) }

func testCheckWarnsOfEviction(t *testing.T, lib library) {
	c, client, _ := lib.fresh(t)
	for policy, warned := range map[string]bool{"noeviction": false, "allkeys-lru": true, "volatile-ttl": true} {
		must(t, client.ConfigSet(t.Context(), "maxmemory-policy", policy).Err())
		warnings, err := c.Check(t.Context())
		if err != nil || (len(warnings) > 0) != warned {
			t.Errorf("%s: %q, %v", policy, warnings, err)
		}
		if warned && !strings.Contains(warnings[0], policy) {
			t.Errorf("%q does not name %s", warnings[0], policy)
		}
	}
}

// A full server rejects new locks but still renews, releases and notifies the next waiter.
func TestServerOutOfMemory(t *testing.T) { eachLibrary(t, testServerOutOfMemory) }

func testServerOutOfMemory(t *testing.T, lib library) {
	c, client, _ := lib.fresh(t)
	g := grant(t, c, request("a", "h"))
	alone := grant(t, c, request("b", "h"))
	first, _ := enqueue(t, c, "a", "first")
	must(t, client.PExpire(t.Context(), "piton:{a}:token", time.Minute).Err())
	must(t, client.ConfigSet(t.Context(), "maxmemory", "1").Err())
	if _, err := c.Acquire(t.Context(), request("c", "h")); err == nil || errors.Is(err, piton.ErrHeld) {
		t.Errorf("a new lock: %v; want an error", err)
	}
	_, err := c.Renew(t.Context(), g)
	must(t, err)
	if left := client.PTTL(t.Context(), "piton:{a}:token").Val(); left < redislock.Idle/2 {
		t.Errorf("the counter ends in %v", left)
	}
	must(t, c.Release(t.Context(), alone), c.Release(t.Context(), g))
	wantRetryAfter(t, first, 0)
	must(t, client.ConfigSet(t.Context(), "maxmemory", "0").Err())
	next, err := c.Queue(t.Context(), request("a", "first"))
	must(t, err, c.Release(t.Context(), next))
}

// HeartbeatAge is derived from the stored TTL, and is zero without one.
func TestHeartbeatAge(t *testing.T) {
	eachLibrary(t, func(t *testing.T, lib library) {
		c, admin, _ := lib.fresh(t)
		grant(t, c, request("a", "h"))
		must(t, admin.PExpire(t.Context(), "piton:{a}:lock", 20*time.Second).Err()) // as if 40 s had passed
		held, ok, err := c.Get(t.Context(), "a")
		if age := held.HeartbeatAge; err != nil || !ok || age < 40*time.Second || age+held.Remaining != time.Minute {
			t.Errorf("%+v, %v, %v; want the last heartbeat 40s ago", held, ok, err)
		}
		must(t, admin.HDel(t.Context(), "piton:{a}:lock", "ttl").Err())
		if held, ok, err := c.Get(t.Context(), "a"); err != nil || !ok || held.HeartbeatAge != 0 || held.Owner != "owner of h" {
			t.Errorf("without its TTL: %+v, %v, %v", held, ok, err)
		}
	})
}
