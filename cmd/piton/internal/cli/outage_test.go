//go:build linux

package cli

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/group/grouptest"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
)

// beforeTimeout is just under the 5 s that piton waits for a server unless it is interrupted.
const beforeTimeout = 4500 * time.Millisecond

func TestLongPartitionStopsCommandBeforeNextHolder(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := startTree(t, "redis://"+proxy.Addr(), "cut off", grouptest.Tree)
	contender := start(t, nil, "run", "--coordinator", redis.URL(), "cut off", "--", "echo", "granted")
	contender.waitOutput(&contender.stderr, "waiting for lock")
	wantRenewed(t, holder)
	proxy.Cut()
	noOverlap(t, holder, contender, lossTTL)
	contender.wantExit(0)
	holder.wantExit(exitLost)
	if s := holder.stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, "the command was stopped") {
		t.Fatalf("stderr %q", s)
	}
}

// A frozen server still accepts connections, but never responds.
func TestLongFrozenCoordinatorStopsCommand(t *testing.T) {
	t.Parallel()
	redis := servertest.StartRedis(t)
	holder := startTree(t, redis.URL(), "l", grouptest.StubbornTree)
	wantRenewed(t, holder)
	redis.Pause(t)
	holder.waitGone(lossTTL + slack)
	redis.Resume(t)
	holder.wantExit(exitLost)
	start(t, nil, "run", "--wait", "1m", "--coordinator", redis.URL(), "l", "--", "true").wantExit(0)
}

func TestLongLossIsReportedBeforeRelease(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--ttl", lossTTL.String(), "--coordinator", "redis://"+proxy.Addr(), "said", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 600")
	holder.waitOutput(&holder.stdout, "\n")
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
	start(t, nil, "break", "said", "--coordinator", redis.URL(), "--token", strings.TrimSpace(holder.stdout.String())).wantExit(0)
	select {
	case <-paused:
	case <-time.After(waitTimeout):
		t.Error("no release")
	}
	holder.waitOutput(&holder.stderr, "; the command was stopped\n")
	resume(t, holder)
	holder.wantExit(exitLost)
}

// wantRenewed checks that the holder's process tree outlives the initial lease.
func wantRenewed(t *testing.T, holder *program) {
	t.Helper()
	<-time.After(lossTTL)
	if n := len(holder.survivors()); n < grouptest.TreeSize {
		t.Fatalf("only %d processes run; stderr %q", n, holder.stderr.String())
	}
}

// The initial connection times out regardless of --wait.
func TestLongCoordinatorUnresponsiveAtStart(t *testing.T) {
	t.Parallel()
	proxy := faultproxy.Start(t, servertest.SharedRedis(t).Addr())
	proxy.Cut()
	for _, wait := range []string{"--no-wait", "--wait=1s", "--wait=1h"} {
		p := start(t, nil, "run", "--coordinator", "redis://"+proxy.Addr(), wait, "silent", "--", "echo", "never")
		defer p.wantExit(exitUnavailable)
		defer func() {
			<-p.ended
			if p.stdout.String() != "" || strings.Count(p.stderr.String(), "\n") != 1 || !strings.Contains(p.stderr.String(), "is unreachable") {
				t.Errorf("%s: stdout %q, stderr %q", wait, p.stdout.String(), p.stderr.String())
			}
		}()
	}
}

func TestLongWaitTimesOutDuringOutage(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--coordinator", redis.URL(), "falls silent", "--", "sh", "-c", "echo ready; exec sleep 600")
	holder.waitOutput(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--ttl", "30s", "--wait", "10s", "--coordinator", "redis://"+proxy.Addr(), "falls silent", "--", "echo", "never")
	waiter.waitOutput(&waiter.stderr, "waiting for lock")
	proxy.Cut()
	waiter.wantExit(exitUnavailable)
	if s := waiter.stderr.String(); waiter.stdout.String() != "" || strings.Count(s, "\n") != 2 || !strings.Contains(s, "gave up after 10s") {
		t.Fatalf("stdout %q, stderr %q", waiter.stdout.String(), s)
	}
}

func TestLongWaitSurvivesOutage(t *testing.T) {
	t.Parallel()
	redis := servertest.SharedRedis(t)
	proxy := faultproxy.Start(t, redis.Addr())
	holder := start(t, nil, "run", "--ttl", lossTTL.String(), "--coordinator", redis.URL(), "outlasts", "--", "sh", "-c", "echo ready; exec sleep 600")
	holder.waitOutput(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--ttl", lossTTL.String(), "--coordinator", "redis://"+proxy.Addr(), "outlasts", "--", "echo", "served")
	waiter.waitOutput(&waiter.stderr, "waiting for lock")
	proxy.Cut() // the waiter notices at its next poll
	waiter.waitOutput(&waiter.stderr, "is temporarily unavailable")
	proxy.Heal()
	holder.signal(syscall.SIGINT)
	waiter.wantExit(0)
	if got := waiter.stdout.String(); got != "served\n" {
		t.Errorf("stdout %q, stderr %q", got, waiter.stderr.String())
	}
}

func TestInterruptWhileConnecting(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	p := start(t, nil, "run", "--coordinator", "redis://"+listener.Addr().String(), "l", "--", "true")
	c, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	began := time.Now()
	p.signal(syscall.SIGINT)
	p.wantExit(exitSignal + int(syscall.SIGINT))
	if took := p.endedAt.Sub(began); took > beforeTimeout {
		t.Errorf("it ended %v after the signal", took)
	}
}

// piton gives up on the release after a timeout or a signal, and keeps the command's exit code.
func TestLongReleaseTimesOut(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		signal  syscall.Signal // 0 for none
		atMost  time.Duration
		atLeast string
	}{
		{"timeout", 0, 5*time.Second + slack, "0s"},
		{"INT", syscall.SIGINT, beforeTimeout, "0s"},
		{"TERM", syscall.SIGTERM, beforeTimeout, "0s"},
		{"INT during at-least", syscall.SIGINT, beforeTimeout, "1m"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := servertest.StartRedis(t)
			end := filepath.Join(t.TempDir(), "end")
			p := start(t, nil, "run", "--coordinator", server.URL(), "--at-least", c.atLeast, "l", "--", "sh", "-c", "echo ready; while [ ! -e "+end+" ]; do sleep 0.1; done; exit 7")
			p.waitOutput(&p.stdout, "ready")
			server.Pause(t)
			if err := os.WriteFile(end, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			p.waitGone(waitTimeout)
			began := time.Now()
			ticker := time.NewTicker(100 * time.Millisecond) // early signals go to the command
			defer ticker.Stop()
			for running := c.signal != 0; running; {
				_ = p.cmd.Process.Signal(c.signal)
				select {
				case <-p.ended:
					running = false
				case <-ticker.C:
				}
			}
			p.wantExit(7)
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

func TestInterruptWhileWaitingOnFrozenServer(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	holder := start(t, nil, "run", "--coordinator", server.URL(), "l", "--", "sh", "-c", "echo ready; exec sleep 600")
	holder.waitOutput(&holder.stdout, "ready")
	waiter := start(t, nil, "run", "--coordinator", server.URL(), "l", "--", "echo", "never")
	waiter.waitOutput(&waiter.stderr, "waiting for lock")
	server.Pause(t)
	began := time.Now()
	waiter.signal(syscall.SIGINT)
	waiter.wantExit(exitSignal + int(syscall.SIGINT))
	if took := waiter.endedAt.Sub(began); took > beforeTimeout {
		t.Errorf("it ended %v after the signal", took)
	}
	server.Resume(t)
}
