//go:build linux && !piton_portable

package cli

import (
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

// Only Linux ends the servers of a process that had no chance to clean up.
func TestLongProveKilled(t *testing.T) {
	t.Parallel()
	kill := func(p *program) { _ = p.cmd.Process.Kill() }
	t.Run("during faults", func(t *testing.T) {
		t.Parallel()
		expectProveCleansUp(t, endlessFaults, kill)
	})
	t.Run("during a script", func(t *testing.T) {
		t.Parallel()
		expectProveCleansUp(t, []string{"--rounds", "1000"}, kill)
	})
	t.Run("by repeated interrupts", func(t *testing.T) {
		t.Parallel()
		expectProveCleansUp(t, endlessFaults, func(p *program) {
			servertest.Eventually(t, time.Minute, func() bool {
				return p.cmd.Process.Signal(syscall.SIGINT) != nil
			}, "piton exits")
		})
	})
}
