// Package supervise runs a command while holding a lease.
//
// [Acquire] waits for the lock. A [Supervisor] then runs the command, forwards signals to it, stops
// it if the lease is lost, and releases the lock. Supervisors exist only on Unix.
package supervise

import (
	"context"
	"errors"
	"time"

	"github.com/pitonlock/piton"
)

// ProbeTimeout limits a final request to a coordinator that may be unresponsive.
const ProbeTimeout = time.Second

// retryDelay is the pause between attempts while the coordinator is unavailable.
const retryDelay = 500 * time.Millisecond

// A WaitPolicy controls how [Acquire] waits.
type WaitPolicy struct {
	Timeout     time.Duration    // 0 means no limit
	IsTransient func(error) bool // reports whether an outage is worth waiting out
	OnOutage    func(error)      // called for the first such outage
}

var errWaitTimeout = errors.New("timed out waiting for the lock")

// Acquire waits for a lock, retrying through transient outages of the coordinator. After the
// timeout it makes one last attempt, so that the error describes the current holder or outage.
func Acquire(
	ctx context.Context, locker *piton.Locker, lock string, policy WaitPolicy,
) (lease *piton.Lease, timedOut bool, err error) {
	waitCtx := ctx
	if policy.Timeout > 0 {
		var cancel context.CancelFunc
		waitCtx, cancel = context.WithTimeoutCause(ctx, policy.Timeout, errWaitTimeout)
		defer cancel()
	}
	for attempt := 0; ; attempt++ {
		lease, err = locker.Acquire(waitCtx, lock)
		retryable := errors.Is(err, piton.ErrUnavailable) && policy.IsTransient(err)
		if !retryable || waitCtx.Err() != nil {
			break
		}
		if attempt == 0 {
			policy.OnOutage(err)
		}
		select {
		case <-time.After(retryDelay):
		case <-waitCtx.Done():
		}
	}
	if !errors.Is(err, errWaitTimeout) {
		return lease, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	lease, err = locker.TryAcquire(ctx, lock)
	return lease, err != nil, err
}
