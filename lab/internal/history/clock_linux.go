package history

import (
	"time"

	"golang.org/x/sys/unix"
)

// A Clock is the moment at which a laboratory began, in nanoseconds of CLOCK_MONOTONIC,
// which all processes of one machine share. It is handed to each of them.
type Clock int64

// StartClock begins at 0 now.
func StartClock() Clock { return Clock(monotonic()) }

// Now is what [Event.At] is at this moment.
func (c Clock) Now() time.Duration { return time.Duration(monotonic() - int64(c)) }

func monotonic() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic("reading CLOCK_MONOTONIC: " + err.Error()) // every Linux has it
	}
	return t.Nano()
}
