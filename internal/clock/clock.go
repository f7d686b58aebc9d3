// Package clock measures elapsed time for lease deadlines, including time spent suspended.
//
// On Linux, Go's monotonic clock stops while the machine is suspended, but the coordinator's does
// not. A resumed laptop or VM would consider a long-expired lease valid, so this package adds the
// time by which CLOCK_BOOTTIME is ahead. Other systems use the monotonic clock alone. The wall
// clock is never used, because it can jump.
package clock

import (
	"sync/atomic"
	"time"
)

// minSuspend is the smallest lead of the boot clock that counts as a suspend. The two clocks are
// not read at the same instant, so smaller differences are noise.
const minSuspend = time.Millisecond

// bootReadInterval limits how often the boot clock is read, because that takes a system call.
// Suspending a machine takes longer than this, so the first reading after a resume is fresh.
const bootReadInterval = time.Millisecond

// A Clock measures the time since its creation. It is safe for concurrent use.
type Clock struct {
	start        time.Time
	boot         func() (time.Duration, bool)
	startBoot    time.Duration
	suspended    atomic.Int64 // total time suspended, as of lastBootRead
	lastBootRead atomic.Int64 // monotonic time since start
}

// New returns a clock that starts at zero and uses the machine's boot clock, if it has one.
func New() *Clock {
	if repeatable.Load() {
		return NewWith(nil)
	}
	return NewWith(bootTime)
}

// NewWith is like New with a custom boot clock, which returns false if it cannot be read.
// If boot is nil, only the monotonic clock is used.
func NewWith(boot func() (time.Duration, bool)) *Clock {
	c := &Clock{boot: boot}
	if boot != nil {
		var ok bool
		if c.startBoot, ok = boot(); !ok {
			c.boot = nil
		}
	}
	c.start = time.Now()
	return c
}

// Now returns the time since the clock was created. It never decreases.
func (c *Clock) Now() time.Duration {
	mono := time.Since(c.start)
	if c.boot == nil {
		return mono
	}
	if mono-time.Duration(c.lastBootRead.Load()) >= bootReadInterval {
		boot, ok := c.boot()
		mono = time.Since(c.start)
		if suspended := boot - c.startBoot - mono; ok && suspended >= minSuspend {
			c.recordSuspend(suspended)
		}
		c.lastBootRead.Store(int64(mono)) // last, so callers that skip the read see the suspend
	}
	return mono + time.Duration(c.suspended.Load())
}

// recordSuspend raises the total time suspended. Among concurrent calls, the largest value wins.
func (c *Clock) recordSuspend(suspended time.Duration) {
	for {
		old := c.suspended.Load()
		if int64(suspended)-old < int64(minSuspend) || c.suspended.CompareAndSwap(old, int64(suspended)) {
			return
		}
	}
}

// CountsSleep reports whether the clock includes time spent suspended. Go's timers do not, so a
// caller that waits for a deadline must also poll Now.
func (c *Clock) CountsSleep() bool { return c.boot != nil }
