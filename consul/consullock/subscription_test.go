package consullock_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestReleaseNotifiesTwoWaiters(t *testing.T) {
	c := startParallel(t)
	g := Acquire(t, c, "a", "h")
	var hints []<-chan time.Duration
	for n := range 5 {
		hints = append(hints, Enqueue(t, c, "a", fmt.Sprint(n)))
	}
	Release(t, c, g)
	WantHint(t, hints[0], 0)
	WantHint(t, hints[1], raftkv.PollSoon)
	for _, behind := range hints[2:] {
		WantNoHint(t, behind, "a release")
	}
	held := WantWaiting(t, c, "a", "1")
	if held.Owner != "owner of 0" || held.Token != 0 || held.Remaining > raftkv.ClaimTimeout {
		t.Errorf("got %v, want the lock reserved for the first waiter", held)
	}
	Claim(t, c, "a", "0")
	WantHint(t, hints[1], raftkv.PollSoon)
	WantHint(t, hints[2], raftkv.PollSoon)
	for _, behind := range hints[3:] {
		WantNoHint(t, behind, "a hand-off")
	}
}

// Waiters beyond the limit of 100 blocking queries poll. This test also counts goroutines, so
// it must not be parallel.
func TestManyWatches(t *testing.T) {
	const locks, stoppedWhileWatching = 110, 20
	server := servertest.StartConsul(t)
	before := runtime.NumGoroutine()
	c := open(t, server.Addr())
	var grants [locks]piton.Grant
	var hints [locks]<-chan time.Duration
	var stops [locks]func()
	for n := range locks {
		lock := fmt.Sprint("a", n)
		grants[n] = Acquire(t, c, lock, "h")
		hints[n], stops[n] = Subscribe(t, c, lock, "next")
		WantWaiting(t, c, lock, "next")
	}
	for n := locks - 1; n >= stoppedWhileWatching; n-- { // the polling waiters first
		Release(t, c, grants[n])
		WantHint(t, hints[n], 0)
		if n%2 == 0 {
			Claim(t, c, grants[n].Lock, "next")
		}
	}
	for _, stop := range stops {
		stop()
	}
	servertest.Eventually(t, Timeout, func() bool {
		c.transport.CloseIdleConnections()
		return runtime.NumGoroutine() <= before
	}, "goroutine exit")
}
