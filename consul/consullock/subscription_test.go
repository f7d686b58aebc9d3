package consullock_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
)

// Every way in which a lock ends is told to the first who waits, and nothing else.
func TestEndsAreTold(t *testing.T) {
	c, _ := fresh(t)
	g := grant(t, c, request("a", "h"))
	looks := queued(t, c, "a", "next")
	other := grant(t, c, request("a/b", "h"))
	_, err := c.Renew(t.Context(), g)
	must(t, err)
	r := request("a", "h")
	r.Floor = g.Token
	g = grant(t, c, r)
	must(t, c.Release(t.Context(), other))
	wantNoLook(t, looks, "a renewal, a lift and another lock's end")
	must(t, c.Release(t.Context(), g))
	wantLook(t, looks, 0)
	for what, end := range map[string]func(g piton.Grant) error{
		"break": func(g piton.Grant) error {
			_, err := c.Break(t.Context(), "break", g.Token)
			return err
		},
		"session": func(g piton.Grant) error {
			_, err := c.consul.Session().Destroy(g.Ref, nil)
			return err
		},
		"time": func(piton.Grant) error { return nil },
	} {
		r := request(what, "h")
		r.TTL = time.Second
		g := grant(t, c, r)
		looks := queued(t, c, what, "next")
		must(t, end(g))
		wantLook(t, looks, 0)
	}
}

// Those behind the second are told nothing of a lock's end, and the one who becomes the
// second has to look.
func TestOnlyTwoAreToldOfAnEnd(t *testing.T) {
	c, _ := fresh(t)
	g := grant(t, c, request("a", "h"))
	var looks []<-chan time.Duration
	for n := range 5 {
		looks = append(looks, queued(t, c, "a", fmt.Sprint(n)))
	}
	must(t, c.Release(t.Context(), g))
	wantLook(t, looks[0], 0)
	wantLook(t, looks[1], time.Millisecond)
	for _, behind := range looks[2:] {
		wantNoLook(t, behind, "a lock's end")
	}
	if h := wantHeld(t, c, request("a", "1")); h.Owner != "owner of 0" || h.Token != 0 || h.Remaining > time.Second {
		t.Errorf("the second: %+v", h)
	}
	_, err := c.Queue(t.Context(), request("a", "0"))
	must(t, err)
	wantLook(t, looks[1], time.Millisecond)
	wantLook(t, looks[2], time.Millisecond)
	for _, behind := range looks[3:] {
		wantNoLook(t, behind, "a hand-off")
	}
}

// Beyond the connections that Consul allows, waiters find out by asking.
func TestManyLocksAreWaitedFor(t *testing.T) {
	const locks = 110
	server := servertest.StartConsul(t)
	before := runtime.NumGoroutine()
	holder, c := open(t, server.Addr()), open(t, server.Addr())
	var grants []piton.Grant
	var looks []<-chan time.Duration
	var stops []func()
	for n := range locks {
		lock := fmt.Sprint("a", n)
		grants = append(grants, grant(t, holder, request(lock, "h")))
		told, stop, err := c.Turns(t.Context(), lock, "next")
		must(t, err)
		wantHeld(t, c, request(lock, "next"))
		looks, stops = append(looks, told), append(stops, stop)
	}
	for n := range locks {
		must(t, holder.Release(t.Context(), grants[n]))
		wantLook(t, looks[n], 0)
		if n%2 == 0 { // the others end while they watch nothing
			_, err := c.Queue(t.Context(), request(fmt.Sprint("a", n), "next"))
			must(t, err)
		}
	}
	for _, stop := range stops {
		stop()
		stop()
	}
	servertest.Eventually(t, 10*time.Second, func() bool {
		must(t, c.Close(), holder.Close()) // the connections that are idle by now
		return runtime.NumGoroutine() <= before
	}, "the end of the goroutines")
}

func TestStoppedWatchesLeaveNothing(t *testing.T) {
	server := servertest.StartConsul(t)
	before := runtime.NumGoroutine()
	c := open(t, server.Addr())
	grant(t, c, request("a", "h"))
	for n := range 20 {
		_, stop, err := c.Turns(t.Context(), "a", fmt.Sprint(n))
		must(t, err)
		wantHeld(t, c, request("a", fmt.Sprint(n)))
		stop()
		stop()
	}
	servertest.Eventually(t, 10*time.Second, func() bool {
		must(t, c.Close())
		return runtime.NumGoroutine() <= before
	}, "the end of the goroutines")
}

func TestALostWatchIsMadeAnew(t *testing.T) {
	direct, server := fresh(t)
	proxy := faultproxy.Start(t, server.Addr())
	c := open(t, proxy.Addr())
	g := grant(t, direct, request("a", "h"))
	looks := queued(t, c, "a", "next")
	proxy.ResetAll()
	must(t, direct.Release(t.Context(), g))
	wantLook(t, looks, 0)
	g, err := c.Queue(t.Context(), request("a", "next"))
	must(t, err)
	looks = queued(t, c, "a", "after a restart")
	server.Kill(t)
	server.Restart(t)
	servertest.Eventually(t, 10*time.Second, func() bool { return direct.Release(t.Context(), g) == nil }, "a release after the restart")
	wantLook(t, looks, 0)
}

// Waiting through piton is by push: the next holder is woken up at once.
func TestWaitersAreWokenUp(t *testing.T) {
	c, server := fresh(t)
	other := open(t, server.Addr())
	holder, err := piton.New(c)
	must(t, err)
	asked := make(chan struct{}, 100)
	waiter, err := piton.New(other, piton.WithObserver(func(e piton.Event) {
		if e.Kind == piton.EventWaiting {
			asked <- struct{}{}
		}
	}))
	must(t, err)
	for range 5 {
		lease, err := holder.Acquire(t.Context(), "a")
		must(t, err)
		got := make(chan time.Time, 1)
		go func() {
			err := waiter.Do(context.Background(), "a", func(context.Context, *piton.Lease) error {
				got <- time.Now()
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		}()
		<-asked
		must(t, lease.Release(t.Context()))
		released := time.Now()
		if took := (<-got).Sub(released); took > 2*time.Second {
			t.Errorf("woken up after %v", took)
		}
	}
	must(t, holder.Close(t.Context()), waiter.Close(t.Context()))
	wantSessions(t, c, 0)
}
