package piton_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

const ttl = 30 * time.Second // the default

// A hookedCoordinator counts the calls to a memlock coordinator and lets a test intercept them.
// Each hook receives the 1-based call number and a function that makes the real call.
type hookedCoordinator struct {
	*memlock.Coordinator
	onAcquire func(ctx context.Context, n int, r piton.Request, call acquireCall) (piton.Grant, error)
	onRenew   func(ctx context.Context, n int, g piton.Grant, call renewCall) (piton.Grant, error)
	onRelease func(ctx context.Context, n int, g piton.Grant, call releaseCall) error

	mu                           sync.Mutex
	acquires, renewals, releases int
}

type (
	acquireCall func(context.Context) (piton.Grant, error)
	renewCall   func(context.Context) (piton.Grant, error)
	releaseCall func(context.Context) error
)

func (t *hookedCoordinator) next(counter *int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	*counter++
	return *counter
}

func (t *hookedCoordinator) count(counter *int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return *counter
}

func (t *hookedCoordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	n := t.next(&t.acquires)
	call := func(ctx context.Context) (piton.Grant, error) { return t.Coordinator.Acquire(ctx, r) }
	if t.onAcquire == nil {
		return call(ctx)
	}
	return t.onAcquire(ctx, n, r, call)
}

func (t *hookedCoordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	n := t.next(&t.renewals)
	call := func(ctx context.Context) (piton.Grant, error) { return t.Coordinator.Renew(ctx, g) }
	if t.onRenew == nil {
		return call(ctx)
	}
	return t.onRenew(ctx, n, g, call)
}

func (t *hookedCoordinator) Release(ctx context.Context, g piton.Grant) error {
	n := t.next(&t.releases)
	call := func(ctx context.Context) error { return t.Coordinator.Release(ctx, g) }
	if t.onRelease == nil {
		return call(ctx)
	}
	return t.onRelease(ctx, n, g, call)
}

var errNetwork = errors.New("connection reset by peer")

// hang blocks without honoring any context, like a stalled socket.
func hang(d time.Duration) { time.Sleep(d) }

// advance moves the fake clock forward.
func advance(d time.Duration) { time.Sleep(d) }

// bubble runs f under synctest. Afterward it advances time until all hung calls have returned, so
// any goroutine that remains is a leak and fails the test.
func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { hang(3 * time.Hour) })
		f(t)
	})
}

func newCoordinator() *hookedCoordinator { return &hookedCoordinator{Coordinator: memlock.New()} }

// newLocker returns a Locker that must close cleanly at the end of the test.
func newLocker(t *testing.T, c piton.Coordinator, opts ...piton.Option) *piton.Locker {
	t.Helper()
	l, err := piton.New(c, append([]piton.Option{piton.WithBootClock(nil)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if err := l.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return l
}

func acquire(t *testing.T, l *piton.Locker, lock string) *piton.Lease {
	t.Helper()
	lease, err := l.Acquire(t.Context(), lock)
	if err != nil {
		t.Fatal(err)
	}
	return lease
}

func release(t *testing.T, lease *piton.Lease) {
	t.Helper()
	if err := lease.Release(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func remaining(t *testing.T, c piton.Inspector, lock string) time.Duration {
	t.Helper()
	held, _, err := c.Get(context.Background(), lock)
	if err != nil {
		t.Fatal(err)
	}
	return held.Remaining
}

func isHeld(t *testing.T, c piton.Inspector, lock string) bool {
	t.Helper()
	_, ok, err := c.Get(context.Background(), lock)
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// waitForLoss waits until the lease is lost and returns how long that took.
func waitForLoss(t *testing.T, lease *piton.Lease) (time.Duration, *piton.LostError) {
	t.Helper()
	start := time.Now()
	<-lease.Done()
	took := time.Since(start)
	var lost *piton.LostError
	if err := lease.Err(); !errors.As(err, &lost) {
		t.Fatalf("the lease ended with %v; want a *LostError", err)
	}
	if cause := context.Cause(lease.Context()); cause != error(lost) {
		t.Fatalf("the context's cause is %v; want %v", cause, lost)
	}
	return took, lost
}
