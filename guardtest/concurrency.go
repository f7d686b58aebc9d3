package guardtest

import (
	"context"
	"errors"
	"fmt"
)

func checkParallelWriters(ctx context.Context, h Harness) error {
	return withStores(ctx, h, 2, func(s []Store) error {
		f := newFences("ParallelWriters", 3)[0]
		if err := seal(ctx, s[0], f); err != nil {
			return err
		}
		one, err := s[0].Begin(ctx, f)
		if err != nil {
			return err
		}
		defer func() { _ = one.Rollback(ctx) }()
		second := make(chan error, 1)
		go func() { second <- write(ctx, s[1], f, f.Lock+"/2", 2) }()
		returned, err := await(ctx, h.concurrentCallTimeout(), second)
		if returned && err != nil {
			return fmt.Errorf("second transaction of the holder: %w", err)
		}
		if !returned && !h.OneWriter {
			return errors.New("the second transaction of one holder waited for the first, which writes other data")
		}
		if err := errors.Join(one.Write(ctx, f.Lock+"/1", 1), one.Commit(ctx)); err != nil {
			return fmt.Errorf("first transaction of the holder: %w", err)
		}
		if !returned {
			if err := <-second; err != nil {
				return fmt.Errorf("second transaction of the holder, after the first: %w", err)
			}
		}
		return errors.Join(wantValue(ctx, s[0], f, f.Lock+"/1", 1), wantValue(ctx, s[0], f, f.Lock+"/2", 2))
	})
}

// checkSealsGetThrough runs a chain of overlapping transactions under the old fence. A seal that
// lets new transactions overtake it never finds the high-water mark unlocked.
func checkSealsGetThrough(ctx context.Context, h Harness) error {
	if h.OneWriter {
		return nil
	}
	return withStores(ctx, h, 2, func(s []Store) error {
		f := newFences("SealsGetThrough", 1, 2)
		if err := seal(ctx, s[0], f[0]); err != nil {
			return err
		}
		open, err := s[0].Begin(ctx, f[0])
		if err != nil {
			return err
		}
		sealed := make(chan error, 1)
		go func() { sealed <- s[1].Seal(ctx, f[1]) }()
		for n := 1; ; n++ {
			next := make(chan Tx, 1)
			go func() {
				tx, err := s[0].Begin(ctx, f[0])
				if err != nil {
					tx = nil
				}
				next <- tx
			}()
			returned, err := await(ctx, h.BlockedAfter/10, sealed)
			_ = open.Rollback(ctx)
			open = <-next
			if !returned && open != nil {
				continue
			}
			if open != nil {
				_ = open.Rollback(ctx)
			}
			if !returned { // the old holder is rejected by now
				err = <-sealed
			}
			if err != nil {
				return fmt.Errorf("seal during %d overlapping transactions: %w", n, err)
			}
			return nil
		}
	})
}
