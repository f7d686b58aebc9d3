//go:build linux && !piton_portable

package group

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// uptimeClock keeps running while the machine is suspended, as a lease does.
const uptimeClock = unix.CLOCK_BOOTTIME

// An alarm is a timer on uptimeClock. Go's timers stop while the machine is suspended.
type alarm struct {
	fd int
	C  chan struct{}
}

// newAlarm returns an alarm that lasts as long as the process.
func newAlarm() (*alarm, error) {
	fd, err := unix.TimerfdCreate(uptimeClock, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, err
	}
	a := &alarm{fd: fd, C: make(chan struct{}, 1)}
	go func() {
		file := os.NewFile(uintptr(fd), "timerfd")
		var expirations [8]byte
		for {
			if _, err := file.Read(expirations[:]); err != nil {
				return
			}
			a.C <- struct{}{}
		}
	}()
	return a, nil
}

// set makes the alarm fire at the given uptime, or immediately if that has passed.
func (a *alarm) set(at time.Duration) error {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(int64(at), 1))} // 0 would disarm it
	return unix.TimerfdSettime(a.fd, unix.TFD_TIMER_ABSTIME, &spec, nil)
}
