package raftkvtest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	"github.com/pitonlock/piton/internal/servertest"
)

// Many Lockers are served in order of arrival, at a cost that does not grow with their number.
func testHandOff(t *testing.T, e env) {
	const waiters = 40
	lease, err := NewLocker(t, e, time.Minute).Acquire(t.Context(), "a")
	Must(t, err)
	var requests atomic.Int64
	ctx := WithInterceptor(t.Context(), func(ctx context.Context, _ string, send Send) error {
		requests.Add(1)
		return send(ctx)
	})
	servedAt, errs := make([]time.Time, waiters), make([]error, waiters)
	var wg sync.WaitGroup
	for n := range waiters {
		l := NewLocker(t, e.Connect(t, e.server.Addr()), time.Minute)
		wg.Go(func() {
			errs[n] = l.Do(ctx, "a", func(context.Context, *piton.Lease) error {
				servedAt[n] = time.Now()
				return nil
			})
		})
		servertest.Eventually(t, Timeout, func() bool { return len(e.Waiters(t, "a")) == n+1 }, "queue entry")
	}

	writesBefore, start := e.Writes(t), time.Now()
	requests.Store(0)
	Must(t, lease.Release(t.Context()))
	wg.Wait()
	took := time.Since(start)
	Must(t, errs...)

	previous := start
	for n, at := range slices.SortedFunc(slices.Values(servedAt), time.Time.Compare) {
		if !at.Equal(servedAt[n]) {
			// Overtaking is correct only if the waiter stalled for its whole claim timeout.
			if gap := at.Sub(previous); gap < raftkv.ClaimTimeout {
				t.Errorf("waiter %d was overtaken after only %v", n, gap)
			}
			break
		}
		previous = at
	}
	if took > waiters*2*time.Second {
		t.Errorf("%d hand-offs took %v, so waiters must be polling", waiters, took)
	}
	periodicPolls := 3 * took.Seconds() / 5 // three requests every five seconds
	sent, written := float64(requests.Load())/waiters, float64(e.Writes(t)-writesBefore)/waiters
	t.Logf("%.1f requests, %.1f writes and %v per hand-off", sent, written, took/waiters)
	if sent > e.HandOffRequests+periodicPolls || written > e.HandOffWrites {
		t.Errorf("want at most %v requests and %v writes", e.HandOffRequests, e.HandOffWrites)
	}
	WantQueue(t, e, "a")
	WantLeases(t, e, 0)
}

// The lock names and holder IDs resemble parts of the drivers' key layouts.
func testQueuesAreSeparate(t *testing.T, e env) {
	names := []string{"a", "a/", "a/b", "a/wait-1", "aa", "a\x01", "a\x01b", "a ", "A"}
	for _, name := range names {
		g := Acquire(t, e, name, "h")
		Enqueue(t, e, name, "holder")
		Enqueue(t, e, name, "offset")
		for _, other := range names {
			if other != name {
				Release(t, e, Acquire(t, e, other, "h"))
				WantQueue(t, e, other)
			}
		}
		if held, err := e.List(t.Context(), "", 0); len(held) != 1 || held[0].Lock != name {
			t.Errorf("List = %+v, %v, want only %q", held, err, name)
		}
		WantQueue(t, e, name, "holder", "offset")
		Abandon(t, e, name, "holder")
		Abandon(t, e, name, "offset")
		Release(t, e, g)
	}
	WantLeases(t, e, 0)
}

func testQueueEntryLivesWhilePolled(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	short := Request("a", "short")
	short.TTL = 6 * time.Second
	Subscribe(t, e, "a", "short")
	poll := func() time.Duration {
		_, err := e.Queue(t.Context(), short)
		held := WantHeld(t, err)
		if held.Owner != "owner of h" || held.Token != g.Token {
			t.Fatalf("got %v, want token %d of h", held, g.Token)
		}
		if held.Remaining <= 0 || held.Remaining > short.TTL/3 {
			t.Fatalf("poll delay is %v, want at most a third of %v", held.Remaining, short.TTL)
		}
		return held.Remaining
	}
	poll()
	behind := Enqueue(t, e, "a", "behind")
	if held := WantWaiting(t, e, "a", "behind"); held.Remaining != e.PollDelay {
		t.Errorf("poll delay is %v, want %v", held.Remaining, e.PollDelay)
	}
	for start := time.Now(); time.Since(start) < 2*short.TTL+time.Second; {
		<-time.After(poll() / 2)
	}
	WantQueue(t, e, "a", "short", "behind")
	WantNoHint(t, behind, "renewals of the entry ahead")

	<-time.After(short.TTL)
	servertest.Eventually(t, Timeout, func() bool { return len(e.Waiters(t, "a")) == 1 }, "entry expiry")
	poll()
	WantQueue(t, e, "a", "behind", "short")
	Release(t, e, g)
	if delay := NextHint(t, behind); delay > raftkv.PollSoon {
		t.Errorf("the new first waiter got hint %v, want it to poll at once", delay)
	}
}

func testCanceledWaitersCostNothing(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	hints := map[string]<-chan time.Duration{}
	for _, holder := range []string{"gone1", "gone2", "next", "gone3", "last", "behind"} {
		hints[holder] = Enqueue(t, e, "a", holder)
	}
	for _, holder := range []string{"gone1", "gone2", "gone3"} {
		Abandon(t, e, "a", holder)
	}
	awaitTurn := func(holder string) {
		for NextHint(t, hints[holder]) > raftkv.PollSoon {
			continue // a hint from when it was second
		}
	}
	Release(t, e, g)
	awaitTurn("next")
	Release(t, e, Claim(t, e, "a", "next"))
	awaitTurn("last")
	Abandon(t, e, "a", "last")
	Claim(t, e, "a", "behind")
}

// outwait polls as holder, and must get the lock after one claim timeout per frozen waiter.
func outwait(t *testing.T, c Client, lock, holder string, frozen int) piton.Grant {
	t.Helper()
	for range frozen {
		g, err := c.Queue(t.Context(), Request(lock, holder))
		if err == nil {
			return g // locktest checks that this does not happen too early
		}
		if held := WantHeld(t, err); held.Remaining > raftkv.ClaimTimeout {
			t.Errorf("poll delay is %v, want at most the claim timeout", held.Remaining)
		}
		<-time.After(raftkv.ClaimTimeout)
	}
	return Claim(t, c, lock, holder)
}

func testFrozenWaitersAreSkippedOnce(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	frozen, second := Enqueue(t, e, "a", "frozen"), Enqueue(t, e, "a", "second")
	Enqueue(t, e, "a", "third")
	Release(t, e, g)
	WantHint(t, frozen, 0)
	NextHint(t, second)
	Release(t, e, outwait(t, e, "a", "second", 1))
	g = Claim(t, e, "a", "third") // without another timeout

	// The skipped waiter goes to the back, although it was notified of its turn.
	Enqueue(t, e, "a", "newcomer")
	Release(t, e, g)
	WantWaiting(t, e, "a", "frozen")
	WantQueue(t, e, "a", "newcomer", "frozen")

	Subscribe(t, e, "a", "last")
	outwait(t, e, "a", "last", 2)
	WantQueue(t, e, "a")
}

// Each first waiter gets its own claim timeout, however often the others poll.
func testLiveWaiterIsNotSkipped(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	for _, holder := range []string{"1", "2", "3"} {
		Enqueue(t, e, "a", holder)
	}
	for _, first := range []string{"1", "2"} {
		released := time.Now()
		Release(t, e, g)
		for time.Since(released) < raftkv.ClaimTimeout*6/10 {
			<-time.After(20 * time.Millisecond)
			_, waiterErr := e.Queue(t.Context(), Request("a", "3"))
			_, newcomerErr := e.Acquire(t.Context(), Request("a", "newcomer"))
			if time.Since(released) >= raftkv.ClaimTimeout {
				return // the test stalled, so skipping the first waiter would be correct now
			}
			for _, err := range []error{waiterErr, newcomerErr} {
				held := WantHeld(t, err)
				if held.Owner != "owner of "+first || held.Token != 0 || held.Remaining > raftkv.ClaimTimeout {
					t.Fatalf("got %v, want the lock reserved for waiter %s", held, first)
				}
			}
		}
		g = Claim(t, e, "a", first)
	}
	Release(t, e, g)
	Release(t, e, Claim(t, e, "a", "3"))
	WantLeases(t, e, 0)
}

// The state changes after the second waiter has decided to skip the first.
func testStaleSkipHasNoEffect(t *testing.T, e env) {
	for lock, change := range map[string]func(lock string){
		"taken": func(lock string) { e.PutLock(t, lock, QueueJumper) },
		"rejoined": func(lock string) {
			Abandon(t, e, lock, "first")
			Enqueue(t, e, lock, "first")
		},
	} {
		g := Acquire(t, e, lock, "h")
		Enqueue(t, e, lock, "first")
		Release(t, e, g)
		Enqueue(t, e, lock, "second") // starts its claim timer
		<-time.After(raftkv.ClaimTimeout)
		_, err := e.Queue(BeforeWrite(t, func() { change(lock) }), Request(lock, "second"))
		if err != nil {
			WantHeld(t, err)
		}
		if waiters := e.Waiters(t, lock); !slices.Contains(waiters, "first") {
			t.Errorf("%s: queue is %q, want it to contain the first waiter", lock, waiters)
		}
	}
}

func testAcquireKeepsQueuePosition(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	Enqueue(t, e, "a", "1")
	Enqueue(t, e, "a", "2")
	Release(t, e, g)
	_, err := e.Acquire(t.Context(), Request("a", "2"))
	WantHeld(t, err)
	WantQueue(t, e, "a", "1", "2")
	Release(t, e, Acquire(t, e, "a", "1"))
	Release(t, e, Acquire(t, e, "a", "2"))
	WantLeases(t, e, 0)
}

// locktest checks the notifications after a break and an expiry.
func testOnlyAFreedLockNotifies(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	hints := Enqueue(t, e, "a", "next")
	stopped, stop := Subscribe(t, e, "a", "stopped")
	WantWaiting(t, e, "a", "stopped")
	stop()
	stop()
	WantRenewed(t, e, g)
	g = AcquireAbove(t, e, "a", "h", g.Token)
	Release(t, e, Acquire(t, e, "a/b", "h"))
	WantNoHint(t, hints, "a renewal, a raised token and another lock's release")
	Release(t, e, g)
	WantHint(t, hints, 0)
	WantNoHint(t, stopped, "stop")
}
