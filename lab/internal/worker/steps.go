package worker

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/store"
)

// do runs one step and records its events.
func (w *worker) do(ctx context.Context, step Step) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout+2*w.TTL)
	defer cancel()
	if w.lease == nil && step != Acquire {
		return errors.New("no lease")
	}
	switch step {
	case Acquire:
		return w.acquire(ctx)
	case Read:
		return w.read(ctx)
	case Check:
		return w.check(ctx)
	case Write:
		return w.write(ctx)
	case Release:
		return w.release(ctx)
	}
	return fmt.Errorf("unknown step %q", step)
}

func (w *worker) acquire(ctx context.Context) (err error) {
	if w.lease, err = w.locker.acquire(ctx); err != nil {
		return err
	}
	e := w.record(w.lease.event(history.Lease))
	err = w.lease.tx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return w.store.JournalLease(ctx, tx, e)
	})
	if err != nil {
		return errors.Join(err, w.release(ctx))
	}
	return nil
}

func (w *worker) read(ctx context.Context) (err error) {
	request := w.recordRequest(history.Storage, w.lease.event(history.Read))
	w.values, err = w.store.Read(ctx, w.Lock)
	w.recordResponse(request, err)
	return err
}

func (w *worker) check(ctx context.Context) error {
	e := w.lease.event(history.Held)
	e.At = w.Clock.Now() // a later timestamp could fall after the lease's end
	if !w.lease.Held(ctx) {
		return ErrNotHeld
	}
	w.record(e)
	return nil
}

func (w *worker) write(ctx context.Context) (err error) {
	request := w.lease.event(history.Write)
	if request.Values, err = w.nextValues(); err != nil {
		return err
	}
	request = w.recordRequest(history.Storage, request)
	err = w.lease.tx(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return w.store.Write(ctx, tx, request, w.lease.compare)
	})
	if w.recordResponse(request, err, store.ErrRejected, piton.ErrStale, piton.ErrNotSealed) {
		return ErrRejected
	}
	return err
}

func (w *worker) release(ctx context.Context) error {
	w.record(w.lease.event(history.WorkEnds))
	request := w.recordRequest(history.Coordinator, w.lease.event(history.Release))
	err := w.lease.Release(ctx)
	w.lease = nil
	if w.recordResponse(request, err, piton.ErrLost) {
		return nil // expected after a fault
	}
	return err
}
