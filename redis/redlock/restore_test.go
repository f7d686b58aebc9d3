package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

const lockA, tokenA = "piton:redlock:lock:a", "piton:redlock:token:a"

func hasGrant(tb testing.TB, s *servertest.Redis, g piton.Grant) bool {
	tb.Helper()
	return s.Command(tb, "HGET", "piton:redlock:lock:"+g.Lock, "token") == fmt.Sprint(int64(g.Token)) &&
		s.Command(tb, "HGET", "piton:redlock:lock:"+g.Lock, "holder") == g.Holder
}

func renew(tb testing.TB, c piton.Coordinator, g piton.Grant) {
	tb.Helper()
	servertest.Eventually(tb, timeout, func() bool { // a slow server can leave the outcome unknown
		again, err := c.Renew(tb.Context(), g)
		if errors.Is(err, piton.ErrLost) || err == nil && again != g {
			tb.Fatalf("renewed as %+v, %v; want %+v", again, err, g)
		}
		return err == nil
	}, "a renewal")
}

// renewUntil renews the lease until the server has it.
func renewUntil(tb testing.TB, c piton.Coordinator, g piton.Grant, s *servertest.Redis) {
	tb.Helper()
	servertest.Eventually(tb, timeout, func() bool {
		renew(tb, c, g)
		return hasGrant(tb, s, g)
	}, "the server has the lease again")
}

// pipelineHook intercepts renew and restore pipelines.
type pipelineHook struct {
	beforeRestore, afterRenew func()

	mu       sync.Mutex
	restores int
}

func (p *pipelineHook) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (p *pipelineHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (p *pipelineHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		const keys, renewed, restored = 4, 3, 5 // arguments of the scripts
		arguments := len(commands[0].Args()) - keys - len([]string{"evalsha", "hash", "number of keys"})
		restore := commands[0].Name() == "evalsha" && arguments == restored
		if restore {
			p.mu.Lock()
			p.restores++
			p.mu.Unlock()
			if p.beforeRestore != nil {
				p.beforeRestore()
			}
		}
		err := next(ctx, commands)
		if commands[0].Name() == "evalsha" && arguments == renewed && p.afterRenew != nil {
			p.afterRenew()
		}
		return err
	}
}

// loadScripts caches the renew and restore scripts on all servers, so each call is one pipeline.
func loadScripts(tb testing.TB, c process, s []*servertest.Redis) {
	tb.Helper()
	g := grant(tb, c, request("loaded", "h"))
	for _, one := range s {
		one.Command(tb, "DEL", "piton:redlock:lock:loaded")
		renewUntil(tb, c, g, one)
	}
	must(tb, c.Release(tb.Context(), g))
}

// The servers restart empty one at a time. Renewals alone must repair them and restore the lease.
func TestLongLeaseSurvivesRollingRestart(t *testing.T) {
	t.Parallel()
	s := startServers(t, 3)
	c := open(t, s)
	r := request("a", "h")
	r.Floor = piton.Token(time.Now().Add(time.Hour).UnixMilli()) // cannot be derived from the clock
	g := grant(t, c, r)
	for _, one := range s {
		restartEmpty(t, one)
		renewUntil(t, c, g, one)
		fields := one.Command(t, "HGETALL", lockA)
		if got := fmt.Sprint(fields); got != fmt.Sprintf("[holder h owner owner of h token %d ttl %d]", g.Token, g.TTL.Milliseconds()) {
			t.Errorf("what was written back is %v; want no attempt, and not counted", got)
		}
		if left := one.Command(t, "PTTL", lockA).(int64); left <= 0 || left > g.TTL.Milliseconds() {
			t.Errorf("it is there for %d ms", left)
		}
		if counter := one.Command(t, "GET", tokenA); counter != fmt.Sprint(int64(g.Token)) {
			t.Errorf("the counter is %v, and the token %d", counter, g.Token)
		}
		other := open(t, s)
		_, err := other.Acquire(t.Context(), request("a", "other"))
		var held *piton.HeldError
		if !errors.As(err, &held) || held.Token != g.Token || held.Owner != "owner of h" {
			t.Errorf("contender: %v", err)
		}
	}
	must(t, c.Release(t.Context(), g))
	if next := grant(t, c, request("a", "next")); next.Token <= g.Token {
		t.Errorf("token %d after %d", next.Token, g.Token)
	}
}

// A repeated Acquire must not recover its old token from restored entries.
func TestRestoreIsNotACommit(t *testing.T) {
	s := startServers(t, 3)
	c := open(t, s)
	g := grant(t, c, request("a", "h"))
	for _, one := range s[:2] {
		one.Command(t, "DEL", lockA)
		renewUntil(t, c, g, one)
	}
	again := grant(t, c, request("a", "h"))
	if again.Token <= g.Token {
		t.Errorf("token %d again", again.Token)
	}
	_, err := c.Renew(t.Context(), again)
	must(t, err, c.Release(t.Context(), again))
}

func TestFailedRenewalRestoresNothing(t *testing.T) {
	for _, left := range []int{0, 1} {
		t.Run(fmt.Sprint("on ", left), func(t *testing.T) {
			s := startServers(t, 3)
			c, err := connect(s)
			must(t, err)
			loadScripts(t, c, s)
			g := grant(t, c, request("a", "h"))
			for _, one := range s[left:] {
				servertest.Eventually(t, timeout, func() bool { return hasGrant(t, one, g) }, "all have it")
				one.Command(t, "DEL", lockA)
			}
			servertest.Eventually(t, timeout, func() bool {
				_, err = c.Renew(t.Context(), g)
				return errors.Is(err, piton.ErrLost)
			}, "a loss")
			must(t, c.Close()) // waits for what is queued
			for i, one := range s[left:] {
				if one.Command(t, "EXISTS", lockA) != int64(0) {
					t.Errorf("server %d has it again", left+i+1)
				}
			}
		})
	}
}

// grantMissingOnThird returns a lease that only the first two of three servers have, and installs
// hook on the third.
func grantMissingOnThird(t *testing.T, ttl time.Duration, hook *pipelineHook) ([]*servertest.Redis, process, piton.Grant) {
	s := startServers(t, 3)
	c, err := connect(s)
	must(t, err)
	loadScripts(t, c, s)
	r := request("a", "h")
	r.TTL = ttl
	g := grant(t, c, r)
	servertest.Eventually(t, timeout, func() bool { return hasGrant(t, s[2], g) }, "all have it")
	s[2].Command(t, "DEL", lockA)
	c.StopWaitingForAll() // the hook may block
	c.clients[2].AddHook(hook)
	return s, c, g
}

func TestRestoreKeepsOtherHolder(t *testing.T) {
	var hook pipelineHook
	s, c, g := grantMissingOnThird(t, time.Minute, &hook)
	hook.beforeRestore = func() { s[2].Command(t, "HSET", lockA, "holder", "other", "attempt", "1", "owner", "") }
	renew(t, c, g)
	servertest.Eventually(t, timeout, func() bool { return s[2].Command(t, "EXISTS", lockA) == int64(1) }, "the other one")
	must(t, c.Close())
	if got := fmt.Sprint(s[2].Command(t, "HGETALL", lockA)); got != "[holder other attempt 1 owner ]" {
		t.Errorf("the other one's entry is %v", got)
	}
}

func TestRestoreSkipsUninitializedServer(t *testing.T) {
	var hook pipelineHook
	s, c, g := grantMissingOnThird(t, time.Minute, &hook)
	flushed := make(chan struct{})
	hook.beforeRestore = sync.OnceFunc(func() {
		s[2].Command(t, "FLUSHALL")
		close(flushed)
	})
	renew(t, c, g)
	<-flushed
	must(t, c.Close())
	if keys := s[2].Command(t, "DBSIZE"); keys != int64(0) {
		t.Errorf("%v keys; want none", keys)
	}
}

func TestLongRestoreAfterDeadlineIsIgnored(t *testing.T) {
	t.Parallel()
	begun, over := make(chan struct{}), make(chan struct{})
	hook := pipelineHook{beforeRestore: sync.OnceFunc(func() {
		close(begun)
		<-over
	})}
	s, c, g := grantMissingOnThird(t, 4*time.Second, &hook) // below the call timeout, so the restore is still sent
	renew(t, c, g)
	<-begun
	servertest.Eventually(t, timeout, func() bool {
		return s[0].Command(t, "EXISTS", lockA) == int64(0) && s[1].Command(t, "EXISTS", lockA) == int64(0)
	}, "the end of the lease")
	close(over)
	must(t, c.Close())
	if s[2].Command(t, "EXISTS", lockA) != int64(0) {
		t.Error("the server has the lease again")
	}
}

func TestReleaseDuringRenewalCancelsRestore(t *testing.T) {
	var hook pipelineHook
	s, c, g := grantMissingOnThird(t, time.Minute, &hook)
	released := make(chan struct{})
	hook.afterRenew = func() { <-released }
	renew(t, c, g)
	must(t, c.Release(t.Context(), g))
	close(released)
	must(t, c.Close())
	if s[2].Command(t, "EXISTS", lockA) != int64(0) || hook.restores > 0 {
		t.Error("the server has the lease again")
	}
}

func TestLateResponseTriggersRestore(t *testing.T) {
	var hook pipelineHook
	s, c, g := grantMissingOnThird(t, time.Minute, &hook)
	renewed := make(chan struct{})
	hook.afterRenew = func() { <-renewed }
	s[2].Command(t, "DEL", tokenA)
	renew(t, c, g)
	close(renewed)
	servertest.Eventually(t, timeout, func() bool { return hasGrant(t, s[2], g) }, "the server has the lease again")
	if counter := s[2].Command(t, "GET", tokenA); counter != fmt.Sprint(int64(g.Token)) {
		t.Errorf("the counter is %v, and the token %d", counter, g.Token)
	}
	must(t, c.Close())
}
