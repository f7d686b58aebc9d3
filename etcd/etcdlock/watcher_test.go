package etcdlock_test

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/raftkv"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestReleaseNotifiesTwoWaiters(t *testing.T) {
	c, _ := startParallel(t)
	g := Acquire(t, c, "a", "h")
	first, second := Enqueue(t, c, "a", "1"), Enqueue(t, c, "a", "2")
	third, fourth := Enqueue(t, c, "a", "3"), Enqueue(t, c, "a", "4")
	Release(t, c, g)
	WantHint(t, first, 0)
	WantHint(t, second, raftkv.ClaimTimeout)
	WantNoHint(t, third, "the first release")
	drain(second)
	g = Claim(t, c, "a", "1")
	WantNoHint(t, second, "a grant")
	Release(t, c, g)
	awaitTurn(t, second)
	WantHint(t, third, raftkv.ClaimTimeout)
	WantNoHint(t, fourth, "the second release")
}

// drain discards a duplicate hint, which a watch that started late can cause.
func drain(hints <-chan time.Duration) {
	select {
	case <-hints:
	default:
	}
}

func awaitTurn(t *testing.T, hints <-chan time.Duration) {
	t.Helper()
	servertest.Eventually(t, Timeout, func() bool { return NextHint(t, hints) == 0 }, "the waiter's turn")
}

// The claim is one transaction, with the lease renewal sent in parallel.
func TestClaimTakesOneRoundTrip(t *testing.T) {
	c, _ := startParallel(t)
	g := Acquire(t, c, "a", "h")
	hints := Enqueue(t, c, "a", "next")
	Release(t, c, g)
	WantHint(t, hints, 0)
	var requests atomic.Int64
	ctx := WithInterceptor(t.Context(), func(ctx context.Context, _ string, send Send) error {
		requests.Add(1)
		return send(ctx)
	})
	if _, err := c.Queue(ctx, Request("a", "next")); err != nil || requests.Load() != 2 {
		t.Errorf("got %v after %d requests, want a grant after 2", err, requests.Load())
	}
}

func TestQueueContinuesBehindQueueJumper(t *testing.T) {
	c, _ := startParallel(t)
	g := Acquire(t, c, "a", "h")
	first, second := Enqueue(t, c, "a", "first"), Enqueue(t, c, "a", "second")
	Release(t, c, g)
	WantHint(t, first, 0)
	WantHint(t, second, raftkv.ClaimTimeout)

	c.PutLock(t, "a", QueueJumper)
	token := piton.Token(c.Revision(t, "a"))
	if held := WantWaiting(t, c, "a", "first"); held.Owner != "queue jumper" || held.Token != token {
		t.Errorf("got %v, want the queue jumper with token %d", held, token)
	}
	<-time.After(raftkv.ClaimTimeout)
	drain(second)
	freed := time.Now()
	Break(t, c, "a", token)
	WantHint(t, first, 0)
	WantHint(t, second, raftkv.ClaimTimeout)

	// The first waiter gets a new claim timeout.
	next, err := c.Queue(t.Context(), Request("a", "second"))
	if err != nil || time.Since(freed) < raftkv.ClaimTimeout {
		WantHeld(t, err)
		next = Claim(t, c, "a", "first")
	}
	if next.Token <= token {
		t.Errorf("token %d follows token %d", next.Token, token)
	}
}

func TestWatchSurvivesCompaction(t *testing.T) {
	c, server := startParallel(t)
	proxy := faultproxy.Start(t, server.Addr())
	g := Acquire(t, c, "a", "h")
	hints := Enqueue(t, open(t, proxy.Addr()), "a", "next")
	WantNoHint(t, hints, "joining") // gives the watch time to start
	proxy.Set(faultproxy.ToClient, faultproxy.Drop)
	Release(t, c, g)
	for range 2 {
		Release(t, c, Acquire(t, c, "b", "h"))
	}
	_, err := c.etcd.Compact(t.Context(), c.get(t, "piton/lock/a").Header.Revision)
	Must(t, err)
	proxy.ResetAll()
	proxy.Heal()
	WantHint(t, hints, 0)
}

func TestReleaseBeforeWatchStartsIsNoticed(t *testing.T) {
	c, _ := startParallel(t)
	released := make(chan struct{})
	delayed := WithInterceptor(t.Context(), func(ctx context.Context, _ string, send Send) error {
		<-released
		return send(ctx)
	})
	g := Acquire(t, c, "a", "h")
	hints, stop, err := c.Turns(delayed, "a", "next")
	Must(t, err)
	defer stop()
	WantWaiting(t, c, "a", "next")
	Release(t, c, g)
	close(released)
	WantHint(t, hints, 0)
}

// A restored backup sets revisions back. A waiter from before must still be notified.
func TestLongWaiterSurvivesRestoredBackup(t *testing.T) {
	c, server := startParallel(t)
	g := Acquire(t, c, "a", "h")
	restore := server.BackUp(t)
	c.get(t, "reconnect") // the client retries reads, but not transactions
	for range 20 {
		Release(t, c, Acquire(t, c, "b", "h"))
	}
	hints := Enqueue(t, c, "a", "next")
	WantNoHint(t, hints, "joining")
	restore(t)
	c.get(t, "reconnect")
	WantWaiting(t, c, "a", "next")
	Release(t, c, g)
	awaitTurn(t, hints)
	Release(t, c, Claim(t, c, "a", "next"))
}

// This test counts goroutines, so it must not be parallel.
func TestWatchersDoNotLeak(t *testing.T) {
	server := servertest.StartEtcd(t)
	before := runtime.NumGoroutine()
	c, err := connect(server.Addr())
	Must(t, err)
	Acquire(t, c, "a", "h")
	var stops []func()
	for n := range 20 {
		_, stop := Subscribe(t, c, "a", fmt.Sprint(n))
		WantWaiting(t, c, "a", fmt.Sprint(n))
		stops = append(stops, stop)
	}
	for _, stop := range stops[1:] {
		stop()
	}
	Must(t, c.Close()) // must end the remaining watcher
	servertest.Eventually(t, Timeout, func() bool { return runtime.NumGoroutine() <= before }, "goroutine exit")
	stops[0]()
	if n := c.Subscriptions(); n != 0 {
		t.Errorf("%d subscriptions are left", n)
	}
	_, _, err = c.Turns(t.Context(), "a", "late")
	WantFailure(t, err, "closed")
}
