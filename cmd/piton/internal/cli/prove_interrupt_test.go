//go:build linux

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

var endlessFaults = []string{"--faults", "pause worker 1", "--duration", "1h"}

func TestLongProveInterrupted(t *testing.T) {
	t.Parallel()
	expectProveCleansUp(t, endlessFaults, func(p *program) {
		_ = p.cmd.Process.Signal(syscall.SIGINT)
		p.wantExit(exitSignal + int(syscall.SIGINT))
		if s := p.stdout.String(); !strings.Contains(s, "\nverdict: ") || !strings.Contains(p.stderr.String(), "interrupted") {
			t.Errorf("no verdict: stdout %q, stderr %q", s, p.stderr.String())
		}
	})
}

// expectProveCleansUp calls stop while a proof with its own servers has a paused worker. No process
// may survive, and no files may remain after the next run.
func expectProveCleansUp(t *testing.T, args []string, stop func(*program)) {
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o711); err != nil { // servers may run as another user
		t.Fatal(err)
	}
	env := []string{"TMPDIR=" + dir}
	prove := []string{"prove", "--servers", "--coordinator", "redis", "--storage", "sqlite"}
	p := start(t, env, append(prove, args...)...)
	eventually(t, 2*time.Minute, p.findPausedWorker)
	if len(processesIn(t, dir)) == 0 {
		t.Error("no server is running in the directory")
	}
	stop(p)
	<-p.ended
	eventually(t, time.Minute, func() error {
		if left := append(processesIn(t, dir), p.survivors()...); len(left) > 0 {
			return fmt.Errorf("processes %v are left", left)
		}
		return nil
	})
	start(t, env, append(prove, "--faults", "flush")...).wantExit(0)
	for _, pattern := range []string{"piton-prove-*/run-*", "piton-prove-at-*"} {
		if left, err := filepath.Glob(filepath.Join(dir, pattern)); err != nil || len(left) > 0 {
			t.Errorf("left: %v %v", left, err)
		}
	}
}

// The verdict is still printed, and errors name the server's address rather than a proxy's.
func TestLongProveServerDies(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"scripted": {"--rounds", "1000"},
		"faults":   {"--faults", "pause worker 1; partition worker 1 from coordinator", "--duration", "1h"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis := servertest.StartRedis(t)
			p := start(t, []string{"TMPDIR=" + t.TempDir()}, append([]string{"prove", "--coordinator", redis.URL()}, args...)...)
			eventually(t, time.Minute, p.findPausedWorker)
			redis.Kill(t)
			p.wantExit(exitUnavailable)
			stderr := p.stderr.String()
			if s := p.stdout.String(); !strings.Contains(s, "\nverdict: unknown - ") || !strings.Contains(stderr, "the next run on this machine removes them") {
				t.Errorf("stdout %q, stderr %q", s, stderr)
			}
			for _, address := range regexp.MustCompile(`127\.0\.0\.1:\d+`).FindAllString(stderr, -1) {
				if address != redis.Addr() {
					t.Errorf("%s is not the address of the server, which is %s: %s", address, redis.Addr(), stderr)
				}
			}
		})
	}
}

// findPausedWorker returns an error unless one of the workers is paused.
func (p *program) findPausedWorker() error {
	for _, pid := range p.survivors() {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && strings.Contains(string(stat), ") T ") {
			return nil
		}
	}
	return fmt.Errorf("no worker is paused; stderr %q", p.stderr.String())
}

// processesIn returns the processes whose working directory is below dir.
func processesIn(t *testing.T, dir string) (found []int) {
	t.Helper()
	links, err := filepath.Glob("/proc/[0-9]*/cwd")
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		var pid int
		if target, err := os.Readlink(link); err != nil || !strings.HasPrefix(target, dir+"/") {
			continue
		}
		if _, err := fmt.Sscanf(link, "/proc/%d/cwd", &pid); err == nil {
			found = append(found, pid)
		}
	}
	return found
}
