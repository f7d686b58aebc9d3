package etcdlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/etcd/etcdlock"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
	"go.etcd.io/etcd/client/v3/namespace"
)

func TestNewRejectsNilClient(t *testing.T) {
	_, err := etcdlock.New(nil)
	WantFailure(t, err, "nil client")
}

// etcd rounds TTLs up to whole seconds and to 1.5 election timeouts.
func TestGrantCarriesServerTTL(t *testing.T) {
	quick, _ := startParallel(t)
	slow := open(t, servertest.StartEtcd(t, "--heartbeat-interval", "100", "--election-timeout", "2000").Addr())
	for _, test := range []struct {
		c               client
		requested, want time.Duration
	}{
		{quick, time.Second, time.Second},
		{quick, time.Millisecond, time.Second},
		{quick, 20*time.Second + 1, 21 * time.Second},
		{slow, time.Second, 3 * time.Second},
		{slow, time.Minute, time.Minute},
	} {
		r := Request(test.requested.String(), "h")
		r.TTL = test.requested
		start := time.Now()
		g, acquireErr := test.c.Acquire(t.Context(), r)
		renewed, renewErr := test.c.Renew(t.Context(), g)
		err := errors.Join(acquireErr, renewErr)
		if err != nil && time.Since(start) >= test.want {
			continue // the lease expired during a stall
		}
		if g.TTL != test.want || renewed != g || err != nil {
			t.Errorf("TTL %v: granted %v, renewed %v, %v, want %v", r.TTL, g.TTL, renewed.TTL, err, test.want)
		}
	}
}

func TestEachGrantHasItsOwnTTL(t *testing.T) {
	c, _ := startParallel(t)
	a, b := Acquire(t, c, "a", "h"), Acquire(t, c, "b", "h")
	remaining := func() time.Duration { // rounded up to seconds
		_, err := c.Acquire(t.Context(), Request("a", "contender"))
		return WantHeld(t, err).Remaining
	}
	for method, renew := range map[string]func() (piton.Grant, error){
		"Acquire": func() (piton.Grant, error) { return c.Acquire(t.Context(), Request("a", "h")) },
		"Renew":   func() (piton.Grant, error) { return c.Renew(t.Context(), a) },
		"RenewBatch": func() (piton.Grant, error) {
			result := c.RenewBatch(t.Context(), []piton.Grant{a})[0]
			return result.Grant, result.Err
		},
	} {
		<-time.After(time.Second)
		WantRenewed(t, c, b)
		wrong := a
		wrong.Token++
		_, err := c.Renew(t.Context(), wrong)
		WantLost(t, err, piton.ReasonReplaced, a.Token)
		if remaining() >= a.TTL {
			t.Error("a refused renewal or another grant's renewal restarted the TTL")
		}

		sent := time.Now()
		if g, err := renew(); g != a || err != nil {
			t.Errorf("%s = %v, %v, want %v", method, g, err, a)
		}
		if got := remaining(); got < a.TTL-time.Since(sent) || got > a.TTL {
			t.Errorf("%v remaining after %s, want %v", got, method, a.TTL)
		}
	}
	Release(t, c, b)
	WantRenewed(t, c, a)
}

func TestReleaseNeedsRef(t *testing.T) {
	g := piton.Grant{Fence: piton.Fence{Lock: "a", Token: 1, Holder: "h"}}
	WantFailure(t, open(t, "127.0.0.1:1").Release(t.Context(), g), "Ref")
}

func TestBatchSpansTransactions(t *testing.T) {
	const size, released, taken = 250, 7, 149
	c, server := startParallel(t)
	var grants []piton.Grant
	for n := range size {
		grants = append(grants, Acquire(t, c, fmt.Sprint("lock ", n), "h"))
	}
	Release(t, c, grants[released])
	Release(t, c, grants[taken])
	successor := Acquire(t, c, grants[taken].Lock, "h2")
	grants = append(grants, piton.Grant{Fence: piton.Fence{Token: 1, Holder: "h"}}) // no name
	for i, r := range c.RenewBatch(t.Context(), grants) {
		switch {
		case i == released || i == size:
			WantLost(t, r.Err, piton.ReasonExpired, 0)
		case i == taken:
			WantLost(t, r.Err, piton.ReasonTaken, successor.Token)
		case r.Err != nil || r.Grant != grants[i]:
			t.Fatalf("renewal %d = %v, %v, want %v", i, r.Grant, r.Err, grants[i])
		}
	}

	server.Pause(t)
	defer server.Resume(t)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	for i, r := range c.RenewBatch(ctx, grants[:3]) {
		if !errors.Is(r.Err, context.DeadlineExceeded) || errors.Is(r.Err, piton.ErrLost) {
			t.Errorf("renewal %d on a frozen server: got %v, want a timeout", i, r.Err)
		}
	}
}

func TestNamespacedClient(t *testing.T) {
	c, server := startParallel(t)
	team := open(t, server.Addr())
	team.etcd.KV = namespace.NewKV(team.etcd.KV, "team/")
	team.etcd.Watcher = namespace.NewWatcher(team.etcd.Watcher, "team/")
	outer, inner := Acquire(t, c, "a", "h0"), AcquireAbove(t, team, "a", "h", 1000)
	if held, _, err := team.Get(t.Context(), "a"); err != nil || held.Token != inner.Token {
		t.Errorf("Get = %+v, %v, want token %d", held, err, inner.Token)
	}
	hints := Enqueue(t, team, "a", "next")
	WantRenewed(t, team, inner)
	Release(t, team, inner)
	WantHint(t, hints, 0)
	Release(t, team, Claim(t, team, "a", "next"))
	WantRenewed(t, c, outer)
	if c.get(t, "team/piton/offset").Count != 1 {
		t.Error("the offset is not in the namespace")
	}
}

// A queue forms between a newcomer's read and its write.
func TestNewcomerCannotJumpNewQueue(t *testing.T) {
	c, _ := startParallel(t)
	_, err := c.Acquire(BeforeWrite(t, func() {
		g := Acquire(t, c, "a", "h")
		Enqueue(t, c, "a", "next")
		Release(t, c, g)
	}), Request("a", "newcomer"))
	if held := WantHeld(t, err); held.Owner != "owner of next" {
		t.Errorf("got %v, want the lock reserved for the waiter", held)
	}
	WantLeases(t, c, 2) // the newcomer's is left to expire
}

func TestCheckWarnsOfVersionsThatRevokeLiveLeases(t *testing.T) {
	c, _ := startParallel(t)
	for version, want := range map[string]bool{
		"3.3.27": true, "3.4.23": true, "3.4.30": true, "3.4.31": false, "3.5.12": true,
		"3.5.13": false, "3.6.0": false, "3.7.0-alpha.0": false, "4.0.0": false, "?": false,
	} {
		if got := etcdlock.RevokesLiveLeases(version); got != want {
			t.Errorf("%s: got %v, want %v", version, got, want)
		}
	}
	version := c.status(t).Version
	warnings, err := c.Check(t.Context())
	Must(t, err)
	warned := len(warnings) == 1 && strings.Contains(warnings[0], "etcd "+version+" may end")
	if warned != etcdlock.RevokesLiveLeases(version) {
		t.Errorf("etcd %s: got warnings %q", version, warnings)
	}
}
