package guardsql

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/pitonlock/piton"
)

// defaultTimeout applies when the context has no lease and no deadline. It is the default TTL.
const defaultTimeout = 30 * time.Second

// Timeouts are enforced by the server, so that a holder frozen inside a transaction cannot block
// its successor forever. Zero leaves a setting unchanged. All nonzero fields must be equal,
// because the PostgreSQL admissions send a single value.
type Timeouts struct {
	LockWait  time.Duration // waiting for a lock
	Idle      time.Duration // between statements
	Statement time.Duration // running one statement
	Network   time.Duration // waiting for the client to read a large result
}

// TimeoutsFor returns the timeouts for a transaction that the guard begins: the time until the
// lease deadline or the deadline of ctx, whichever is earlier. It fails if no time is left.
func TimeoutsFor(ctx context.Context) (Timeouts, error) {
	if err := context.Cause(ctx); err != nil {
		return Timeouts{}, err
	}
	left, known := piton.TimeLeft(ctx)
	if deadline, ok := ctx.Deadline(); ok {
		if d := time.Until(deadline); !known || d < left {
			left, known = d, true
		}
	}
	switch {
	case !known:
		return Timeouts{LockWait: defaultTimeout, Idle: defaultTimeout, Network: defaultTimeout}, nil
	case left <= 0:
		return Timeouts{}, fmt.Errorf("the lease or context has expired: %w", context.DeadlineExceeded)
	}
	return Timeouts{LockWait: left, Idle: left, Statement: left, Network: left}, nil
}

// LeaseTimeouts returns the timeouts for a transaction that the caller began: the time until the
// lease deadline, or none if ctx has no lease.
func LeaseTimeouts(ctx context.Context) Timeouts {
	if left, ok := piton.TimeLeft(ctx); ok {
		left = max(left, time.Millisecond)
		return Timeouts{LockWait: left, Idle: left, Statement: left, Network: left}
	}
	return Timeouts{}
}

// Millis converts d to a server timeout. It rounds up because 0 disables a timeout, and caps the
// result at the largest value that servers accept.
func Millis(d time.Duration) int64 {
	return min(int64((d+time.Millisecond-1)/time.Millisecond), math.MaxInt32)
}
