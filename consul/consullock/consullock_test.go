package consullock_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/consul/consullock"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
)

func TestNewRejectsNilClient(t *testing.T) {
	_, err := consullock.New(nil)
	WantFailure(t, err, "nil client")
}

func TestSessionSettings(t *testing.T) {
	c := startParallel(t, "-hcl", `session_ttl_min = "10s"`)
	r := Request("a", "h")
	for _, r.TTL = range []time.Duration{5 * time.Second, 25 * time.Hour} {
		_, err := c.Acquire(t.Context(), r)
		WantFailure(t, err, "session_ttl_min (10 s by default)")
	}
	WantLeases(t, c, 0)

	r.TTL = 30500 * time.Millisecond
	g, err := c.Acquire(t.Context(), r)
	Must(t, err)
	WantLeases(t, c, 1)
	session, _, err := c.consul.Session().Info(g.Ref, nil)
	Must(t, err)
	if session.TTL != "30.5s" || session.LockDelay != 0 || g.TTL != r.TTL {
		t.Errorf("grant %+v has session %+v, want the exact TTL and no lock delay", g, session)
	}

	// Destroying the session frees the lock at once.
	hints := Enqueue(t, c, "a", "next")
	_, err = c.consul.Session().Destroy(g.Ref, nil)
	Must(t, err)
	WantHint(t, hints, 0)
	next := Claim(t, c, "a", "next")
	_, err = c.Renew(t.Context(), g)
	WantLost(t, err, piton.ReasonTaken, next.Token)
}

func TestLeaseSurvivesAgentDeregistration(t *testing.T) {
	c := startParallel(t)
	g := Acquire(t, c, "a", "h")
	node, err := c.consul.Agent().NodeName()
	Must(t, err)
	_, err = c.consul.Catalog().Deregister(&api.CatalogDeregistration{Node: node}, nil)
	Must(t, err)
	WantRenewed(t, c, g)
	Release(t, c, g)
}

// locktest prefixes its names, so it cannot cover those that are a whole path segment.
func TestPathLikeNames(t *testing.T) {
	c := startParallel(t)
	var want []piton.Held
	for _, name := range []string{"..", "/", "~41", strings.Repeat("~", piton.MaxLockBytes)} {
		g := Acquire(t, c, name, "h")
		WantRenewed(t, c, g)
		want = append(want, piton.Held{Lock: name, Token: g.Token, Owner: "owner of h", Remaining: g.TTL})
	}
	if got, err := c.List(t.Context(), "", 0); err != nil || !slices.Equal(got, want) {
		t.Errorf("List = %+v, %v, want %+v", got, err, want)
	}
}

func TestWaiterSkippedDuringClaimRejoins(t *testing.T) {
	c := startParallel(t)
	g := Acquire(t, c, "a", "h")
	Enqueue(t, c, "a", "first")
	Enqueue(t, c, "a", "second")
	Release(t, c, g)
	_, err := c.Queue(BeforeWrite(t, func() {
		_, err := c.consul.KV().Delete("piton/lock/a/wait-first", nil)
		Must(t, err)
	}), Request("a", "first"))
	if held := WantHeld(t, err); held.Owner != "owner of second" {
		t.Errorf("got %v, want the lock reserved for the second waiter", held)
	}
	WantQueue(t, c, "a", "second", "first")
	Release(t, c, Claim(t, c, "a", "second"))
	Abandon(t, c, "a", "first")
	WantLeases(t, c, 0)
}
