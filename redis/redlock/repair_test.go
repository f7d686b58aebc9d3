package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

func isInitialized(tb testing.TB, s *servertest.Redis) bool {
	tb.Helper()
	return s.Command(tb, "HEXISTS", "piton:redlock:master", "epoch") == int64(1)
}

func awaitInitialized(tb testing.TB, s *servertest.Redis) {
	tb.Helper()
	servertest.Eventually(tb, timeout, func() bool { return isInitialized(tb, s) }, "the server is initialized")
}

// restartEmpty restarts a server without its data.
func restartEmpty(tb testing.TB, s *servertest.Redis) {
	tb.Helper()
	s.Command(tb, "SET", "canary", "1") // DBSIZE would race with clients that repair the server
	s.Command(tb, "FLUSHALL", "SYNC")
	s.Kill(tb)
	s.Restart(tb)
	if s.Command(tb, "EXISTS", "canary") != int64(0) {
		tb.Fatal("data survived the restart")
	}
}

// A lease is on servers 1, 2 and 3. If server 3 could vote after restarting empty, it would issue a
// lower token together with 4 and 5. The token is ahead of the clock, so the clock cannot help.
func TestLongEmptyServerDoesNotVote(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, 30 * 24 * time.Hour} { // in the logical clock; in the ahead set
		t.Run(ahead.String(), func(t *testing.T) {
			s := startServers(t, 5)
			c, err := connect(s)
			must(t, err)
			grant(t, c, request("held", "h"))
			c.StopWaitingForAll()
			s[3].Kill(t)
			s[4].Kill(t)
			r := request("a", "h1")
			r.Floor = piton.Token(time.Now().Add(ahead).UnixMilli())
			a := grant(t, c, r)
			must(t, c.Close()) // drop the requests queued for 4 and 5
			s[0].Kill(t)
			s[1].Kill(t)
			restartEmpty(t, s[2])
			s[3].Restart(t)
			s[4].Restart(t)
			other := open(t, s)
			if g, err := other.Acquire(t.Context(), request("a", "h2")); err == nil || errors.Is(err, piton.ErrHeld) {
				t.Fatalf("three servers, one of them empty, gave token %d after %d, %v; want an error", g.Token, a.Token, err)
			}
			s[1].Restart(t)
			servertest.Eventually(t, timeout, func() bool {
				// Trigger the repair with a refused request. A grant would spread the high token.
				if _, err := other.Acquire(t.Context(), request("held", "h2")); !errors.Is(err, piton.ErrHeld) {
					t.Fatalf("got %v", err)
				}
				return isInitialized(t, s[2])
			}, "a repair")
			s[1].Kill(t)
			if b := grant(t, other, request("a", "h2")); b.Token <= a.Token {
				t.Errorf("token %d after %d", b.Token, a.Token)
			}
		})
	}
}

// scriptHook runs f before the nth script call.
type scriptHook struct {
	n int
	f func()

	mu   sync.Mutex
	seen int
}

func (b *scriptHook) DialHook(next redis.DialHook) redis.DialHook { return next }
func (b *scriptHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (b *scriptHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "evalsha" {
			b.mu.Lock()
			b.seen++
			now := b.seen == b.n
			b.mu.Unlock()
			if now {
				b.f()
			}
		}
		return next(ctx, cmd)
	}
}

func (b *scriptHook) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.seen
}

// A server restarts empty between the two phases. Its repair may have read the counters before the
// token was committed, so the acquisition must vote again.
func TestRepairAbortsAcquireInFlight(t *testing.T) {
	s := startServers(t, 3)
	c, other := open(t, s), open(t, s)
	must(t, c.Release(t.Context(), grant(t, c, request("first", "h")))) // load the scripts
	repaired := make(chan struct{})
	hook := &scriptHook{n: 2, f: func() {
		defer close(repaired)
		restartEmpty(t, s[2])
		must(t, other.Release(t.Context(), grant(t, other, request("another", "h"))))
		awaitInitialized(t, s[2])
	}}
	c.clients[0].AddHook(hook)
	for _, client := range c.clients[1:] {
		client.AddHook(&scriptHook{n: 2, f: func() { <-repaired }})
	}
	g := grant(t, c, request("a", "h"))
	if n := hook.count(); n < 4 {
		t.Errorf("%d steps at the first server; want two votes", n)
	}
	if h, ok, err := other.Get(t.Context(), "a"); err != nil || !ok || h.Token != g.Token {
		t.Errorf("got %+v, %v, %v; want token %d", h, ok, err, g.Token)
	}
}

func TestConcurrentFirstUse(t *testing.T) {
	t.Parallel()
	s := startServers(t, 3)
	var group sync.WaitGroup
	for i := range 10 {
		c := open(t, s)
		group.Go(func() {
			if _, err := c.Acquire(t.Context(), request(fmt.Sprint("lock ", i), "h")); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
}

func TestLongFirstUseNeedsAllServers(t *testing.T) {
	t.Parallel()
	s := startServers(t, 3)
	refused := func(within time.Duration) error {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		c := open(t, s)
		c.StopWaitingForAll()
		_, err := c.Acquire(ctx, request("a", "h"))
		wantUnknown(t, err)
		for _, want := range []string{"server 3 of 3 (" + s[2].Addr() + ")", "all servers must be reachable on first use; start"} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %v; want %q", err, want)
			}
		}
		for _, one := range s[:2] {
			if strings.Contains(err.Error(), one.Addr()) {
				t.Errorf("got %v, which names %s", err, one.Addr())
			}
		}
		return err
	}
	s[2].Pause(t)
	if err := refused(4 * time.Second); !errors.Is(err, context.DeadlineExceeded) { // before the repair times out
		t.Errorf("got %v", err)
	}
	refused(20 * time.Second)
	s[2].Resume(t)
	s[2].Kill(t)
	refused(20 * time.Second)
	for _, one := range s[:2] { // a failed first use leaves nothing permanent
		if left := one.Command(t, "PTTL", "piton:redlock:master"); left.(int64) <= 0 {
			t.Errorf("master key has PTTL %v after a failed first use", left)
		}
	}
	s[2].Restart(t)
	c := open(t, s)
	must(t, c.Release(t.Context(), grant(t, c, request("a", "h"))))
	for _, one := range s {
		if left := one.Command(t, "PTTL", "piton:redlock:master"); left.(int64) != -1 {
			t.Errorf("master key has PTTL %v on an initialized server", left)
		}
	}
}

func TestMajorityDataLossNeedsOperator(t *testing.T) {
	t.Parallel()
	s := startServers(t, 3)
	c := open(t, s)
	first := grant(t, c, request("a", "h"))
	must(t, c.Release(t.Context(), first))
	s[0].Command(t, "FLUSHALL")
	s[1].Command(t, "FLUSHALL")
	_, err := c.Acquire(t.Context(), request("a", "h"))
	if err == nil || errors.Is(err, piton.ErrHeld) || !strings.Contains(err.Error(), "1 of 3 servers have their data and 2 lost it") || !strings.Contains(err.Error(), "DEL piton:redlock:master on every server") {
		t.Errorf("got %v", err)
	}
	for _, one := range s {
		one.Command(t, "DEL", "piton:redlock:master")
	}
	second := grant(t, c, request("a", "h"))
	must(t, c.Release(t.Context(), second))
	if second.Token <= first.Token {
		t.Errorf("token %d after %d", second.Token, first.Token)
	}
	// It is not a first use either if the only server with data got it from a repair.
	s[2].Command(t, "FLUSHALL")
	servertest.Eventually(t, timeout, func() bool {
		must(t, c.Release(t.Context(), grant(t, c, request("another", "h"))))
		return isInitialized(t, s[2])
	}, "a repair")
	c.WaitForAll() // until the repair has finished
	s[2].Command(t, "DEL", "piton:redlock:lock:another")
	s[0].Command(t, "FLUSHALL")
	s[1].Command(t, "FLUSHALL")
	if _, err := c.Acquire(t.Context(), request("a", "h")); err == nil {
		t.Error("got a lease although two of three servers lost their data")
	}
}

// One server at a time crashes, hangs or loses its data. The tokens are ahead of all clocks.
func TestLongTokensGrowUnderRandomFaults(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, 30 * 24 * time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) { runRandomFaults(t, ahead, rand.Uint64()) })
	}
}

func runRandomFaults(t *testing.T, ahead time.Duration, seed uint64) {
	t.Logf("seed %d", seed)
	faults := rand.New(rand.NewPCG(seed, 0))
	s := startServers(t, 5)
	first := open(t, s)
	r := request("a", "first")
	r.Floor = piton.Token(time.Now().Add(ahead).UnixMilli())
	g := grant(t, first, r)
	must(t, first.Release(t.Context(), g))

	var mu sync.Mutex
	last, leases := g.Token, 0
	ctx, stop := context.WithCancel(t.Context())
	var group sync.WaitGroup
	for i := range 4 {
		c := open(t, s)
		c.StopWaitingForAll()
		group.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				mu.Lock()
				floor := last
				mu.Unlock()
				attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
				r := request("a", fmt.Sprintf("%d/%d", i, n))
				r.TTL = 500 * time.Millisecond
				g, err := c.Acquire(attempt, r)
				cancel()
				if err != nil {
					<-time.After(10 * time.Millisecond) // leave the CPU to parallel tests
					continue
				}
				mu.Lock()
				if g.Token <= floor {
					t.Errorf("token %d was handed out after %d had been", g.Token, floor)
				}
				last = max(last, g.Token)
				leases++
				mu.Unlock()
				if n%2 == 0 {
					_ = c.Release(ctx, g) // it may be lost already
				}
			}
		})
	}
	defer group.Wait()
	defer stop()
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return leases
	}
	for range 6 {
		one := s[faults.IntN(len(s))]
		switch faults.IntN(4) {
		case 0:
			one.Command(t, "FLUSHALL")
		case 1:
			restartEmpty(t, one)
		case 2:
			one.Kill(t)
			one.Restart(t)
		case 3:
			one.Pause(t)
			then := count()
			servertest.Eventually(t, timeout, func() bool { return count() > then+3 }, "leases while a server hangs")
			one.Resume(t)
		}
		awaitInitialized(t, one)
		then := count()
		servertest.Eventually(t, timeout, func() bool { return count() > then+3 }, "leases after a fault")
	}
	stop()
	group.Wait()
	t.Logf("%d leases, the last with token %d", leases, last)
}
