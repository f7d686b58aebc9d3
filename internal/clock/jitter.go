package clock

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

var repeatable atomic.Bool

// Repeatable prepares the process for deterministic simulations under testing/synctest. Jitter
// becomes a function of the current time, and new clocks ignore the machine's boot clock.
func Repeatable() { repeatable.Store(true) }

// Around returns a random duration in [d/2, 3d/2), so that clients do not retry in lockstep.
// It panics unless d is positive.
func Around(d time.Duration) time.Duration {
	if repeatable.Load() {
		return d/2 + time.Duration(rand.New(rand.NewPCG(0, uint64(time.Now().UnixNano()))).Int64N(int64(d)))
	}
	return d/2 + rand.N(d)
}
