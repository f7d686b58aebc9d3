package e2e

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
)

// waiting calls Acquire in the background and returns once that has found the lock held.
func waiting(t testing.TB, c piton.Coordinator, ctx context.Context, lock string, opts ...piton.Option) (*piton.Locker, <-chan *piton.Lease, <-chan error) {
	t.Helper()
	waits := make(chan struct{}, 100)
	l := newLocker(t, c, append(opts, piton.WithObserver(func(e piton.Event) {
		if e.Kind == piton.EventWaiting {
			waits <- struct{}{}
		}
	}))...)
	granted, failed := make(chan *piton.Lease, 1), make(chan error, 1)
	go func() {
		lease, err := l.Acquire(ctx, lock)
		if err != nil {
			failed <- err
			return
		}
		granted <- lease
	}()
	select {
	case <-waits:
	case err := <-failed:
		t.Fatalf("instead of waiting: %v", err)
	case <-time.After(time.Minute):
		t.Fatal("Acquire never reported that it is waiting")
	}
	after(t, 200*time.Millisecond) // time to join the queue or start a watch
	return l, granted, failed
}

// A partitioned waiter does not block those behind it and is served once it is back. One that
// cancels meanwhile leaves nothing behind, even though its requests arrive late.
func TestLongPartitionedWaiterIsSkipped(t *testing.T) {
	t.Parallel()
	const ttl = 5 * time.Second
	eachRemote(t, func(t *testing.T, r remote) {
		t.Run("and comes back", func(t *testing.T) {
			w := newNetwork(t)
			lock := t.Name()
			first := acquire(t, newLocker(t, r.direct(t), piton.WithTTL(30*time.Second)), lock)
			locker, cut, failed := waiting(t, r.behind(t, w), t.Context(), lock, piton.WithTTL(ttl))
			_, healthy, _ := waiting(t, r.direct(t), t.Context(), lock, piton.WithTTL(30*time.Second))
			w.set(faultproxy.Drop, faultproxy.Drop)
			after(t, ttl+200*time.Millisecond) // the partitioned waiter's session expires
			release(t, first)
			second := await(t, healthy, 10*time.Second, "lease for the healthy waiter")
			if second.Token() <= first.Token() {
				t.Errorf("token %d after %d", second.Token(), first.Token())
			}
			w.resetAll()
			w.heal()
			after(t, 300*time.Millisecond)
			if len(cut) > 0 {
				t.Errorf("a lease was handed out while %d holds: %v", second.Token(), second.Err())
			}
			must(t, second.Err())
			release(t, second)
			sinceRelease := startStopwatch(t)
			var third *piton.Lease
			select {
			case third = <-cut:
			case err := <-failed: // a polling waiter notices the outage
				if !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrHeld) {
					t.Errorf("the partitioned waiter: %v; want an outage", err)
				}
				must(t, until(t, time.Minute, func() (err error) { // it may still be reconnecting
					third, err = locker.Acquire(t.Context(), lock)
					return err
				}))
			case <-time.After(time.Minute):
				t.Fatal("the partitioned waiter never returned")
			}
			if took := sinceRelease(); third.Token() <= second.Token() || took > 15*time.Second { // well below the TTL of second
				t.Errorf("token %d after %d, after %v", third.Token(), second.Token(), took)
			}
			must(t, third.Err())
			release(t, third)
		})
		t.Run("and gives up", func(t *testing.T) {
			w := newNetwork(t)
			lock := t.Name()
			first := acquire(t, newLocker(t, r.direct(t), piton.WithTTL(30*time.Second)), lock)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			locker, cut, failed := waiting(t, r.behind(t, w), ctx, lock, piton.WithTTL(20*time.Second))
			w.set(faultproxy.Hole, faultproxy.Hole)
			release(t, first)
			after(t, 500*time.Millisecond) // time for the waiter to send a request
			cancel()
			if err := await(t, failed, 2*time.Second, "return from Acquire"); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
			w.heal()
			must(t, locker.Close(context.Background())) // waits for the cleanup
			second := acquire(t, newLocker(t, r.direct(t), piton.WithTTL(ttl)), lock)
			release(t, second)
			if held, ok, err := r.direct(t).Get(t.Context(), lock); ok || err != nil {
				t.Errorf("afterwards it is held by %+v, %v, %v", held, ok, err)
			}
			if len(cut) > 0 {
				t.Error("it got a lease")
			}
		})
	})
}

// Fifty waiters in one process cause few requests and little CPU load, and are served promptly. The
// test measures the whole process, so it cannot run in parallel.
func TestLongWaitersDoNotSpin(t *testing.T) {
	const waiters, window = 50, 3 * time.Second
	type backend struct {
		labeledTB
		requests atomic.Int64
		first    *piton.Lease
		released atomic.Int64 // stopwatch time of the latest release
		served   chan time.Duration
	}
	var backends []*backend
	var all sync.WaitGroup
	elapsed := startStopwatch(t)
	for _, one := range remotes {
		r := one.open(t)
		p := &backend{labeledTB: labeledTB{t, one.name}, served: make(chan time.Duration, waiters)}
		backends = append(backends, p)
		lock := t.Name() + " " + one.name
		p.first = acquire(t, newLocker(t, r.direct(t), piton.WithTTL(time.Minute)), lock)
		w := newNetwork(t)
		w.watch(func(dir faultproxy.Direction) {
			if dir == faultproxy.ToServer {
				p.requests.Add(1)
			}
		})
		l := newLocker(t, r.behind(t, w), piton.WithTTL(time.Minute))
		for range waiters {
			all.Go(func() {
				lease, err := l.Acquire(t.Context(), lock)
				if err != nil {
					p.Error(err)
					return
				}
				p.served <- elapsed() - time.Duration(p.released.Load())
				p.released.Store(int64(elapsed()))
				if err := lease.Release(context.Background()); err != nil {
					p.Error(err)
				}
			})
		}
	}
	after(t, time.Second) // let the waiters settle
	spent := processorTime(t)
	for _, p := range backends {
		p.requests.Store(0)
	}
	after(t, window)
	spent = processorTime(t) - spent
	for _, p := range backends {
		if n := p.requests.Load(); n > 50*int64(window/time.Second) {
			p.Errorf("%d requests in %v; want at most 50 a second", n, window)
		}
	}
	if most := window * time.Duration(len(backends)) / 20; spent > most {
		t.Errorf("%d waiters for each of %d locks took %v of a processor in %v; want at most %v", waiters, len(backends), spent, window, most)
	}
	for _, p := range backends {
		p.released.Store(int64(elapsed()))
		release(p, p.first)
	}
	all.Wait()
	for _, p := range backends {
		close(p.served)
		var took []time.Duration
		for d := range p.served {
			took = append(took, d)
		}
		slices.Sort(took)
		if len(took) != waiters || took[waiters/2] > 200*time.Millisecond || took[waiters-1] > 5*time.Second {
			p.Errorf("the waiters were served after %v", took)
		}
	}
}

// processorTime returns the CPU time that this process has used.
func processorTime(tb testing.TB) time.Duration {
	tb.Helper()
	text, err := os.ReadFile("/proc/self/stat")
	must(tb, err)
	_, after, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(after)
	if len(fields) < 13 {
		tb.Fatalf("/proc/self/stat is %s", text)
	}
	user, err := strconv.Atoi(fields[11])
	must(tb, err)
	system, err := strconv.Atoi(fields[12])
	must(tb, err)
	return time.Duration(user+system) * 10 * time.Millisecond // USER_HZ is 100
}
