//go:build unix

package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/group/grouptest"
	"github.com/pitonlock/piton/internal/process"
)

// A program is a running piton process.
type program struct {
	t              *testing.T
	cmd            *exec.Cmd
	mark           string
	stdout, stderr buffer
	ended          chan struct{}
	endedAt        time.Time
}

// A buffer is a bytes.Buffer that is safe for concurrent use.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// tempState returns an environment entry that selects a new embedded coordinator.
func tempState(t *testing.T) string { return "XDG_STATE_HOME=" + t.TempDir() }

func pitonCommand(env []string, args ...string) *exec.Cmd {
	exe, err := os.Executable()
	if err != nil {
		panic(err)
	}
	cmd := exec.Command(exe, args...)
	// A race-enabled binary otherwise sleeps for a second at exit.
	cmd.Env = append(append(os.Environ(), "PITON_TEST_MAIN=1", "GORACE=atexit_sleep_ms=0"), env...)
	return cmd
}

func start(t *testing.T, env []string, args ...string) *program {
	t.Helper()
	p := &program{t: t, ended: make(chan struct{})}
	p.mark = grouptest.NewMark()
	p.cmd = pitonCommand(append(slices.Clip(env), p.mark), args...)
	p.cmd.Stdout, p.cmd.Stderr = &p.stdout, &p.stderr
	p.cmd.WaitDelay = 10 * time.Second
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait()
		p.endedAt = time.Now()
		close(p.ended)
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		for _, pid := range p.survivors() {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
		<-p.ended
	})
	return p
}

// survivors returns the live processes of the command, wherever they are in the process tree.
func (p *program) survivors() []int {
	return grouptest.Survivors(p.mark, p.cmd.Process.Pid)
}

// waitTimeout limits waits for events that normally come promptly.
const waitTimeout = 2 * time.Minute

// waitTree waits until the command, a grouptest.Tree, has started all its processes.
func (p *program) waitTree() {
	p.t.Helper()
	p.waitOutput(&p.stdout, "ready")
	eventually(p.t, waitTimeout, func() error {
		if n := len(p.survivors()); n < grouptest.TreeSize {
			return fmt.Errorf("only %d processes run; stderr %q", n, p.stderr.String())
		}
		return nil
	})
}

// waitGone waits up to d for all processes of the command to exit.
func (p *program) waitGone(d time.Duration) {
	p.t.Helper()
	eventually(p.t, d, func() error {
		if left := p.survivors(); len(left) > 0 {
			return fmt.Errorf("still alive after %v: %v", d, left)
		}
		return nil
	})
}

func (p *program) signal(sig os.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		p.t.Fatalf("%v; stderr %q", err, p.stderr.String())
	}
}

func (p *program) waitOutput(stream *buffer, text string) {
	p.t.Helper()
	eventually(p.t, waitTimeout, func() error {
		if !strings.Contains(stream.String(), text) {
			return fmt.Errorf("%q not seen; stdout %q, stderr %q", text, p.stdout.String(), p.stderr.String())
		}
		return nil
	})
}

func (p *program) wantExit(want int) {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(waitTimeout):
		p.t.Fatalf("still running; stdout %q, stderr %q", p.stdout.String(), p.stderr.String())
	}
	if got := p.cmd.ProcessState.ExitCode(); got != want {
		p.t.Fatalf("exit code %d, want %d; stderr %q", got, want, p.stderr.String())
	}
}

// eventually polls check. It fails only on an error from a call that began after d had passed.
func eventually(t *testing.T, d time.Duration, check func() error) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(d); ; <-tick.C {
		late := time.Now().After(end)
		err := check()
		if err == nil {
			return
		}
		if late {
			t.Fatal(err)
		}
	}
}

// suspend suspends piton.
func suspend(t *testing.T, p *program) {
	t.Helper()
	if err := process.Pause(p.cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
}

// resume does not wait to see piton running, because it may exit immediately.
func resume(t *testing.T, p *program) {
	t.Helper()
	p.signal(syscall.SIGCONT)
}
