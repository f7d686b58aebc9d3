package piton

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A Locker acquires locks from a coordinator and renews their leases. It is safe for concurrent
// use and can hold any number of locks, so a process normally needs only one.
type Locker struct {
	config
	coord     Coordinator
	scheduler *scheduler
	queue     localQueue
	tasks     taskGroup

	closing    context.Context // canceled with ErrClosed when Close is called
	beginClose context.CancelCauseFunc
}

// New returns a Locker that uses c. It does not contact the coordinator, and returns an error only
// if c is nil or an option is invalid.
func New(c Coordinator, opts ...Option) (*Locker, error) {
	if c == nil {
		return nil, errors.New("piton: nil coordinator")
	}
	config, err := newConfig(opts)
	if err != nil {
		return nil, err
	}
	l := &Locker{config: config, coord: c, tasks: taskGroup{drained: make(chan struct{})}}
	l.closing, l.beginClose = context.WithCancelCause(context.Background())
	l.scheduler = &scheduler{config: &l.config, clock: config.clock, coord: c}
	l.scheduler.batch, _ = c.(BatchRenewer)
	return l, nil
}

// Acquire waits for the named lock, seals the guards and returns a lease. The caller must call
// [Lease.Release]; [Locker.Do] does so automatically. Callers that share a Locker are served in
// arrival order. Locks are not reentrant.
//
// The context applies only to the acquisition: canceling it later does not end the lease. If ctx
// is done first, Acquire returns promptly with an error that wraps [context.Cause], and also
// [ErrUnavailable] if the coordinator appears to be down. A grant that arrives too late is
// released in the background.
//
// Acquire also fails with:
//   - [ErrUnavailable] after up to three failed requests or, once the coordinator has responded
//     during this call, after requests have failed for one TTL;
//   - [ErrStale] or the guard's error if a guard cannot be sealed;
//   - [ErrClosed] if the Locker is closed;
//   - the error from [ValidateLock] if the name is invalid.
func (l *Locker) Acquire(ctx context.Context, lock string) (*Lease, error) {
	return l.acquire(ctx, lock, true)
}

// TryAcquire is like [Locker.Acquire] but returns a [*HeldError] instead of waiting if the lock
// is held. It retries a failed request once.
func (l *Locker) TryAcquire(ctx context.Context, lock string) (*Lease, error) {
	return l.acquire(ctx, lock, false)
}

// Do acquires the named lock as [Locker.Acquire] does, calls work, and releases the lock when
// work returns or panics, even if ctx is done by then.
//
// The context passed to work is canceled when the lease is lost, ctx is done or the Locker is
// closed; [context.Cause] reports which. In the last two cases renewal stops, and work has the
// rest of the lease, normally about two thirds of the TTL or more, to roll back.
//
// Do returns work's error, joined with a [*LostError] if the lease was lost before work returned
// and with the error of a failed release. After a loss, another holder may have run concurrently,
// and only writes made through a guard were protected.
func (l *Locker) Do(ctx context.Context, lock string, work func(ctx context.Context, lease *Lease) error) (err error) {
	if work == nil {
		return errors.New("piton: nil work function")
	}
	if !l.tasks.start() {
		return ErrClosed
	}
	defer l.tasks.done()
	lease, err := l.Acquire(ctx, lock)
	if err != nil {
		return err
	}
	workCtx, cancelWork := context.WithCancelCause(lease.Context())
	defer cancelWork(nil)
	stop := context.AfterFunc(ctx, func() {
		// Without renewal, work that hangs during shutdown cannot hold the lock forever.
		l.scheduler.stop(lease)
		cancelWork(context.Cause(ctx))
	})
	defer stop()
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		workCtx, cancel = context.WithDeadline(workCtx, deadline)
		defer cancel()
	}
	defer func() {
		lost := lease.Err()
		releaseErr := lease.Release(context.WithoutCancel(ctx))
		// The work, the lease and the release may all report the same loss. Return it once.
		if asLost(lost) == nil || errors.Is(err, lost) {
			lost = nil
		}
		if errors.Is(releaseErr, ErrLost) && (lost != nil || errors.Is(err, ErrLost)) {
			releaseErr = nil
		}
		err = joinErrors(err, lost, releaseErr)
	}()
	return work(workCtx, lease)
}

// joinErrors is like errors.Join but does not wrap a single error.
func joinErrors(errs ...error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 1 {
		return errs[0]
	}
	return errors.Join(errs...)
}

// Close shuts down the Locker. Pending and future acquisitions fail with [ErrClosed], renewal
// stops, and the context of every lease is canceled with ErrClosed. Close then waits until every
// call to [Locker.Do] has returned and every lease has been released or has expired. It does not
// release leases itself, because their work may still be running.
//
// Close also waits for the cleanup of requests that got no response, which can take several
// seconds during an outage. Exiting sooner may leave a lock held for one TTL.
//
// If ctx is done first, the error wraps [context.Cause] and lists the locks still in use. Calling
// Close again resumes the wait. Close does not close the coordinator or the guards.
func (l *Locker) Close(ctx context.Context) error {
	if first := l.tasks.close(); first {
		l.beginClose(ErrClosed)
		l.scheduler.stopAll(ErrClosed)
	}
	select {
	case <-l.tasks.drained: // succeed even if ctx is already done
		return nil
	default:
	}
	select {
	case <-l.tasks.drained:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("piton: close: still in use: %s: %w", l.describeInUse(), context.Cause(ctx))
	}
}

func (l *Locker) describeInUse() string {
	names := l.scheduler.lockNames()
	if len(names) == 0 {
		return "a running work function or a pending request"
	}
	const maxNames = 5
	more := ""
	if len(names) > maxNames {
		more = fmt.Sprintf(" and %d more", len(names)-maxNames)
		names = names[:maxNames]
	}
	for i, name := range names {
		names[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(names, ", ") + more
}
