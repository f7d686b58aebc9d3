//go:build linux

package cli

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/group/grouptest"
)

func TestSignalsAreForwarded(t *testing.T) {
	t.Parallel()
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2} {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			// The signal goes to the process group, so the grandchild gets it too.
			p := start(t, []string{tempState(t)}, "run", "l", "--", "sh", "-c", fmt.Sprintf(
				`trap 'echo child; exit 9' %d; sh -c 'trap "echo grandchild; exit" %d; echo ready; while :; do sleep 0.1; done'; sleep 5`, s, s))
			p.waitOutput(&p.stdout, "ready")
			p.signal(s)
			p.wantExit(9)
			if out := p.stdout.String(); !strings.Contains(out, "grandchild") || !strings.Contains(out, "child\n") {
				t.Fatalf("stdout %q", out)
			}
			q := start(t, []string{tempState(t)}, "run", "l", "--", "sh", "-c", "echo ready; while :; do sleep 0.1; done")
			q.waitOutput(&q.stdout, "ready")
			q.signal(s)
			q.wantExit(128 + int(s))
		})
	}
}

// A command that ignores SIGTERM runs until the lease ends.
func TestLongTermStopsRenewal(t *testing.T) {
	t.Parallel()
	const ttl = 12 * time.Second
	env := []string{tempState(t)}
	began := time.Now()
	p := start(t, env, "run", "--ttl", ttl.String(), "l", "--", "sh", "-c", grouptest.StubbornTree)
	p.waitTree()
	p.signal(syscall.SIGTERM)
	p.waitGone(ttl + slack)
	if took := time.Since(began); took < ttl*2/3 {
		t.Errorf("killed after %v; want it to get the rest of a lease of %v", took, ttl)
	}
	p.wantExit(137)
	if s := p.stderr.String(); s != "piton: killed the command: it did not exit before the lease on \"l\" ran out\n" {
		t.Errorf("stderr %q", s)
	}
	start(t, env, "run", "--no-wait", "l", "--", "true").wantExit(0)
}

func TestSecondTermKillsAfterGrace(t *testing.T) {
	t.Parallel()
	env := []string{tempState(t)}
	const stubborn = `trap "echo terminating" TERM; echo ready; while :; do sleep 0.05; done`
	p := start(t, env, "run", "--ttl", "1h", "--stop-grace", "300ms", "l", "--", "sh", "-c", stubborn)
	p.waitOutput(&p.stdout, "ready")
	p.signal(syscall.SIGTERM)
	p.waitOutput(&p.stdout, "terminating") // two pending signals would be merged
	signaled := time.Now()
	p.signal(syscall.SIGTERM)
	p.wantExit(137)
	if took := time.Since(signaled); took < 300*time.Millisecond || took > 30*time.Second {
		t.Errorf("it took %v; want a little more than the grace of 300ms", took)
	}
	start(t, env, "run", "--no-wait", "l", "--", "true").wantExit(0)
}

func TestInterruptWhileWaiting(t *testing.T) {
	t.Parallel()
	env := []string{tempState(t)}
	holder := start(t, env, "run", "l", "--", "sh", "-c", "echo ready; while [ ! -e "+filepath.Join(t.TempDir(), "go")+" ]; do sleep 0.1; done")
	holder.waitOutput(&holder.stdout, "ready")
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		waiter := start(t, env, "run", "l", "--", "echo", "never")
		waiter.waitOutput(&waiter.stderr, "waiting for lock")
		waiter.signal(s)
		waiter.wantExit(128 + int(s))
		if waiter.stdout.String() != "" || strings.Count(waiter.stderr.String(), "\n") != 1 {
			t.Fatalf("stdout %q, stderr %q", waiter.stdout.String(), waiter.stderr.String())
		}
		if left := waiter.survivors(); len(left) > 0 {
			t.Fatalf("left over: %v", left)
		}
	}
	holder.signal(syscall.SIGTERM)
	holder.wantExit(143)
	// The interrupted waiters do not delay the next holder.
	next := start(t, env, "run", "--no-wait", "l", "--", "true")
	next.wantExit(0)
}

func TestStreamsPassThrough(t *testing.T) {
	t.Parallel()
	const size = 8 << 20
	cmd := pitonCommand([]string{tempState(t)}, "run", "l", "--", "cat")
	source := rand.NewChaCha8([32]byte{1})
	sent, received := sha256.New(), sha256.New()
	cmd.Stdin = io.TeeReader(io.LimitReader(source, size), sent)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n, err := io.Copy(received, out)
	if err := errors.Join(err, cmd.Wait()); err != nil {
		t.Fatal(err)
	}
	if n != size || !bytes.Equal(sent.Sum(nil), received.Sum(nil)) {
		t.Fatalf("received %d bytes of %d, or other ones", n, size)
	}
}

func TestCommandCanCloseStdout(t *testing.T) {
	t.Parallel()
	reader := pitonCommand([]string{tempState(t)}, "run", "l", "--", "sh", "-c", "exec >&-; echo closed >&2; while :; do sleep 0.1; done")
	out, err := reader.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := reader.Start(); err != nil {
		t.Fatal(err)
	}
	eof := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, out)
		eof <- err
	}()
	select {
	case err := <-eof:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(waitTimeout):
		t.Fatal("stdout is still open")
	}
	_ = reader.Process.Signal(syscall.SIGTERM)
	_ = reader.Wait()
}

func TestCommandDiesWithPiton(t *testing.T) {
	t.Parallel()
	p := start(t, []string{tempState(t)}, "run", "l", "--", "sh", "-c", grouptest.StubbornTree)
	p.waitTree()
	p.signal(syscall.SIGKILL)
	p.waitGone(slack) // long before the lease ends
}

func TestPasswordIsHiddenFromProcessList(t *testing.T) {
	t.Parallel()
	// An unresponsive server keeps piton running until its connect timeout.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p := start(t, nil, "run", "--coordinator", "redis://u:s3cret@"+l.Addr().String(), "l", "--", "env")
	eventually(t, waitTimeout, func() error {
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.cmd.Process.Pid))
		if err != nil {
			return err
		}
		if bytes.Contains(line, []byte("s3cret")) || !bytes.Contains(line, []byte("run\x00l\x00--\x00env")) {
			return fmt.Errorf("command line %q", line)
		}
		return nil
	})
	p.wantExit(69)
	if strings.Contains(p.stderr.String(), "s3cret") || !strings.Contains(p.stderr.String(), "accepts connections but does not respond") {
		t.Fatalf("stderr %q", p.stderr.String())
	}
}

// Three machines start the same short job at slightly different times.
func TestAtLeastRunsShortJobOnce(t *testing.T) {
	t.Parallel()
	env := []string{tempState(t)}
	job := []string{"run", "--no-wait", "--at-least", "1h", "job", "--", "sh", "-c", "echo $$; exit 3"}
	began := time.Now()
	first := start(t, env, job...)
	first.waitOutput(&first.stdout, "\n")
	eventually(t, waitTimeout, func() error {
		if _, err := os.Stat("/proc/" + strings.TrimSpace(first.stdout.String())); err == nil {
			return fmt.Errorf("the job runs")
		}
		return nil
	})
	for range 2 {
		start(t, env, job...).wantExit(exitHeld)
	}
	select {
	case <-first.ended:
		t.Errorf("the lock was kept for %v", time.Since(began))
	default:
	}
	first.signal(syscall.SIGTERM) // the machine shuts down
	first.wantExit(3)
	start(t, env, "run", "--no-wait", "job", "--", "true").wantExit(0)

	began = time.Now()
	start(t, env, "run", "--at-least", "1s", "job", "--", "true").wantExit(0)
	if took := time.Since(began); took < time.Second {
		t.Errorf("the lock was kept for %v; want at least a second", took)
	}
	start(t, env, "run", "--at-least", "-1s", "job", "--", "true").wantExit(exitUsage)
}

// The command and its arguments need not be UTF-8.
func TestArgumentsAreBytes(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "d\xff")
	program := filepath.Join(dir, "p\xfe")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(program, []byte("#!/bin/sh\nprintf '%s' \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	out, err := pitonCommand([]string{tempState(t)}, "run", "l", "--", program, "\xff\xfe--", "é").Output()
	if want := "\xff\xfe--é"; err != nil || string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestLockNameMustBeUTF8(t *testing.T) {
	t.Parallel()
	cmd := pitonCommand([]string{tempState(t)}, "run", "bad\xff", "--", "echo", "ran")
	out, err := cmd.CombinedOutput()
	if err == nil || cmd.ProcessState.ExitCode() != 64 || !strings.Contains(string(out), "not valid UTF-8") || strings.Contains(string(out), "ran\n") {
		t.Errorf("code %d, %q", cmd.ProcessState.ExitCode(), out)
	}
}
