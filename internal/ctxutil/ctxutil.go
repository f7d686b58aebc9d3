// Package ctxutil has helpers for operations that a context can cancel.
package ctxutil

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Sleep waits until d has passed or ctx is done. It returns the cancellation cause, if any.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// WithCause adds the cancellation cause of ctx, such as a lost lease, to a non-nil err. Client
// libraries report only context.Canceled.
func WithCause(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, cause)
}
