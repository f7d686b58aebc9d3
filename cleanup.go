package piton

// This file releases grants that the caller of Acquire never sees. Each would otherwise block
// its lock for a TTL.

import (
	"context"
	"time"
)

// discard releases a lease that could not be sealed. It waits for the response, unless the
// acquisition is canceled, so that the lock is free when Acquire returns its error.
func (a *acquisition) discard(ctx context.Context, lease *Lease) {
	ctx, cancel := mergeCancel(ctx, a.closing)
	defer cancel()
	_ = lease.release(ctx)
	lease.untrack()
}

// cleanUp undoes an abandoned request in the background. It gives up the holder's place in the
// coordinator's queue and releases anything granted to an attempt that got no response.
func (a *acquisition) cleanUp(ctx context.Context, r Request) {
	attempts := a.pendingAttempts
	a.pendingAttempts = nil
	if len(attempts) == 0 && a.waiting.queuer == nil {
		return
	}
	a.tasks.background(func() {
		waitForAttempts(attempts, a.ttl)
		a.releaseHolder(ctx, r.Holder)
	})
}

// releaseLateGrants handles an attempt that timed out but reaches the coordinator after a retry
// has succeeded and its lease has been released. A lease that is lost but not yet released is
// left alone, because its work may still be running.
func (a *acquisition) releaseLateGrants(lease *Lease) {
	attempts := a.pendingAttempts
	a.pendingAttempts = nil
	if len(attempts) == 0 {
		return
	}
	a.tasks.background(func() {
		waitForAttempts(attempts, a.ttl)
		if lease.releaseStarted.Load() {
			lease.maybeReleased.Store(true) // this request may overtake the lease's own release
			a.releaseHolder(context.Background(), lease.Fence().Holder)
		}
	})
}

// waitForAttempts blocks until the driver has returned from every attempt or timeout elapses.
func waitForAttempts(attempts []<-chan result[Grant], timeout time.Duration) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for _, pending := range attempts {
		if pending == nil {
			continue
		}
		select {
		case <-pending:
		case <-timer.C:
			return
		}
	}
}

// releaseHolder releases any grant or queue position that holder has, even if ctx is done.
func (a *acquisition) releaseHolder(ctx context.Context, holder string) {
	anyToken := Fence{Lock: a.lock, Holder: holder}
	op := a.startRelease(ctx, Grant{Fence: anyToken})
	op.run(nil)
	if !op.responded() {
		a.emit(newEvent(EventReleaseFailed, anyToken, 0, op.err))
	}
	a.queue.notify(a.lock)
}
