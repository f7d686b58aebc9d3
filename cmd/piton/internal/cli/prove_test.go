package cli

import (
	"errors"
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

// A proof with servers of its own leaves none of them, however it ends: asked in good order,
// impatiently, or killed, of which the next one removes what is left.
func TestProofsThatAreCutShort(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(p *program){
		"once": func(p *program) {
			_ = p.cmd.Process.Signal(syscall.SIGINT)
			p.exits(exitSignal + int(syscall.SIGINT))
			if s := p.stdout.String(); !strings.Contains(s, "\nverdict: ") || !strings.Contains(p.stderr.String(), "interrupted") {
				p.t.Errorf("no verdict: stdout %q, stderr %q", s, p.stderr.String())
			}
		},
		"again and again": func(p *program) {
			within(p.t, 30*time.Second, func() error {
				if p.cmd.Process.Signal(syscall.SIGINT) == nil {
					return errors.New("still there")
				}
				return nil
			})
		},
		"killed":             func(p *program) { _ = p.cmd.Process.Kill() },
		"killed in a script": func(p *program) { _ = p.cmd.Process.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			if err := os.Chmod(filepath.Dir(folder), 0o711); err != nil { // servers may run as another user
				t.Fatal(err)
			}
			env := []string{"TMPDIR=" + folder}
			long := []string{"--faults", "pause worker 1", "--duration", "1h"}
			if strings.HasSuffix(name, "script") {
				long = []string{"--rounds", "1000"}
			}
			p := start(t, env, append([]string{"prove", "--servers", "--coordinator", "redis", "--storage", "sqlite"}, long...)...)
			within(t, time.Minute, p.standsStill)
			if len(processesIn(t, folder)) == 0 {
				t.Error("no server runs in the folder")
			}
			end(p)
			<-p.ended
			within(t, 20*time.Second, func() error {
				if left := append(processesIn(t, folder), p.living()...); len(left) > 0 {
					return fmt.Errorf("processes %v are left", left)
				}
				return nil
			})
			start(t, env, "prove", "--servers", "--coordinator", "redis", "--storage", "sqlite", "--faults", "flush").exits(0)
			for _, pattern := range []string{"piton-prove-*/run-*", "piton-prove-at-*"} {
				if left, err := filepath.Glob(filepath.Join(folder, pattern)); err != nil || len(left) > 0 {
					t.Errorf("left: %v %v", left, err)
				}
			}
		})
	}
}

// When a server of the user's dies, the rounds until then and the verdict are told all the same,
// and the server is named as the user knows it, also where a proxy stands before it.
func TestAServerDiesInAProof(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"scripted": {"--rounds", "1"},
		"faults":   {"--faults", "pause worker 1; partition worker 1 from coordinator", "--duration", "1h"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis := servertest.StartRedis(t)
			p := start(t, []string{"TMPDIR=" + t.TempDir()}, append([]string{"prove", "--coordinator", redis.URL()}, args...)...)
			within(t, time.Minute, p.standsStill)
			redis.Kill(t)
			p.exits(exitUnavailable)
			said := p.stderr.String()
			if s := p.stdout.String(); !strings.Contains(s, "\nverdict: unknown - ") || !strings.Contains(said, "are left there, which the next proof from here removes") {
				t.Errorf("stdout %q, stderr %q", s, said)
			}
			for _, address := range regexp.MustCompile(`127\.0\.0\.1:\d+`).FindAllString(said, -1) {
				if address != redis.Addr() {
					t.Errorf("%s is not the address of the server, which is %s: %s", address, redis.Addr(), said)
				}
			}
		})
	}
}

// standsStill is nil when a worker of p is stopped.
func (p *program) standsStill() error {
	for _, pid := range p.living() {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && strings.Contains(string(stat), ") T ") {
			return nil
		}
	}
	return fmt.Errorf("no worker stands still; stderr %q", p.stderr.String())
}

// processesIn are those whose working folder is below this one.
func processesIn(t *testing.T, folder string) (found []int) {
	t.Helper()
	links, err := filepath.Glob("/proc/[0-9]*/cwd")
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		var pid int
		if target, err := os.Readlink(link); err != nil || !strings.HasPrefix(target, folder+"/") {
			continue
		}
		if _, err := fmt.Sscanf(link, "/proc/%d/cwd", &pid); err == nil {
			found = append(found, pid)
		}
	}
	return found
}
