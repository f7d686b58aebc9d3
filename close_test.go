package piton_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

func TestCloseWaitsForTheWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		started, ended := make(chan struct{}), make(chan time.Time, 1)
		result := make(chan error, 1)
		go func() {
			result <- l.Do(t.Context(), "a", func(ctx context.Context, _ *piton.Lease) error {
				close(started)
				<-ctx.Done()
				if !errors.Is(context.Cause(ctx), piton.ErrClosed) {
					t.Errorf("the work was canceled with %v", context.Cause(ctx))
				}
				advance(4 * time.Second)
				if !isHeld(t, c, "a") {
					t.Error("the lock was released before the work returned")
				}
				ended <- time.Now()
				return nil
			})
		}()
		<-started
		next := make(chan time.Time, 1)
		other := newLocker(t, c.Coordinator)
		go func() {
			lease := acquire(t, other, "a")
			next <- time.Now()
			release(t, lease)
		}()
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := <-result; err != nil {
			t.Errorf("Do: %v", err)
		}
		if last, first := <-ended, <-next; first.Before(last) {
			t.Errorf("the next holder began %v before the end of the work", last.Sub(first))
		}
		if _, err := l.Acquire(t.Context(), "a"); !errors.Is(err, piton.ErrClosed) {
			t.Errorf("Acquire after Close: %v", err)
		}
		if err := l.Close(t.Context()); err != nil {
			t.Errorf("a second Close: %v", err)
		}
	})
}

func TestCloseCancelsWaiters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		lease := acquire(t, newLocker(t, c.Coordinator), "a")
		l := newLocker(t, c)
		errs := make(chan error, 2)
		for range 2 {
			go func() {
				_, err := l.Acquire(t.Context(), "a")
				errs <- err
			}()
		}
		advance(time.Second)
		if err := l.Close(t.Context()); err != nil {
			t.Error(err)
		}
		for range 2 {
			if err := <-errs; !errors.Is(err, piton.ErrClosed) {
				t.Error(err)
			}
		}
		release(t, lease)
	})
}

func TestCloseReportsLocksInUse(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		l := newLocker(t, c)
		lease := acquire(t, l, "invoices/7")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := l.Close(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `"invoices/7"`) {
			t.Errorf("Close: %v", err)
		}
		if !errors.Is(lease.Err(), piton.ErrClosed) || !isHeld(t, c, "invoices/7") {
			t.Errorf("the lease is %v, held %v; want it ended, not released", lease.Err(), isHeld(t, c, "invoices/7"))
		}
		release(t, lease)
		if err := l.Close(t.Context()); err != nil || isHeld(t, c, "invoices/7") {
			t.Errorf("Close after the release: %v", err)
		}
	})
}

func TestCloseWaitsNoLongerThanTheLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := newLocker(t, newCoordinator())
		acquire(t, l, "a")
		start := time.Now()
		if err := l.Close(t.Context()); err != nil || time.Since(start) > ttl {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}
