package piton_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

var errWork = errors.New("work failed")

func TestDoReturnsWorkError(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		for _, want := range []error{nil, errWork} {
			err := l.Do(t.Context(), "a", func(ctx context.Context, lease *piton.Lease) error {
				if f, ok := piton.FenceFromContext(ctx); !ok || f != lease.Fence() {
					t.Errorf("the work's context has fence %v", f)
				}
				return want
			})
			if err != want || isHeld(t, c, "a") {
				t.Errorf("Do: %v; want %v and the lock free", err, want)
			}
		}
	})
}

func TestDoRejectsNilWork(t *testing.T) {
	c := newCoordinator()
	if err := newLocker(t, c).Do(t.Context(), "a", nil); err == nil || c.count(&c.acquires) != 0 {
		t.Errorf("Do(nil): %v after %d requests; want an error and none", err, c.count(&c.acquires))
	}
}

// ReleaseAfterWork: the caller cancels while the work is running.
func TestDoCancelStopsRenewalAndReleasesAfterWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		errGone := errors.New("client hung up")
		for range 100 {
			ctx, cancel := context.WithCancelCause(t.Context())
			time.AfterFunc(15*time.Second, func() { cancel(errGone) })
			err := l.Do(ctx, "a", func(ctx context.Context, lease *piton.Lease) error {
				<-ctx.Done()
				if context.Cause(ctx) != errGone || lease.Err() != nil {
					t.Errorf("the work was canceled with %v, lease %v", context.Cause(ctx), lease.Err())
				}
				renewals := c.count(&c.renewals)
				advance(14 * time.Second) // rolling back
				if !isHeld(t, c, "a") || lease.Err() != nil {
					t.Error("the lock was released while the work was rolling back")
				}
				if n := c.count(&c.renewals); n != renewals {
					t.Errorf("%d renewals after the end", n-renewals)
				}
				return ctx.Err()
			})
			if !errors.Is(err, context.Canceled) || isHeld(t, c, "a") {
				t.Fatalf("Do: %v, held %v; want the work's error and a free lock", err, isHeld(t, c, "a"))
			}
		}
	})
}

func TestDoPropagatesDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := newLocker(t, newCoordinator()).Do(ctx, "a", func(work context.Context, _ *piton.Lease) error {
			want, _ := ctx.Deadline()
			if got, ok := work.Deadline(); !ok || !got.Equal(want) {
				t.Errorf("the work's deadline is %v; want %v", got, want)
			}
			<-work.Done()
			return context.Cause(work)
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func TestDoLosesLeaseIfWorkIgnoresCancel(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		ctx, cancel := context.WithCancel(t.Context())
		start := time.Now()
		time.AfterFunc(5*time.Second, cancel)
		var lostAt time.Duration
		err := newLocker(t, c).Do(ctx, "a", func(ctx context.Context, lease *piton.Lease) error {
			<-lease.Done()
			lostAt = time.Since(start)
			advance(time.Minute)
			return nil
		})
		if lostAt >= ttl || lostAt < ttl-time.Second || !errors.Is(err, piton.ErrLost) {
			t.Errorf("lost after %v, Do: %v", lostAt, err)
		}
	})
}

func TestDoReportsLostLease(t *testing.T) {
	for _, workErr := range []error{nil, errWork} {
		t.Run(fmt.Sprint(workErr), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCoordinator()
				err := newLocker(t, c).Do(t.Context(), "a", func(ctx context.Context, lease *piton.Lease) error {
					if _, err := c.Break(ctx, "a", lease.Token()); err != nil {
						t.Error(err)
					}
					<-ctx.Done()
					if !errors.Is(context.Cause(ctx), piton.ErrLost) {
						t.Errorf("the work's cause is %v", context.Cause(ctx))
					}
					return workErr
				})
				if !errors.Is(err, piton.ErrLost) || workErr != nil && !errors.Is(err, workErr) {
					t.Errorf("Do: %v", err)
				}
			})
		})
	}
}

func TestDoReleasesOnPanic(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		defer func() {
			if p := recover(); p != "oh" || isHeld(t, c, "a") {
				t.Errorf("recovered %v, held %v", p, isHeld(t, c, "a"))
			}
		}()
		_ = l.Do(t.Context(), "a", func(context.Context, *piton.Lease) error { panic("oh") })
	})
}
