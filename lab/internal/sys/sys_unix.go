//go:build unix

package sys

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Supported reports whether the lab can run on this operating system.
const Supported = true

// Monotonic reads a clock that all processes on the machine share.
func Monotonic() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic("reading CLOCK_MONOTONIC: " + err.Error()) // POSIX requires this clock
	}
	return time.Duration(t.Nano())
}

// TryLock locks f exclusively until it is closed or the process exits. It does not wait.
func TryLock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }
