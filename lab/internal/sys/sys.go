// Package sys contains the lab's operating system dependencies.
package sys

import "time"

// A Clock measures time since a starting point. Unlike a time.Time, it stays monotonic when it is
// passed to another process on the same machine.
type Clock time.Duration

// StartClock returns a clock that starts now.
func StartClock() Clock { return Clock(Monotonic()) }

// Now returns the time since the clock started.
func (c Clock) Now() time.Duration { return Monotonic() - time.Duration(c) }
