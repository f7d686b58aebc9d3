//go:build unix && (!linux || piton_portable)

package group

import (
	"time"

	"golang.org/x/sys/unix"
)

// uptimeClock may or may not count time spent suspended, depending on the system.
const uptimeClock = unix.CLOCK_MONOTONIC

// maxAlarmDelay makes the watcher reread the clock soon after the machine wakes up. Go's timers
// stop while it is suspended.
const maxAlarmDelay = 100 * time.Millisecond

// An alarm is a timer on uptimeClock that may fire early.
type alarm struct{ *time.Timer }

func newAlarm() (*alarm, error) { return &alarm{time.NewTimer(maxAlarmDelay)}, nil }

// set makes the alarm fire no later than the given uptime.
func (a *alarm) set(at time.Duration) error {
	a.Reset(min(at-uptime(), maxAlarmDelay))
	return nil
}
