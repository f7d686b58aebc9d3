//go:build linux

package cli

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Three machines start the same short job, a little apart: it runs once, since the lock
// is kept for a while after it has ended.
func TestAShortJobOfSeveralClocksRunsOnce(t *testing.T) {
	env := []string{state(t)}
	job := []string{"run", "--no-wait", "--at-least", "1m", "job", "--", "sh", "-c", "echo $$; exit 3"}
	began := time.Now()
	first := start(t, env, job...)
	first.says(&first.stdout, "\n")
	within(t, 10*time.Second, func() error { // it has ended, and piton has taken note
		if _, err := os.Stat("/proc/" + strings.TrimSpace(first.stdout.String())); err == nil {
			return fmt.Errorf("the job runs")
		}
		return nil
	})
	for range 2 {
		start(t, env, job...).exits(exitHeld)
	}
	select {
	case <-first.ended:
		t.Errorf("the lock was kept for %v", time.Since(began))
	default:
	}
	_ = first.cmd.Process.Signal(syscall.SIGTERM) // the machine shuts down
	first.exits(3)
	start(t, env, "run", "--no-wait", "job", "--", "true").exits(0)

	began = time.Now()
	start(t, env, "run", "--at-least", "1s", "job", "--", "true").exits(0)
	if took := time.Since(began); took < time.Second {
		t.Errorf("the lock was kept for %v; want at least a second", took)
	}
	start(t, env, "run", "--at-least", "-1s", "job", "--", "true").exits(exitUsage)
}
