package raftkvtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
)

func wantToken(t *testing.T, g piton.Grant, lowest, highest piton.Token) {
	t.Helper()
	if g.Token < lowest || g.Token > highest {
		t.Errorf("lock %q has token %d, want %d to %d", g.Lock, g.Token, lowest, highest)
	}
}

func testTokenIsRevisionPlusOffset(t *testing.T, e env) {
	first := Acquire(t, e, "a", "h")
	revision := piton.Token(e.Revision(t, "a"))
	wantToken(t, first, revision, revision)

	// An ordinary floor raises the new tokens of all locks.
	raised := AcquireAbove(t, e, "b", "h", 5000)
	wantToken(t, raised, 5001, 5001+e.TokenSlack)
	wantToken(t, Acquire(t, e, "c", "h"), raised.Token+1, 5010+e.TokenSlack)
	WantRenewed(t, e, first)
	Release(t, e, first)

	// A huge floor affects only its own lock, and a refused request affects none.
	huge := AcquireAbove(t, e, "huge", "h", 1<<44)
	wantToken(t, huge, 1<<44+1, 1<<44+1+e.TokenSlack)
	Release(t, e, huge)
	wantToken(t, Acquire(t, e, "huge", "h2"), huge.Token+1, piton.MaxToken)
	refused := Request("b", "h2")
	refused.Floor = 9000
	_, err := e.Acquire(t.Context(), refused)
	WantHeld(t, err)
	wantToken(t, Acquire(t, e, "d", "h"), raised.Token+1, 5100)

	if n, err := e.PermanentKeys(t.Context(), ""); n != 2 || err != nil {
		t.Errorf("got %d permanent keys, %v, want the two offsets", n, err)
	}
}

func testRaisedTokenKeepsItsLease(t *testing.T, e env) {
	first := Acquire(t, e, "a", "h")
	if again := Acquire(t, e, "a", "h"); again != first {
		t.Errorf("repeated Acquire = %v, want %v", again, first)
	}
	floor := first.Token + 1000
	raised := AcquireAbove(t, e, "a", "h", floor)
	wantToken(t, raised, floor+1, floor+1+e.TokenSlack)
	if again := AcquireAbove(t, e, "a", "h", floor); again != raised {
		t.Errorf("repeated Acquire = %v, want %v", again, raised)
	}
	WantLost(t, e.Release(t.Context(), first), piton.ReasonReplaced, raised.Token)
	WantLeases(t, e, 1)
	Release(t, e, raised)
	WantLeases(t, e, 0)
}

func testTokensGrowWhileFloorsRace(t *testing.T, e env) {
	const clients, rounds = 8, 60
	var mu sync.Mutex
	last := map[string]piton.Token{}
	randomRequest := func(holder string) piton.Request {
		mu.Lock()
		defer mu.Unlock()
		r := Request([]string{"a", "b", "huge"}[rand.IntN(3)], holder)
		base := max(last["a"], last["b"])
		if r.Lock == "huge" {
			base = max(last["huge"], 1<<44)
		}
		if rand.IntN(2) == 0 {
			r.Floor = base + rand.N([]piton.Token{50, 5000}[rand.IntN(2)])
		}
		return r
	}
	var wg sync.WaitGroup
	for n := range clients {
		c := e.Connect(t, e.server.Addr())
		wg.Go(func() {
			for round := range rounds {
				r := randomRequest(fmt.Sprint("h", n, ".", round))
				g, err := c.Acquire(t.Context(), r)
				if err == nil {
					mu.Lock()
					wantToken(t, g, max(last[r.Lock], r.Floor)+1, piton.MaxToken)
					last[r.Lock] = g.Token
					mu.Unlock()
					err = c.Release(t.Context(), g)
				}
				if err != nil && !errors.Is(err, piton.ErrHeld) {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if n, err := e.PermanentKeys(t.Context(), ""); n > 2 || err != nil {
		t.Errorf("got %d permanent keys, %v, want at most the two offsets", n, err)
	}
	if !e.DerivedLeaseID {
		WantLeases(t, e, 0)
	}
}

func testTokensEndAtMaxToken(t *testing.T, e env) {
	last := piton.MaxToken - 1 - e.TokenSlack
	g := AcquireAbove(t, e, "a", "h", last)
	if again := Acquire(t, e, "a", "h"); again != g {
		t.Errorf("repeated Acquire = %v, want %v", again, g)
	}
	var err error
	for err == nil && !t.Failed() {
		wantToken(t, g, last+1, piton.MaxToken)
		last = g.Token
		Release(t, e, g)
		g, err = e.Acquire(t.Context(), Request("a", "h2"))
	}
	WantFailure(t, err, "no token")
	wantFree(t, e, "a")
	Acquire(t, e, "b", "h")
	WantLeases(t, e, 1)
}

func testNoLeaseLeaks(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	_, err := e.Acquire(t.Context(), Request("a", "h2"))
	WantHeld(t, err)
	for text, r := range map[string]piton.Request{
		"no token": {Lock: "b", Holder: "h", TTL: time.Minute, Floor: piton.MaxToken},
		"holder":   {Lock: "b", TTL: time.Minute},
		"TTL":      {Lock: "b", Holder: "h"},
	} {
		_, err := e.Acquire(t.Context(), r)
		WantFailure(t, err, text)
	}
	WantLeases(t, e, 1)
	g.Token = 0
	Release(t, e, g)
	Release(t, e, g)
	WantLeases(t, e, 0)

	g = Acquire(t, e, "a", "h")
	Break(t, e, "a", g.Token)
	WantLeases(t, e, 1) // only the holder revokes its lease
	Release(t, e, g)
	_, err = e.Renew(t.Context(), g)
	WantLost(t, err, piton.ReasonExpired, 0)
	WantLeases(t, e, 0)
	if n, err := e.PermanentKeys(t.Context(), ""); n != 0 || err != nil {
		t.Errorf("got %d permanent keys, %v, want none", n, err)
	}
}

func testLostRaceLeaksNoLease(t *testing.T, e env) {
	loser := Request("a", "loser")
	loser.TTL = 10 * time.Second
	_, err := e.Acquire(BeforeWrite(t, func() { Acquire(t, e, "a", "winner") }), loser)
	WantHeld(t, err)
	if e.DerivedLeaseID {
		<-time.After(loser.TTL)
		servertest.Eventually(t, Timeout, func() bool { return e.Leases(t) == 1 }, "lease expiry")
	}
	WantLeases(t, e, 1)
}

func testForeignKeysAreReported(t *testing.T, e env) {
	for lock, value := range map[string]string{"not-json": "x", "no-holder": "{}"} {
		e.PutLock(t, lock, value)
		leases := e.Leases(t)
		_, acquireErr := e.Acquire(t.Context(), Request(lock, "h"))
		_, _, getErr := e.Get(t.Context(), lock)
		_, listErr := e.List(t.Context(), lock, 0)
		for _, err := range []error{acquireErr, getErr, listErr} {
			WantFailure(t, err, `key "piton/lock/`+lock)
			WantFailure(t, err, "was not written by piton")
		}
		WantLeases(t, e, leases)
	}
}
