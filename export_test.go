package piton

import (
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

// WithBootClock replaces the boot clock, which synctest does not fake. A nil boot disables it.
func WithBootClock(boot func() (time.Duration, bool)) Option {
	return func(c *config) { c.clock = clock.NewWith(boot) }
}
