//go:build unix

package sqlitelock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqllock"
)

var ctx = context.Background()

func TestHeldErrorDescribesHolder(t *testing.T) {
	c, clock := openFake(t)
	g := mustAcquire(t, c, "a", "h1")
	clock.advance(4 * time.Second)
	_, err := c.Acquire(ctx, request("a", "h2"))
	held := wantHeld(t, err)
	want := piton.HeldError{Lock: "a", Owner: "owner of h1", Token: g.Token, Remaining: 6 * time.Second}
	if *held != want {
		t.Fatalf("got %+v, want %+v", *held, want)
	}
	clock.advance(6*time.Second - 1)
	_, err = c.Acquire(ctx, request("a", "h2"))
	wantHeld(t, err)
	clock.advance(1)
	if next := mustAcquire(t, c, "a", "h2"); next.Token <= g.Token {
		t.Fatalf("token %d after %d", next.Token, g.Token)
	}
}

func TestAcquireIsIdempotentPerHolder(t *testing.T) {
	c, clock := openFake(t)
	g := mustAcquire(t, c, "a", "h1")
	clock.advance(9 * time.Second)
	if again := mustAcquire(t, c, "a", "h1"); again != g {
		t.Fatalf("got %+v, want %+v", again, g)
	}
	clock.advance(9 * time.Second)
	if _, err := c.Renew(ctx, g); err != nil {
		t.Fatalf("the TTL was not restarted: %v", err)
	}
	clock.advance(10 * time.Second)
	if again := mustAcquire(t, c, "a", "h1"); again.Token <= g.Token {
		t.Fatalf("an expired grant came back with token %d", again.Token)
	}
}

func TestTokensEndAtMaxToken(t *testing.T) {
	c, _ := openFake(t)
	r := request("a", "h1")
	r.Floor = piton.MaxToken
	if _, err := c.Acquire(ctx, r); err == nil {
		t.Fatal("a floor of MaxToken was accepted")
	}
	r.Floor = piton.MaxToken - 1
	g, err := c.Acquire(ctx, r)
	if err != nil || g.Token != piton.MaxToken {
		t.Fatal(g, err)
	}
	if err := c.Release(ctx, g); err != nil {
		t.Fatal(err)
	}
	_, err = c.Acquire(ctx, request("a", "h2"))
	if err == nil || !strings.Contains(err.Error(), "no token above") || errors.Is(err, piton.ErrHeld) {
		t.Fatal(err)
	}
	if g := mustAcquire(t, c, "b", "h"); g.Token > 100 {
		t.Fatalf("another lock got token %d", g.Token)
	}
}

func TestRenewalRestartsTTLExactly(t *testing.T) {
	c, clock := openFake(t)
	a, b := mustAcquire(t, c, "a", "h"), mustAcquire(t, c, "b", "h")
	clock.advance(9 * time.Second)
	if renewed, err := c.Renew(ctx, a); err != nil || renewed != a || a.TTL != 10*time.Second {
		t.Fatal(renewed, err)
	}
	if r := c.RenewBatch(ctx, []piton.Grant{b})[0]; r.Err != nil || r.Grant != b {
		t.Fatal(r)
	}
	clock.advance(3 * time.Second)
	list, err := c.List(ctx, "", 0)
	if err != nil || len(list) != 2 || list[0].Remaining != 7*time.Second || list[1].Remaining != 7*time.Second {
		t.Fatal(list, err)
	}
	clock.advance(7 * time.Second)
	_, err = c.Renew(ctx, a)
	wantLost(t, err, piton.ReasonExpired, 0)
	if err := c.Release(ctx, a); err != nil {
		t.Fatalf("release of an expired grant: %v", err)
	}
	if len(c.RenewBatch(ctx, nil)) != 0 {
		t.Fatal("results without grants")
	}
}

func TestOddNamesAreDistinctLocks(t *testing.T) {
	c, _ := openFake(t)
	names := []string{
		"a", "A", "a ", " a", "a\t", "a\n", "a/", "a/b", "a'b", `a"b`, "a;--", "a%", "a_", "{a}", "\u00e9", "e\u0301",
		"\U0001F9D7", "1", "01", "1.0", "NULL", "piton_floor", strings.Repeat("x", 512), strings.Repeat("x", 511), strings.Repeat("\U0001F9D7", 128),
	}
	for i, name := range names {
		mustAcquire(t, c, name, fmt.Sprint("h", i))
	}
	for i, name := range names {
		held, ok, err := c.Get(ctx, name)
		if err != nil || !ok || held.Lock != name || held.Owner != fmt.Sprint("owner of h", i) {
			t.Errorf("%q: %+v, %v, %v", name, held, ok, err)
		}
	}
	for _, name := range []string{"", "a\x00b", "\xff", strings.Repeat("x", 513)} {
		if _, err := c.Acquire(ctx, request(name, "h")); err == nil || errors.Is(err, piton.ErrHeld) {
			t.Errorf("%q was accepted or held: %v", name, err)
		}
	}
}

func TestInvalidRequest(t *testing.T) {
	c, _ := openFake(t)
	for _, test := range []struct {
		change func(*piton.Request)
		want   string
	}{
		{func(r *piton.Request) { r.Holder = "" }, "holder is empty"},
		{func(r *piton.Request) { r.TTL = 0 }, "TTL is 0s"},
		{func(r *piton.Request) { r.TTL = -time.Second }, "TTL is -1s"},
		{func(r *piton.Request) { r.TTL = 1<<63 - 1 }, "at most"},
		{func(r *piton.Request) { r.Floor = -1 }, "floor is -1"},
	} {
		r := request("a", "h")
		test.change(&r)
		if _, err := c.Acquire(ctx, r); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

func TestRebootExpiresAllLeases(t *testing.T) {
	path, clock := newPath(t), new(fakeClock)
	clock.advance(time.Hour)
	before := openWith(t, path, clock.boot("boot-1"))
	a, b := mustAcquire(t, before, "a", "h1"), mustAcquire(t, before, "b", "h1")
	// The boot ID can change under an open file when a virtual machine is cloned.
	after := new(fakeClock)
	after.advance(time.Second)
	same := openWith(t, path, clock.boot("boot-1"))
	same.locks = sqllock.NewEmbedded(same.conn, after.boot("boot-2"))
	if g := mustAcquire(t, same, "a", "h2"); g.Token <= a.Token {
		t.Fatal(g, a)
	}
	_, err := same.Renew(ctx, b)
	wantLost(t, err, piton.ReasonExpired, 0)
	// Opening after the restart.
	fresh := openWith(t, path, after.boot("boot-3"))
	if list, err := fresh.List(ctx, "", 0); err != nil || len(list) != 0 {
		t.Fatal(list, err)
	}
	if g := mustAcquire(t, fresh, "b", "h1"); g.Token <= b.Token {
		t.Fatal(g, b)
	}
	if n := queryInt(t, otherConn(t, path), "SELECT count(*) FROM piton_locks WHERE boot_id <> 'boot-3'"); n != 0 {
		t.Fatalf("%d rows of earlier boots", n)
	}
}

// Outside Linux the wall clock expires leases, and it can move backwards.
func TestClockSetBackDoesNotReviveReleasedLeases(t *testing.T) {
	for _, age := range []time.Duration{time.Second, time.Minute} { // before and after expiry
		c, clock := openFake(t)
		g := mustAcquire(t, c, "a", "h1")
		clock.advance(age)
		if err := c.Release(ctx, g); err != nil {
			t.Fatal(err)
		}
		clock.advance(-30 * time.Minute)
		_, err := c.Renew(ctx, g)
		wantLost(t, err, piton.ReasonExpired, 0)
		if next := mustAcquire(t, c, "a", "h2"); next.Token <= g.Token {
			t.Errorf("token %d after %d", next.Token, g.Token)
		}
	}
}

func TestCloseIsFinalAndRepeatable(t *testing.T) {
	c, _ := openFake(t)
	for range 2 {
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Acquire(ctx, request("a", "h")); !errors.Is(err, piton.ErrClosed) {
		t.Fatal(err)
	}
	if err := c.Release(ctx, piton.Grant{}); !errors.Is(err, piton.ErrClosed) {
		t.Fatal(err)
	}
}

func TestCanceledContext(t *testing.T) {
	c, _ := openFake(t)
	dead, cancel := context.WithCancel(ctx)
	cancel()
	_, err := c.Acquire(dead, request("a", "h"))
	if !errors.Is(err, context.Canceled) || errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrHeld) {
		t.Fatal(err)
	}
	if held, ok, err := c.Get(ctx, "a"); ok || err != nil {
		t.Fatal(held, err)
	}
}
