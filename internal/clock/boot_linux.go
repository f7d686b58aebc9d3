package clock

import (
	"syscall"
	"time"
	"unsafe"
)

// clockBoottime is CLOCK_BOOTTIME, a monotonic clock that includes suspend. See clock_gettime(2).
const clockBoottime = 7

// SinceBoot reads CLOCK_BOOTTIME.
func SinceBoot() (time.Duration, error) {
	var ts syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		return 0, errno
	}
	return time.Duration(ts.Nano()), nil
}

func bootTime() (time.Duration, bool) {
	d, err := SinceBoot()
	return d, err == nil
}
