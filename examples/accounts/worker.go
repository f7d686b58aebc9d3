package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/pitonlock/piton"
)

// Work computes the amount to add to a balance. It may take longer than the TTL, because the lease
// is renewed in the background. It should return when ctx is done.
type Work func(ctx context.Context, balance int64) (amount int64, err error)

// Add returns a Work that waits for the think time and then adds a fixed amount.
func Add(amount int64, think time.Duration) Work {
	return func(ctx context.Context, _ int64) (int64, error) {
		select {
		case <-time.After(think):
			return amount, nil
		case <-ctx.Done(): // lease lost, or shutting down
			return 0, context.Cause(ctx)
		}
	}
}

// A Worker repeatedly updates one account, acquiring the account's lock for each update.
type Worker struct {
	Locker     *piton.Locker
	Repository *Repository
	Account    int64
	Every      time.Duration // delay between updates
	Work       Work
	Log        *slog.Logger
}

// Run updates the account until ctx is done, logging failed updates. It returns an error if the
// account does not exist, or if shutdown leaves the state of the transaction or the lock uncertain.
func (w *Worker) Run(ctx context.Context) error {
	for {
		err := w.updateOnce(ctx)
		uncertain := errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrUnavailable)
		switch {
		case errors.Is(err, ErrNoAccount), ctx.Err() != nil && uncertain:
			return err
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, piton.ErrUnknown): // may have committed, so it must not be retried
			w.Log.Error("outcome unknown", "err", err)
		case errors.Is(err, piton.ErrStale):
			w.Log.Warn("stale write rejected", "err", err)
		case errors.Is(err, piton.ErrLost):
			w.Log.Warn("lease lost", "err", err)
		case err != nil:
			w.Log.Warn("update failed", "err", err)
		}
		select {
		case <-time.After(w.Every):
		case <-ctx.Done():
			return nil
		}
	}
}

// updateOnce performs one read-modify-write under the lock.
func (w *Worker) updateOnce(ctx context.Context) error {
	return w.Locker.Do(ctx, LockName(w.Account), func(ctx context.Context, lease *piton.Lease) error {
		fence, log := lease.Fence(), w.Log.With("account", w.Account, "token", lease.Token())
		balance, err := w.Repository.ReadWithFencing(ctx, fence, w.Account)
		if err != nil {
			return err
		}
		log.Info("read", "balance", balance)
		amount, err := w.Work(ctx, balance)
		if err != nil {
			return err
		}
		err = w.Repository.MutateWithFencing(ctx, fence, w.Account, amount)
		switch {
		case err == nil:
			log.Info("changed", "balance", balance+amount)
		case ctx.Err() != nil && !errors.Is(err, piton.ErrUnknown):
			log.Info("rolled back", "cause", context.Cause(ctx))
		}
		return err
	})
}
