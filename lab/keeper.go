//go:build linux

package lab

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/lab/internal/history"
)

// keeper is a worker's side of one protection.
type keeper interface {
	// acquire waits for the lock. It records what it asks the coordinator.
	acquire(ctx context.Context) (held, error)
	close(ctx context.Context) error
}

// held is one acquisition.
type held interface {
	holder() string
	token() int64
	// held is the check that the worker makes before it writes.
	held() bool
	// tx runs a transaction as the protection has them. Its error is errRefused,
	// piton.ErrStale or piton.ErrNotSealed where the storage said no.
	tx(ctx context.Context, work func(context.Context, tx) error) error
	release(ctx context.Context) error
}

// tx is a transaction, and whether the protection consists of comparing tokens in its statements.
type tx struct {
	*sql.Tx
	compare bool
}

func openKeeper(ctx context.Context, w *worker) (keeper, error) {
	for _, p := range w.peers {
		if p.Name == w.Protection {
			lock, err := p.Open(w.Coordinator, w.Lock, w.TTL)
			return &peerKeeper{w, p, lock}, err
		}
	}
	if w.Protection != Sealed {
		s, err := openServer(ctx, w.Coordinator, w.Prefix)
		if err != nil {
			return nil, err
		}
		w.closers = append(w.closers, s.close)
		return usualKeeper{w, s.lock(w.Lock)}, nil
	}
	b, err := connect.OpenCoordinator(ctx, w.Coordinator)
	if err != nil {
		return nil, err
	}
	w.closers = append(w.closers, b.Close)
	k := &sealedKeeper{worker: w}
	k.locker, err = piton.New(b.Coordinator, piton.WithTTL(w.TTL), piton.WithGuards(k), piton.WithObserver(k.observe),
		piton.WithOwner(ownerName(w.Worker)))
	return k, err
}

// usualKeeper is the protections "none" and "compare".
type usualKeeper struct {
	*worker
	lock usual
}

type usualHeld struct {
	*usualLease
	keeper usualKeeper
	number int64
}

func (k usualKeeper) close(context.Context) error { return nil }

func (k usualKeeper) acquire(ctx context.Context) (held, error) {
	_, answer := k.ask(history.Event{Kind: history.Acquire, To: history.Coordinator})
	l, err := acquireUsual(ctx, k.lock, k.TTL)
	if err != nil {
		answer(history.Unknown, history.Event{Text: err.Error()})
		return nil, err
	}
	h := usualHeld{l, k, 0}
	if k.Protection == Compare {
		if h.number, err = k.lock.count(ctx); err != nil {
			answer(history.Unknown, history.Event{Text: err.Error()})
			return nil, errors.Join(err, l.release(ctx))
		}
	}
	answer(history.Grant, history.Event{Holder: h.holder(), Token: h.number})
	return h, nil
}

func (h usualHeld) holder() string { return h.owner }
func (h usualHeld) token() int64   { return h.number }

func (h usualHeld) tx(ctx context.Context, work func(context.Context, tx) error) error {
	return h.keeper.store.inTx(ctx, func(t *sql.Tx) error { return work(ctx, tx{t, h.keeper.Protection == Compare}) })
}

// sealedKeeper is Piton. It is its own guard, to see what the coordinator granted.
type sealedKeeper struct {
	*worker
	locker *piton.Locker

	mu     sync.Mutex // the locker seals in another goroutine
	answer answer     // to the attempt that is out
}

type sealedHeld struct {
	*piton.Lease
	keeper *sealedKeeper
}

func (k *sealedKeeper) attempt() {
	_, answer := k.ask(history.Event{Kind: history.Acquire, To: history.Coordinator})
	k.mu.Lock()
	defer k.mu.Unlock()
	k.answer = answer
}

// answered records the answer to the attempt that is out, if there is one.
func (k *sealedKeeper) answered(kind history.Kind, more history.Event) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.answer != nil {
		k.answer(kind, more)
		k.answer = nil
	}
}

func (k *sealedKeeper) acquire(ctx context.Context) (held, error) {
	k.attempt()
	lease, err := k.locker.Acquire(ctx, k.Lock)
	if err != nil {
		k.answered(history.Unknown, history.Event{Text: err.Error()})
		return nil, err
	}
	return sealedHeld{lease, k}, nil
}

// Seal is called with each grant. When the storage has seen a higher token, the locker
// asks the coordinator again.
func (k *sealedKeeper) Seal(ctx context.Context, f piton.Fence) error {
	fence := history.Event{Kind: history.Seal, To: history.Storage, Holder: f.Holder, Token: int64(f.Token)}
	k.answered(history.Grant, history.Event{Holder: fence.Holder, Token: fence.Token}) // unless this seal is tried again
	_, answer := k.ask(fence)
	err := k.store.guard.Seal(ctx, f)
	switch {
	case err == nil:
		answer(history.Done, history.Event{})
	case errors.Is(err, piton.ErrStale):
		answer(history.Refused, history.Event{Text: err.Error()})
		k.attempt()
	default:
		answer(history.Unknown, history.Event{Text: err.Error()})
	}
	return err
}

func (k *sealedKeeper) observe(e piton.Event) {
	if e.Kind == piton.EventLost {
		k.saw(history.Event{Kind: history.Lost, Holder: e.Holder, Token: int64(e.Token), Text: e.Err.Error()})
	}
}

func (k *sealedKeeper) close(ctx context.Context) error { return k.locker.Close(ctx) }

func (h sealedHeld) holder() string { return h.Fence().Holder }
func (h sealedHeld) token() int64   { return int64(h.Token()) }
func (h sealedHeld) held() bool     { return h.Err() == nil }

// tx leaves the lease's context aside: the storage alone shall say no.
func (h sealedHeld) tx(ctx context.Context, work func(context.Context, tx) error) error {
	return h.keeper.store.guard.Tx(ctx, h.Fence(), func(ctx context.Context, t *sql.Tx) error { return work(ctx, tx{t, false}) })
}

func (h sealedHeld) release(ctx context.Context) error { return h.Release(ctx) }

func ownerName(worker int) string { return fmt.Sprintf("piton prove, worker %d", worker) }
