package worker

import (
	"context"
	"database/sql"
	"errors"
	"sync/atomic"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/lab/internal/history"
)

// A pitonLocker implements [Sealed]. It wraps the storage guard in order to record every grant,
// including those that the Locker discards because their token is stale.
type pitonLocker struct {
	w          *worker
	locker     *piton.Locker
	disconnect func() error
	pending    atomic.Pointer[history.Event] // the Acquire request that has no response yet
}

func openPiton(ctx context.Context, w *worker) (locker, error) {
	b, err := connect.OpenCoordinator(ctx, w.Coordinator)
	if err != nil {
		return nil, err
	}
	l := &pitonLocker{w: w, disconnect: b.Close}
	l.locker, err = piton.New(b.Coordinator, piton.WithTTL(w.TTL), piton.WithGuards(l),
		piton.WithObserver(l.recordLoss), piton.WithOwner(Owner(w.Number)))
	return l, err
}

func (l *pitonLocker) acquire(ctx context.Context) (*lease, error) {
	l.beginAttempt()
	held, err := l.locker.Acquire(ctx, l.w.Lock)
	if err != nil {
		l.endAttempt(piton.Fence{}, err)
		return nil, err
	}
	fence := held.Fence()
	return &lease{
		Grant: Grant{
			Token:   int64(fence.Token),
			Held:    func(context.Context) bool { return held.Err() == nil },
			Release: held.Release,
		},
		holder: fence.Holder,
		// Ignore the lease's context: the point is that storage alone stops a stale write.
		tx: func(ctx context.Context, work func(context.Context, *sql.Tx) error) error {
			return l.w.store.Guard.Tx(ctx, held.Fence(), work)
		},
	}, nil
}

// Seal implements piton.Guard.
func (l *pitonLocker) Seal(ctx context.Context, f piton.Fence) error {
	l.endAttempt(f, nil)
	request := l.w.recordRequest(history.Storage,
		history.Event{Kind: history.Seal, Holder: f.Holder, Token: int64(f.Token)})
	err := l.w.store.Guard.Seal(ctx, f)
	if l.w.recordResponse(request, err, piton.ErrStale) {
		l.beginAttempt() // the Locker now requests a higher token
	}
	return err
}

func (l *pitonLocker) beginAttempt() {
	request := l.w.recordRequest(history.Coordinator, history.Event{Kind: history.Acquire})
	l.pending.Store(&request)
}

// endAttempt records the response to the pending request. There is none when a seal is retried.
func (l *pitonLocker) endAttempt(f piton.Fence, err error) {
	if call := l.pending.Swap(nil); call != nil {
		call.Holder, call.Token = f.Holder, int64(f.Token)
		l.w.recordResponse(*call, err)
	}
}

func (l *pitonLocker) recordLoss(e piton.Event) {
	if e.Kind == piton.EventLost {
		l.w.record(history.Event{Kind: history.Lost, Holder: e.Holder, Token: int64(e.Token), Text: e.Err.Error()})
	}
}

func (l *pitonLocker) close(ctx context.Context) error {
	return errors.Join(l.locker.Close(ctx), l.disconnect())
}
