//go:build unix

package group

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// shouldPassTerminal reports whether a new command should become the foreground job: this process
// is in the foreground and stdout is not a pipe. In "piton run ... | less" the pager needs the
// terminal, so the command gets it only on demand.
func shouldPassTerminal() bool {
	foreground, err := unix.IoctlGetInt(0, unix.TIOCGPGRP)
	if err != nil || foreground != ownGroup() {
		return false
	}
	info, err := os.Stdout.Stat()
	return err != nil || info.Mode()&os.ModeNamedPipe == 0
}

// passTerminal moves the terminal from the watcher's parent to the process group pgid, and
// reports whether that group now has it.
func passTerminal(tty *os.File, pgid int) bool {
	if tty == nil {
		return false
	}
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return false
	}
	if foreground == pgid {
		return true
	}
	parent, err := unix.Getpgid(os.Getppid())
	return err == nil && foreground == parent && setForeground(tty, pgid) == nil
}

// reclaimTerminal takes the terminal back from the finished command's process group pgid, or from
// any group that no longer exists.
func reclaimTerminal(pgid int) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer tty.Close()
	foreground, err := unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
	if err == nil && (foreground == pgid || syscall.Kill(-foreground, 0) == syscall.ESRCH) {
		_ = setForeground(tty, ownGroup())
	}
}

// setForeground is tcsetpgrp for a background process, which SIGTTOU would otherwise suspend.
// It is called only after the command has started, so the ignored signal is not inherited.
func setForeground(tty *os.File, pgid int) error {
	signal.Ignore(syscall.SIGTTOU)
	return unix.IoctlSetPointerInt(int(tty.Fd()), unix.TIOCSPGRP, pgid)
}

func ownGroup() int {
	pgid, _ := unix.Getpgid(0) // cannot fail for the calling process
	return pgid
}
