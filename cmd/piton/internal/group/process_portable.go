//go:build unix && (!linux || piton_portable)

package group

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// zombieTimeout limits the wait for a process group to disappear after SIGKILL. Zombies count as
// members until init reaps them, which the init of a container may never do.
const zombieTimeout = time.Second

// POSIX has no subreapers, parent-death signals or process names.

func adoptOrphans() error               { return nil }
func setProcessName(string)             {}
func executablePath() (string, error)   { return os.Executable() }
func commandAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// A processSet is the command's process group. A process that calls setsid or setpgid escapes it.
type processSet struct {
	pgid     int // 0 if unknown or gone
	killedAt time.Time
}

// leaderExited does nothing: a group's ID stays reserved until its last member exits.
func (s *processSet) leaderExited() {}

func (s *processSet) signal(sig syscall.Signal) {
	if s.pgid != 0 && syscall.Kill(-s.pgid, sig) == syscall.ESRCH {
		s.pgid = 0 // the ID may be reused from now on
	}
}

func (s *processSet) kill() {
	s.signal(syscall.SIGKILL)
	if s.killedAt.IsZero() {
		s.killedAt = time.Now()
	}
}

// hasOrphans reports whether members remain although this process has no children left.
func (s *processSet) hasOrphans() bool {
	s.signal(0)
	onlyZombies := !s.killedAt.IsZero() && time.Since(s.killedAt) > zombieTimeout
	return s.pgid != 0 && !onlyZombies
}

func (s *processSet) String() string { return fmt.Sprint("process group ", s.pgid) }
