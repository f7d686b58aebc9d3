package guardtest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
)

func checkNothingLeft(ctx context.Context, h Harness) error {
	return withStores(ctx, h, 1, func(s []Store) error {
		f := newFences("NothingLeft", 1)[0]
		stale := piton.Fence{Lock: f.Lock, Token: 1, Holder: randomHex(16)}
		for i := range 50 {
			f.Token, f.Holder = piton.Token(10+i), randomHex(16)
			future := piton.Fence{Lock: f.Lock, Token: f.Token + 1000, Holder: f.Holder}
			err := errors.Join(
				seal(ctx, s[0], f),
				seal(ctx, s[0], f),
				write(ctx, s[0], f, f.Lock, int64(i)),
				wantStale("seal", s[0].Seal(ctx, stale), stale, f),
				wantStale("write", tryBegin(ctx, s[0], stale), stale, f),
				wantNotSealed("write", tryBegin(ctx, s[0], future)),
			)
			if err != nil {
				return fmt.Errorf("round %d: %w", i+1, err)
			}
			dropped, err := s[0].Begin(ctx, f)
			if err != nil {
				return err
			}
			if err := dropped.Rollback(ctx); err != nil {
				return fmt.Errorf("rollback: %w", err)
			}
		}
		marks, err := h.Marks(ctx, f.Lock)
		if err != nil {
			return fmt.Errorf("counting marks: %w", err)
		}
		if marks != 1 {
			return fmt.Errorf("%d marks are left of one lock after 50 holders; want 1", marks)
		}
		return waitUntilIdle(ctx, h, s[0])
	})
}

// waitUntilIdle polls because some pools take connections back asynchronously.
func waitUntilIdle(ctx context.Context, h Harness, s Store) error {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	end := time.NewTimer(stepTimeout)
	defer end.Stop()
	for h.InUse(s) != 0 {
		select {
		case <-ticker.C:
		case <-end.C:
			return fmt.Errorf("%d transactions or connections are still open", h.InUse(s))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
