package piton

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A release does not retry for long, because the grant expires within a TTL anyway.
const (
	releaseTimeout     = 6 * time.Second
	maxReleaseAttempts = 3
)

// Release stops renewal, cancels the lease's context with [ErrReleased] and releases the lock.
// Call it only after the work has finished: guards keep admitting the fence until the next
// holder seals them. It is safe to call Release more than once.
//
// The request is sent even if ctx is already done; ctx limits only the wait for the response.
//
// Release returns a [*LostError] if the lease had already been lost, in which case another
// holder's work may have overlapped with the caller's. The error wraps [ErrUnavailable] if the
// request fails and [ErrUnknown] if ctx is done first. In those two cases the lock expires
// within one TTL, and calling Release again retries.
func (l *Lease) Release(ctx context.Context) error {
	leaseErr := l.Err()
	l.locker.scheduler.end(l, ErrReleased)
	err := l.release(ctx)
	if err == nil && asLost(leaseErr) != nil {
		return leaseErr
	}
	return err
}

// release releases the grant, one call at a time. It runs on the caller's goroutine unless it
// has to wait for another release or outlive ctx.
func (l *Lease) release(ctx context.Context) error {
	tracked := l.locker.tasks.startFollowUp()
	if !l.releaseMu.TryLock() {
		return l.releaseInBackground(ctx, nil, tracked)
	}
	op := l.beginRelease(ctx)
	if op != nil && !op.run(ctx.Done()) {
		return l.releaseInBackground(ctx, op, tracked)
	}
	return l.finishRelease(op, tracked)
}

// releaseInBackground completes op in a new goroutine and waits for it until ctx is done. A nil
// op means that the release has not begun, because another one holds releaseMu.
func (l *Lease) releaseInBackground(ctx context.Context, op *releaseOp, tracked bool) error {
	done := make(chan error, 1)
	go func() {
		if op == nil {
			l.releaseMu.Lock()
			op = l.beginRelease(ctx)
		}
		if op != nil {
			op.run(nil)
		}
		done <- l.finishRelease(op, tracked)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("piton: releasing lock %q: %w: %w", l.Fence().Lock, ErrUnknown, context.Cause(ctx))
	}
}

// beginRelease sends the first request, or returns nil if the lease is already released.
// The caller holds releaseMu.
func (l *Lease) beginRelease(ctx context.Context) *releaseOp {
	l.releaseStarted.Store(true)
	if l.released {
		return nil
	}
	return l.locker.startRelease(ctx, *l.grant.Load())
}

// finishRelease unlocks releaseMu and returns the outcome of op, or that of the earlier release
// if op is nil. If tracked, it also ends the task that release started.
func (l *Lease) finishRelease(op *releaseOp, tracked bool) error {
	if tracked {
		defer l.locker.tasks.done()
	}
	if op == nil {
		defer l.releaseMu.Unlock()
		return l.releaseErr
	}
	kind, err := l.recordRelease(op)
	l.releaseMu.Unlock() // before emit, because the observer may call Release
	l.locker.emit(newEvent(kind, op.grant.Fence, 0, err))
	return err
}

// recordRelease updates the lease with the outcome of op. The caller holds releaseMu.
func (l *Lease) recordRelease(op *releaseOp) (EventKind, error) {
	if op.missedResponse {
		l.maybeReleased.Store(true)
	}
	if !op.responded() {
		time.AfterFunc(l.timeLeft(), l.untrack) // without a retry, Close waits until the deadline
		return EventReleaseFailed, fmt.Errorf("piton: releasing lock %q: %w: %w", op.grant.Lock, ErrUnavailable, op.err)
	}
	l.released, l.releaseErr = true, op.err
	if l.maybeReleased.Load() && asLost(context.Cause(l.ctx)) == nil {
		// The lease was valid until we released it, and an earlier request may have freed the
		// lock. Finding a new holder now is therefore no sign of a loss.
		l.releaseErr = nil
	}
	l.untrack()
	l.locker.queue.notify(op.grant.Lock)
	return EventReleased, l.releaseErr
}

// A releaseOp calls Coordinator.Release and retries while the outcome is unknown. It is
// resumable, so that a background goroutine can take over when the caller stops waiting.
type releaseOp struct {
	coord    Coordinator
	grant    Grant
	ctx      context.Context // never canceled
	deadline time.Time       // for all attempts together

	attempts       int
	backoff        <-chan time.Time // fires when the next attempt is due
	missedResponse bool             // some attempt failed, but may have taken effect
	err            error            // result of the latest attempt

	// The attempt in flight, if any.
	response chan error
	timedOut <-chan struct{}
	cancel   context.CancelFunc
}

// startRelease sends the first attempt. It uses the values of ctx and ignores its cancellation.
func (l *Locker) startRelease(ctx context.Context, g Grant) *releaseOp {
	op := &releaseOp{
		coord:    l.coord,
		grant:    g,
		ctx:      context.WithoutCancel(ctx),
		deadline: time.Now().Add(min(releaseTimeout, l.ttl)),
	}
	op.send()
	return op
}

// send starts an attempt. Its timeout is two thirds of the remaining time, which tolerates a slow
// coordinator and still leaves time to retry a hung request.
func (op *releaseOp) send() {
	ctx, cancel := context.WithTimeout(op.ctx, time.Until(op.deadline)*2/3)
	response := make(chan error, 1)
	go func() {
		growStack()
		response <- op.coord.Release(ctx, op.grant)
	}()
	op.attempts++
	op.response, op.timedOut, op.cancel = response, ctx.Done(), cancel
}

// run drives the release until it finishes or interrupt is closed, and reports whether it
// finished. If it did not, run must be called again.
func (op *releaseOp) run(interrupt <-chan struct{}) bool {
	for {
		select {
		case <-interrupt:
			return false
		case <-op.backoff:
			op.send()
			continue
		case op.err = <-op.response:
		case <-op.timedOut:
			op.err = context.DeadlineExceeded
		}
		op.cancel()
		op.response, op.timedOut = nil, nil
		if op.responded() {
			return true
		}
		op.missedResponse = true
		if op.attempts == maxReleaseAttempts || time.Until(op.deadline) <= 0 {
			return true
		}
		op.backoff = time.After(20 * time.Millisecond << (2 * (op.attempts - 1))) // 20 ms, 80 ms
	}
}

// responded reports whether the latest attempt had a definite outcome.
func (op *releaseOp) responded() bool { return op.err == nil || errors.Is(op.err, ErrLost) }
