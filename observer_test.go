package piton_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
)

// The observer calls back into the Locker, which would deadlock if a mutex were held.
func TestObserverReceivesLifecycleEvents(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		c.onRenew = func(ctx context.Context, n int, _ piton.Grant, call renewCall) (piton.Grant, error) {
			if n == 2 || n > 4 {
				return piton.Grant{}, errNetwork
			}
			return call(ctx)
		}
		s := &memGuard{mark: piton.Fence{Lock: "a", Token: 50, Holder: "x"}}
		var l *piton.Locker
		var mu sync.Mutex
		var seen []piton.EventKind
		observe := func(e piton.Event) {
			mu.Lock()
			seen = append(seen, e.Kind)
			mu.Unlock()
			if e.Lock != "a" || e.Holder == "" {
				t.Errorf("event %+v", e)
			}
			if e.Kind == piton.EventLost || e.Kind == piton.EventReleased {
				return
			}
			if _, err := l.TryAcquire(context.Background(), "a"); err == nil {
				t.Errorf("after %q the lock could be taken", e.Kind)
			}
		}
		var log bytes.Buffer
		l = newLocker(t, c, piton.WithGuards(s), piton.WithObserver(observe), piton.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		first, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "before", TTL: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		lease := acquire(t, l, "a")
		<-lease.Done()
		if got := lease.Release(t.Context()); !errors.Is(got, piton.ErrLost) {
			t.Errorf("released: %v", got)
		}
		want := []piton.EventKind{
			piton.EventWaiting, piton.EventRepaired, piton.EventAcquired, piton.EventRenewed, piton.EventRenewalFailed, piton.EventRenewed,
			piton.EventLost, piton.EventReleased,
		}
		synctest.Wait() // for observer calls in progress
		mu.Lock()
		defer mu.Unlock()
		kinds := slices.Compact(slices.Clone(seen))
		for i, k := range want {
			if !slices.Contains(kinds, k) {
				t.Errorf("no event %q (%d) in %v", k, i, kinds)
			}
		}
		for _, text := range []string{"piton: lost", "piton: repaired", "piton: renewal failed", "lock=a", errNetwork.Error()} {
			if !strings.Contains(log.String(), text) {
				t.Errorf("the log does not contain %q:\n%s", text, log.String())
			}
		}
		if first.Token >= lease.Token() {
			t.Errorf("token %d after %d", lease.Token(), first.Token)
		}
	})
}

func TestObserverCanRetryRelease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCoordinator()
		var up atomic.Bool
		c.onRelease = func(ctx context.Context, _ int, _ piton.Grant, call releaseCall) error {
			if !up.Load() {
				return errNetwork
			}
			return call(ctx)
		}
		var lease *piton.Lease
		again := make(chan error, 1)
		l := newLocker(t, c, piton.WithObserver(func(e piton.Event) {
			if e.Kind == piton.EventReleaseFailed && !up.Swap(true) {
				again <- lease.Release(t.Context())
			}
		}))
		lease = acquire(t, l, "a")
		if err := lease.Release(t.Context()); !errors.Is(err, piton.ErrUnavailable) {
			t.Error(err)
		}
		if err := <-again; err != nil {
			t.Errorf("the release from the observer: %v", err)
		}
	})
}
