//go:build linux

// These tests observe processes through /proc. Run them with -tags piton_portable to cover the
// portable implementation.

package group

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/group/grouptest"
	osprocess "github.com/pitonlock/piton/internal/process"
)

const (
	// margin is far longer than in production, so that processes die before the deadline even on
	// an overloaded machine. It does not slow the tests down: none waits for the deadline itself.
	margin = 12 * time.Second
	// grace sends SIGTERM shortly before SIGKILL.
	grace   = margin + 300*time.Millisecond
	timeout = time.Minute
)

// The test binary also acts as the holder, which is the caller of Start, and as its watcher.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 2 && os.Args[1] == WatchArg:
		os.Exit(Watch())
	case len(os.Args) == 4 && os.Args[1] == "hold":
		holderMain(os.Args[2], os.Args[3])
	default:
		m.Run()
	}
}

// outcome is a Result in a form that survives JSON.
type outcome struct {
	Exit    int
	Overdue bool
	Error   string
	EndedAt time.Duration // uptime
}

// holderMain runs script with a distant deadline. It prints the watcher's pid, then applies and
// echoes each deadline read from stdin, and prints the outcome once stdin is closed.
func holderMain(graceText, script string) {
	grace, _ := time.ParseDuration(graceText)
	g, err := Start(Command{
		Path: "/bin/sh", Args: []string{"sh", "-c", "exec >&2 2>/dev/null;" + script},
		Env: os.Environ(), Grace: grace, Margin: margin, Deadline: time.Now().Add(24 * time.Hour),
	})
	if err != nil {
		panic(err)
	}
	for started := false; !started; <-time.After(pollInterval) {
		g.mu.Lock()
		started = g.pgid != 0 || g.finished
		g.mu.Unlock()
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	_ = out.Encode(g.watcher)
	for deadline := time.Duration(0); in.Decode(&deadline) == nil; {
		left := deadline - uptime()
		g.SetDeadline(time.Now().Add(left))
		_ = out.Encode(deadline)
	}
	<-g.Done()
	r := g.Result()
	o := outcome{Exit: r.Status.ExitStatus(), Overdue: r.Overdue, EndedAt: uptime()}
	if r.Err != nil {
		o.Error = r.Err.Error()
	}
	_ = out.Encode(o)
}

// A holder is a running holderMain.
type holder struct {
	t            *testing.T
	pid, watcher int
	mark         string
	in           io.WriteCloser
	out          *json.Decoder
}

// startHolder returns when script has printed "ready" and has at least size processes.
func startHolder(t *testing.T, grace time.Duration, script string, size int) *holder {
	t.Helper()
	h := &holder{t: t, mark: grouptest.NewMark()}
	cmd := exec.Command("/proc/self/exe", "hold", grace.String(), script)
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0", h.mark)
	stdin, err := cmd.StdinPipe()
	h.must(err)
	stdout, err := cmd.StdoutPipe()
	h.must(err)
	stderr, err := cmd.StderrPipe()
	h.must(err)
	h.must(cmd.Start())
	h.pid, h.in, h.out = cmd.Process.Pid, stdin, json.NewDecoder(stdout)
	hung := time.AfterFunc(2*timeout, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() {
		hung.Stop()
		_ = cmd.Process.Kill()
		for _, pid := range h.survivors() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		_ = cmd.Wait()
	})
	h.must(h.out.Decode(&h.watcher))
	if line, err := bufio.NewReader(stderr).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the command printed %q (%v), want ready", line, err)
	}
	h.waitFor("the processes to start", uptime()+timeout, func() bool {
		return len(h.survivors()) >= size
	})
	return h
}

func (h *holder) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *holder) survivors() []int { return grouptest.Survivors(h.mark, h.pid) }

// expireIn sets the deadline to d from now and returns it as an uptime.
func (h *holder) expireIn(d time.Duration) (deadline time.Duration) {
	h.t.Helper()
	fmt.Fprintln(h.in, int64(uptime()+d))
	h.must(h.out.Decode(&deadline))
	return deadline
}

// waitFor fails only if cond is false in a call that began after deadline.
func (h *holder) waitFor(what string, deadline time.Duration, cond func() bool) {
	h.t.Helper()
	for now := uptime(); !cond(); now = uptime() {
		if now > deadline {
			h.t.Fatalf("timed out waiting for %s; alive: %v", what, h.survivors())
		}
		<-time.After(50 * time.Millisecond)
	}
}

func (h *holder) wantGoneBy(deadline time.Duration) {
	h.t.Helper()
	h.waitFor("the processes to die", deadline, func() bool { return len(h.survivors()) == 0 })
}

func (h *holder) outcome() (o outcome) {
	h.t.Helper()
	h.must(h.in.Close())
	h.must(h.out.Decode(&o))
	return o
}

func TestProcessesDieBeforeDeadline(t *testing.T) {
	t.Parallel()
	h := startHolder(t, grace, grouptest.StubbornTree, grouptest.TreeSize)
	deadline := h.expireIn(grace)
	h.wantGoneBy(deadline)
	if o := h.outcome(); !o.Overdue || o.EndedAt > deadline {
		t.Fatalf("outcome %+v; want overdue before %v", o, deadline)
	}
}

func TestHolderKilled(t *testing.T) {
	t.Parallel()
	h := startHolder(t, time.Hour, grouptest.StubbornTree, grouptest.TreeSize)
	h.must(syscall.Kill(h.pid, syscall.SIGKILL))
	h.wantGoneBy(uptime() + timeout) // without waiting out the grace period
	h.waitFor("the watcher to exit", uptime()+timeout, func() bool {
		return !osprocess.Alive(h.watcher)
	})
}

func TestHolderSuspended(t *testing.T) {
	t.Parallel()
	h := startHolder(t, grace, grouptest.StubbornTree, grouptest.TreeSize)
	h.must(osprocess.Pause(h.watcher)) // so that it acts only once the holder is suspended
	deadline := h.expireIn(grace)
	h.must(osprocess.Pause(h.pid))
	h.must(syscall.Kill(h.watcher, syscall.SIGCONT))
	h.wantGoneBy(deadline - margin/4)
	h.must(syscall.Kill(h.pid, syscall.SIGCONT))
	if o := h.outcome(); !o.Overdue {
		t.Fatalf("outcome %+v; want overdue", o)
	}
}

func TestWatcherKilled(t *testing.T) {
	t.Parallel()
	h := startHolder(t, time.Hour, grouptest.StubbornTree, grouptest.TreeSize)
	h.must(syscall.Kill(h.watcher, syscall.SIGKILL))
	h.wantGoneBy(uptime() + timeout)
	if o := h.outcome(); o.Error == "" {
		t.Fatalf("outcome %+v; want an error", o)
	}
}

func TestWatcherSuspended(t *testing.T) {
	t.Parallel()
	h := startHolder(t, grace, grouptest.StubbornTree, grouptest.TreeSize)
	h.must(osprocess.Pause(h.watcher))
	h.wantGoneBy(h.expireIn(margin / 2))
	if o := h.outcome(); !o.Overdue {
		t.Fatalf("outcome %+v; want overdue", o)
	}
}

func TestLeftoversDieWithCommand(t *testing.T) {
	t.Parallel()
	script := `sleep 600 & trap "" TERM; (` + grouptest.Detach + ` sleep 601 &); echo ready; exit 42`
	h := startHolder(t, 200*time.Millisecond, script, 0)
	if o := h.outcome(); o.Exit != 42 || o.Overdue || o.Error != "" {
		t.Fatalf("outcome %+v; want exit 42", o)
	}
	h.wantGoneBy(0)
}

func TestTermComesBeforeKill(t *testing.T) {
	t.Parallel()
	h := startHolder(t, time.Hour, `trap 'exit 7' TERM; echo ready; while :; do sleep 0.1; done`, 1)
	termAt := h.expireIn(time.Hour+time.Second) - time.Hour
	o := h.outcome()
	if o.Exit != 7 || !o.Overdue {
		t.Fatalf("outcome %+v; want overdue, with exit 7 from the trap", o)
	}
	if early := termAt - o.EndedAt; early > 500*time.Millisecond { // toUptime errs on the early side
		t.Fatalf("SIGTERM came %v before the grace period began", early)
	}
}

func TestProcessesForkedDuringShutdownDie(t *testing.T) {
	t.Parallel()
	// Each process responds to SIGTERM by forking one that ignores it.
	script := `for i in $(seq 20); do
		` + grouptest.Detach + ` sh -c '
			respawn() { trap "" TERM; ` + grouptest.Detach + ` sleep 601 & wait; }
			trap respawn TERM; sleep 600 & wait' &
		done; echo ready; wait`
	h := startHolder(t, grace, script, 41)
	h.wantGoneBy(h.expireIn(grace))
}
