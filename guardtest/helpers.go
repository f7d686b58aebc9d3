package guardtest

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pitonlock/piton"
)

// withStores opens n clients of the storage, calls fn and closes them.
func withStores(ctx context.Context, h Harness, n int, fn func(s []Store) error) (err error) {
	var stores []Store
	defer func() {
		for _, s := range stores {
			if c, ok := s.(io.Closer); ok {
				if closeErr := c.Close(); err == nil && closeErr != nil {
					err = fmt.Errorf("closing the store: %w", closeErr)
				}
			}
		}
	}()
	for range n {
		s, err := h.Open(ctx)
		if err != nil {
			return fmt.Errorf("opening the store: %w", err)
		}
		stores = append(stores, s)
	}
	return fn(stores)
}

func seal(ctx context.Context, s Store, f piton.Fence) error {
	if err := s.Seal(ctx, f); err != nil {
		return fmt.Errorf("seal with token %d: %w", f.Token, err)
	}
	return nil
}

// tryBegin returns the error of Begin. If f is admitted, it rolls back.
func tryBegin(ctx context.Context, s Store, f piton.Fence) error {
	tx, err := s.Begin(ctx, f)
	if err == nil {
		_ = tx.Rollback(ctx)
	}
	return err
}

// inTx runs fn in a transaction admitted under f and commits it.
func inTx(ctx context.Context, s Store, f piton.Fence, fn func(tx Tx) error) error {
	tx, err := s.Begin(ctx, f)
	if err != nil {
		return fmt.Errorf("begin with token %d: %w", f.Token, err)
	}
	if err := fn(tx); err != nil {
		_ = tx.Rollback(ctx)
		return fmt.Errorf("in the transaction with token %d: %w", f.Token, err)
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("commit with token %d: %w", f.Token, err)
	}
	return nil
}

func write(ctx context.Context, s Store, f piton.Fence, key string, value int64) error {
	return inTx(ctx, s, f, func(tx Tx) error { return tx.Write(ctx, key, value) })
}

func wantValue(ctx context.Context, s Store, f piton.Fence, key string, want int64) error {
	return inTx(ctx, s, f, func(tx Tx) error {
		got, err := tx.Read(ctx, key)
		if err == nil && got != want {
			err = fmt.Errorf("%s is %d; want %d", key, got, want)
		}
		return err
	})
}

// randomHex returns n random bytes in hexadecimal.
func randomHex(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// newFences returns a fence for each token, all for one new lock and with distinct holders.
func newFences(guarantee string, tokens ...piton.Token) []piton.Fence {
	lock := "guardtest/" + guarantee + "/" + randomHex(8)
	all := make([]piton.Fence, len(tokens))
	for i, token := range tokens {
		all[i] = piton.Fence{Lock: lock, Token: token, Holder: randomHex(16)}
	}
	return all
}

// wantStale accepts only a *piton.StaleError with exactly these fences.
func wantStale(what string, err error, f, mark piton.Fence) error {
	var stale *piton.StaleError
	switch {
	case err == nil:
		return fmt.Errorf("%s: accepted; want a *piton.StaleError, since the mark is %v", what, mark)
	case !errors.As(err, &stale) || !errors.Is(err, piton.ErrStale):
		return fmt.Errorf("%s: want a *piton.StaleError, got: %w", what, err)
	case stale.Fence != f || stale.Mark != mark:
		return fmt.Errorf("%s: the StaleError says fence %v and mark %v; want %v and %v",
			what, stale.Fence, stale.Mark, f, mark)
	}
	return nil
}

func wantNotSealed(what string, err error) error {
	switch {
	case err == nil:
		return fmt.Errorf("%s: admitted; want an error that wraps piton.ErrNotSealed", what)
	case !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale):
		return fmt.Errorf("%s: want an error that wraps piton.ErrNotSealed and not piton.ErrStale, got: %w", what, err)
	}
	return nil
}

func wantMark(ctx context.Context, s Store, want piton.Fence) error {
	mark, ok, err := s.Mark(ctx, want.Lock)
	switch {
	case err != nil:
		return fmt.Errorf("mark of %q: %w", want.Lock, err)
	case !ok:
		return fmt.Errorf("mark of %q: none; want %v", want.Lock, want)
	case mark != want:
		return fmt.Errorf("mark of %q: %v; want %v", want.Lock, mark, want)
	}
	return nil
}

// await waits up to timeout for a result or for cancellation. It returns false only on timeout.
func await(ctx context.Context, timeout time.Duration, result <-chan error) (returned bool, err error) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case err := <-result:
		return true, err
	case <-timer.C:
		return false, nil
	case <-ctx.Done():
		return true, ctx.Err()
	}
}
