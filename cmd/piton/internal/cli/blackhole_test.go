//go:build linux

package cli

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
)

// The coordinator is cut off without a reset: the whole group has ended before
// the lease does, and no contender is granted earlier.
func TestGroupEndsInABlackHole(t *testing.T) {
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	const ttl = 3 * time.Second
	holder := start(t, nil, "run", "--ttl", ttl.String(), "--coordinator", "redis://"+proxy.Addr(), "cut off", "--", "sh", "-c", family)
	holder.says(&holder.stdout, "ready")
	contender := start(t, nil, "run", "--coordinator", redis.URL(), "cut off", "--", "echo", "granted")
	contender.says(&contender.stderr, "waiting for lock")
	outlive(t, holder, ttl)
	proxy.Cut()
	noOverlap(t, holder, contender, ttl)
	contender.exits(0)
	holder.exits(exitLost)
	if s := holder.stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, "the command was stopped") {
		t.Fatalf("stderr %q", s)
	}
}

// The server itself stands still: its TTL runs on, and connections to it still
// succeed, but nothing is answered.
func TestGroupEndsWhileRedisIsStopped(t *testing.T) {
	redis := servertest.StartRedis(t)
	const ttl = 3 * time.Second
	holder := start(t, nil, "run", "--ttl", ttl.String(), "--coordinator", redis.URL(), "l", "--", "sh", "-c", family)
	holder.says(&holder.stdout, "ready")
	outlive(t, holder, ttl)
	redis.Pause(t)
	stopped := time.Now()
	within(t, ttl, func() error {
		if left := holder.living(); len(left) > 0 {
			return fmt.Errorf("alive %v after Redis stopped, with a TTL of %v: %v", time.Since(stopped), ttl, left)
		}
		return nil
	})
	redis.Resume(t)
	holder.exits(exitLost)
	start(t, nil, "run", "--wait", "5s", "--coordinator", redis.URL(), "l", "--", "true").exits(0)
}

// A loss is said before the server is asked to take the lock back, which may take long.
func TestALossIsSaidAtOnce(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--ttl", "3s", "--coordinator", "redis://"+proxy.Addr(), "said", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 60")
	holder.says(&holder.stdout, "\n")
	paused, once := make(chan struct{}), sync.Once{}
	proxy.OnData(func(dir faultproxy.Direction, data []byte) {
		if dir == faultproxy.ToServer && bytes.Contains(data, []byte(":queue")) { // the release names the queue, renewals do not
			once.Do(func() {
				if err := process.Pause(holder.cmd.Process.Pid); err != nil {
					t.Error(err)
				}
				close(paused)
			})
		}
	})
	start(t, nil, "break", "said", "--coordinator", redis.URL(), "--token", strings.TrimSpace(holder.stdout.String())).exits(0)
	select {
	case <-paused:
	case <-time.After(20 * time.Second):
		t.Error("no release")
	}
	holder.says(&holder.stderr, "; the command was stopped\n")
	resume(t, holder)
	holder.exits(exitLost)
}

// outlive waits until the lease must have been renewed: a TTL and a bit. Nothing
// of the holder may have ended by then.
func outlive(t *testing.T, holder *program, ttl time.Duration) {
	t.Helper()
	renewed := time.Now().Add(ttl + 200*time.Millisecond)
	within(t, 2*ttl, func() error {
		if n := len(holder.living()); n < 6 {
			t.Fatalf("only %d processes run; stderr %q", n, holder.stderr.String())
		}
		if left := time.Until(renewed); left > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return nil
	})
}

// A coordinator that is silent from the start is unreachable, however long the
// user would wait for the lock.
func TestCoordinatorIsSilent(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.Start(t, servertest.SharedRedis(t).Addr())
	proxy.Cut()
	for _, wait := range []string{"--no-wait", "--wait=1s", "--wait=1h"} {
		p := start(t, nil, "run", "--coordinator", "redis://"+proxy.Addr(), wait, "silent", "--", "echo", "never")
		defer p.exits(exitUnavailable)
		defer func() {
			<-p.ended
			if p.stdout.String() != "" || strings.Count(p.stderr.String(), "\n") != 1 || !strings.Contains(p.stderr.String(), "does not answer") {
				t.Errorf("%s: stdout %q, stderr %q", wait, p.stdout.String(), p.stderr.String())
			}
		}()
	}
}

// A coordinator that falls silent while piton waits for the lock.
func TestCoordinatorFallsSilentDuringTheWait(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--coordinator", redis.URL(), "falls silent", "--", "sh", "-c", "echo ready; exec sleep 60")
	holder.says(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--ttl", "3s", "--wait", "2s", "--coordinator", "redis://"+proxy.Addr(), "falls silent", "--", "echo", "never")
	waiter.says(&waiter.stderr, "waiting for lock")
	proxy.Cut()
	waiter.exits(exitUnavailable)
	if s := waiter.stderr.String(); waiter.stdout.String() != "" || strings.Count(s, "\n") != 2 || !strings.Contains(s, "gave up after 2s") {
		t.Fatalf("stdout %q, stderr %q", waiter.stdout.String(), s)
	}
}

// A server that is away for a time does not end a wait.
func TestAWaitOutlastsItsServer(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--ttl", "5s", "--coordinator", redis.URL(), "outlasts", "--", "sh", "-c", "echo ready; exec sleep 60")
	holder.says(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--ttl", "5s", "--coordinator", "redis://"+proxy.Addr(), "outlasts", "--", "echo", "served")
	waiter.says(&waiter.stderr, "waiting for lock")
	proxy.Cut() // noticed at the latest when the lease that is waited for can be over
	waiter.says(&waiter.stderr, "is temporarily unavailable")
	proxy.Heal()
	if err := holder.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	waiter.exits(0)
	if got := waiter.stdout.String(); got != "served\n" {
		t.Errorf("stdout %q, stderr %q", got, waiter.stderr.String())
	}
}

// Who is tired of a server that hangs need not wait for it.
func TestAHangingServerHoldsNobody(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	p := start(t, nil, "run", "--coordinator", "redis://"+silent.Addr().String(), "l", "--", "true")
	c, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	began := time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	p.exits(exitSignal + int(syscall.SIGINT))
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("it ended %v after the signal", took)
	}
}

// The coordinator freezes while the command runs, which then ends by itself. piton gives the lock
// back for a few seconds, or until a signal comes; the command's exit code stays.
func TestAFrozenServerIsLeftToItself(t *testing.T) {
	for _, c := range []struct {
		name    string
		signal  syscall.Signal // 0: none
		atMost  time.Duration
		atLeast string
	}{{"patience", 0, 9 * time.Second, "0s"}, {"INT", syscall.SIGINT, 3 * time.Second, "0s"}, {"TERM", syscall.SIGTERM, 3 * time.Second, "0s"}, {"INT in at-least", syscall.SIGINT, 3 * time.Second, "1m"}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := servertest.StartRedis(t)
			end := filepath.Join(t.TempDir(), "end")
			p := start(t, nil, "run", "--coordinator", server.URL(), "--at-least", c.atLeast, "l", "--", "sh", "-c", "echo ready; while [ ! -e "+end+" ]; do sleep 0.02; done; exit 7")
			p.says(&p.stdout, "ready")
			server.Pause(t)
			if err := os.WriteFile(end, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			within(t, 20*time.Second, func() error {
				if left := p.living(); len(left) > 0 {
					return fmt.Errorf("still alive: %v", left)
				}
				return nil
			})
			began := time.Now()
			again := time.NewTicker(100 * time.Millisecond) // the first may come before piton has noticed the end
			defer again.Stop()
			for running := c.signal != 0; running; {
				_ = p.cmd.Process.Signal(c.signal)
				select {
				case <-p.ended:
					running = false
				case <-again.C:
				}
			}
			p.exits(7)
			if took := p.endedAt.Sub(began); took > c.atMost {
				t.Errorf("it ended %v later; want %v at most", took, c.atMost)
			}
			if s := p.stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, `lock "l" was not released and expires within 30s: `) || !strings.Contains(s, "not responding") {
				t.Errorf("stderr %q", s)
			}
			server.Resume(t)
		})
	}
}

// Who waits for a lock, and is tired of it, need not wait for a server that has frozen.
func TestAWaitForAFrozenServerIsInterrupted(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	holder := start(t, nil, "run", "--coordinator", server.URL(), "l", "--", "sh", "-c", "echo ready; exec sleep 60")
	holder.says(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--coordinator", server.URL(), "l", "--", "echo", "never")
	waiter.says(&waiter.stderr, "waiting for lock")
	server.Pause(t)
	began := time.Now()
	if err := waiter.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	waiter.exits(exitSignal + int(syscall.SIGINT))
	if took := waiter.endedAt.Sub(began); took > 3*time.Second {
		t.Errorf("it ended %v after the signal", took)
	}
	server.Resume(t)
}
