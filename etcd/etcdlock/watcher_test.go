package etcdlock_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// wantNoLook gives what should not be told time to come.
func wantNoLook(t *testing.T, looks <-chan time.Duration, because string) {
	t.Helper()
	select {
	case look := <-looks:
		t.Errorf("told to look after %v because of %s", look, because)
	case <-time.After(300 * time.Millisecond):
	}
}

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
	cut, err := c.etcd.Put(t.Context(), "piton/lock/a", `{"holder":"without a queue"}`)
	must(t, err)
	_, err = c.Break(t.Context(), "a", piton.Token(cut.Header.Revision))
	must(t, err)
	wantLook(t, looks, 0)
	g, err = c.Queue(t.Context(), request("a", "next"))
	must(t, err, c.Release(t.Context(), g))

	r = request("a", "short")
	r.TTL = time.Second
	grant(t, c, r)
	looks, stop, err := c.Turns(t.Context(), "a", "last")
	must(t, err)
	wantHeld(t, c, request("a", "last"))
	wantLook(t, looks, 0) // of its expiry
	stop()
	stop()
	g, err = c.Queue(t.Context(), request("a", "last"))
	must(t, err, c.Release(t.Context(), g))
	wantNoLook(t, looks, "an end after stop")
}

func TestALostWatchIsMadeAnew(t *testing.T) {
	direct, server := fresh(t)
	c, proxy := behind(t, server.Addr())
	g := grant(t, direct, request("a", "h"))
	looks := queued(t, c, "a", "next")
	proxy.ResetAll()
	must(t, direct.Release(t.Context(), g))
	wantLook(t, looks, 0)
	g, err := c.Queue(t.Context(), request("a", "next"))
	must(t, err)
	looks = queued(t, c, "a", "last")
	server.Kill(t)
	server.Restart(t)
	must(t, direct.Release(t.Context(), g))
	wantLook(t, looks, 0)
}

// A watch that cannot go on where it was cut off, since what it has missed is not kept,
// is made anew, after a look at how things stand.
func TestAWatchWhoseHistoryIsGone(t *testing.T) {
	direct, server := fresh(t)
	c, proxy := behind(t, server.Addr())
	g := grant(t, direct, request("a", "h"))
	looks := queued(t, c, "a", "next")
	wantNoLook(t, looks, "nothing") // the watch has begun
	proxy.Set(faultproxy.ToClient, faultproxy.Drop)
	must(t, direct.Release(t.Context(), g))
	for range 2 {
		must(t, direct.Release(t.Context(), grant(t, direct, request("b", "h"))))
	}
	now, err := direct.etcd.Get(t.Context(), "piton/lock/a")
	must(t, err)
	_, err = direct.etcd.Compact(t.Context(), now.Header.Revision)
	must(t, err)
	proxy.ResetAll()
	proxy.Heal()
	wantLook(t, looks, 0)
}

// gated holds requests for watches back.
type gated struct {
	grpc.ClientStream
	gate <-chan struct{}
}

func (g gated) SendMsg(m any) error {
	if r, ok := m.(*pb.WatchRequest); ok && r.GetCreateRequest() != nil {
		<-g.gate
	}
	return g.ClientStream.SendMsg(m)
}

// What happens after a waiter has read how things stand, and before its watch began,
// is not missed.
func TestNothingIsMissedBeforeAWatchBegins(t *testing.T) {
	direct, server := fresh(t)
	gate := make(chan struct{})
	c := dial(t, server.Endpoint(), grpc.WithChainStreamInterceptor(
		func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, streamer grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			stream, err := streamer(ctx, desc, cc, method, opts...)
			return gated{stream, gate}, err
		}))
	g := grant(t, direct, request("a", "h"))
	looks := queued(t, c, "a", "next")
	must(t, direct.Release(t.Context(), g))
	close(gate)
	wantLook(t, looks, 0)
}

// Whoever is the second knows it, also when all who were before have been served: it has
// to look whether the first takes the lock. Those behind it have nothing to do.
func TestTheSecondLooksAfterTheFirst(t *testing.T) {
	c, _ := fresh(t)
	g := grant(t, c, request("a", "h"))
	first, second, third, fourth := queued(t, c, "a", "1"), queued(t, c, "a", "2"), queued(t, c, "a", "3"), queued(t, c, "a", "4")
	must(t, c.Release(t.Context(), g))
	wantLook(t, first, 0)
	wantLook(t, second, time.Second)
	wantNoLook(t, third, "the end of what the first waits for")
	g, err := c.Queue(t.Context(), request("a", "1"))
	must(t, err)
	wantNoLook(t, second, "a grant")
	must(t, c.Release(t.Context(), g))
	wantLook(t, second, 0)
	wantLook(t, third, time.Second)
	wantNoLook(t, fourth, "the end of what the second waits for")
}

func TestWatchersLeaveNothing(t *testing.T) {
	server := servertest.StartEtcd(t)
	before := runtime.NumGoroutine()
	c, err := connect(server.Endpoint())
	must(t, err)
	grant(t, c, request("a", "h"))
	var stops []func()
	for n := range 20 {
		r := request("a", fmt.Sprint("w", n))
		_, stop, err := c.Turns(t.Context(), "a", r.Holder)
		must(t, err)
		wantHeld(t, c, r)
		stops = append(stops, stop)
	}
	for _, stop := range stops[1:] {
		stop()
	}
	must(t, c.Close()) // with one that nobody has stopped
	servertest.Eventually(t, 10*time.Second, func() bool { return runtime.NumGoroutine() <= before }, "the end of the goroutines")
	stops[0]()
	if n := c.Subscriptions(); n != 0 {
		t.Errorf("%d subscriptions are remembered", n)
	}
	if _, _, err := c.Turns(t.Context(), "a", "late"); err == nil {
		t.Error("a client that was closed is waited at")
	}
}

// Waiting through piton is by push: the next holder is woken up at once.
func TestWaitersAreWokenUp(t *testing.T) {
	c, server := fresh(t)
	other := open(t, server.Endpoint())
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
}
