package raftkvtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// Timeout bounds the wait for something that should happen at once.
const Timeout = 40 * time.Second

// QueueJumper is the lock value of a client that ignores the queue, for [Client.PutLock].
const QueueJumper = `{"holder":"jumper","owner":"queue jumper","ttl":"1m"}`

// Must stops the test if any error is not nil.
func Must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// Request returns a request with a TTL of a minute.
func Request(lock, holder string) piton.Request {
	return piton.Request{Lock: lock, Holder: holder, Owner: "owner of " + holder, TTL: time.Minute}
}

// Acquire acquires a free lock.
func Acquire(t *testing.T, c Client, lock, holder string) piton.Grant {
	t.Helper()
	return AcquireAbove(t, c, lock, holder, 0)
}

// AcquireAbove is like [Acquire], with a floor.
func AcquireAbove(t *testing.T, c Client, lock, holder string, floor piton.Token) piton.Grant {
	t.Helper()
	r := Request(lock, holder)
	r.Floor = floor
	g, err := c.Acquire(t.Context(), r)
	Must(t, err)
	return g
}

// Release releases a grant.
func Release(t *testing.T, c Client, g piton.Grant) {
	t.Helper()
	Must(t, c.Release(t.Context(), g))
}

// Break breaks a grant.
func Break(t *testing.T, c Client, lock string, token piton.Token) {
	t.Helper()
	if broken, err := c.Break(t.Context(), lock, token); !broken || err != nil {
		t.Fatalf("Break = %v, %v, want true", broken, err)
	}
}

// Abandon releases whatever holder has, including a queue entry.
func Abandon(t *testing.T, c Client, lock, holder string) {
	t.Helper()
	err := c.Release(t.Context(), piton.Grant{Fence: piton.Fence{Lock: lock, Holder: holder}})
	if !errors.Is(err, piton.ErrLost) {
		Must(t, err)
	}
}

// Subscribe subscribes holder until stop is called or the test ends.
func Subscribe(t *testing.T, c Client, lock, holder string) (hints <-chan time.Duration, stop func()) {
	t.Helper()
	hints, stop, err := c.Turns(t.Context(), lock, holder)
	Must(t, err)
	t.Cleanup(stop)
	return hints, stop
}

// Enqueue subscribes and queues a waiter, which then acts only when the test drives it.
func Enqueue(t *testing.T, c Client, lock, holder string) (hints <-chan time.Duration) {
	t.Helper()
	hints, _ = Subscribe(t, c, lock, holder)
	WantWaiting(t, c, lock, holder)
	return hints
}

// Claim takes the lock for a waiter whose turn has come.
func Claim(t *testing.T, c Client, lock, holder string) piton.Grant {
	t.Helper()
	g, err := c.Queue(t.Context(), Request(lock, holder))
	Must(t, err)
	return g
}

// NewLocker returns a Locker that is closed when the test ends.
func NewLocker(t *testing.T, c piton.Coordinator, ttl time.Duration) *piton.Locker {
	t.Helper()
	l, err := piton.New(c, piton.WithTTL(ttl))
	Must(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		Must(t, l.Close(ctx))
	})
	return l
}

// WantWaiting calls Queue and checks that the waiter is refused.
func WantWaiting(t *testing.T, c Client, lock, holder string) *piton.HeldError {
	t.Helper()
	_, err := c.Queue(t.Context(), Request(lock, holder))
	return WantHeld(t, err)
}

// WantHeld checks that err is a *piton.HeldError and returns it.
func WantHeld(t *testing.T, err error) (held *piton.HeldError) {
	t.Helper()
	if !errors.As(err, &held) {
		t.Fatalf("got %v, want a *piton.HeldError", err)
	}
	return held
}

// WantLost checks that err is a *piton.LostError with the given reason and successor.
func WantLost(t *testing.T, err error, reason piton.Reason, by piton.Token) {
	t.Helper()
	var lost *piton.LostError
	if !errors.As(err, &lost) || lost.Reason != reason || lost.By != by {
		t.Errorf("got %v, want reason %q and successor %d", err, reason, by)
	}
}

// WantFailure checks that err is not a refusal and that its message contains text.
func WantFailure(t *testing.T, err error, text string) {
	t.Helper()
	isRefusal := errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrLost)
	if err == nil || isRefusal || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error that is not a refusal and contains %q", err, text)
	}
}

// WantRenewed checks that renewing g returns it unchanged.
func WantRenewed(t *testing.T, c Client, g piton.Grant) {
	t.Helper()
	if renewed, err := c.Renew(t.Context(), g); renewed != g || err != nil {
		t.Errorf("Renew = %v, %v, want %v", renewed, err, g)
	}
}

func wantFree(t *testing.T, c Client, lock string) {
	t.Helper()
	if held, ok, err := c.Get(t.Context(), lock); ok || err != nil {
		t.Errorf("Get = %+v, %v, %v, want a free lock", held, ok, err)
	}
}

// WantQueue checks the holder IDs in a lock's queue.
func WantQueue(t *testing.T, c Client, lock string, want ...string) {
	t.Helper()
	if got := c.Waiters(t, lock); !slices.Equal(got, want) {
		t.Errorf("queue is %q, want %q", got, want)
	}
}

// WantLeases checks the number of leases or sessions on the server.
func WantLeases(t *testing.T, c Client, want int) {
	t.Helper()
	if got := c.Leases(t); got != want {
		t.Errorf("got %d leases, want %d", got, want)
	}
}

// NextHint waits for a hint.
func NextHint(t *testing.T, hints <-chan time.Duration) (delay time.Duration) {
	t.Helper()
	select {
	case delay = <-hints:
	case <-time.After(Timeout):
		t.Fatal("the waiter was not notified")
	}
	return delay
}

// WantHint checks the value of the next hint.
func WantHint(t *testing.T, hints <-chan time.Duration, want time.Duration) {
	t.Helper()
	if got := NextHint(t, hints); got != want {
		t.Errorf("got hint %v, want %v", got, want)
	}
}

// WantNoHint checks that no hint arrives for a while after the described event.
func WantNoHint(t *testing.T, hints <-chan time.Duration, event string) {
	t.Helper()
	select {
	case delay := <-hints:
		t.Errorf("got hint %v after %s, want none", delay, event)
	case <-time.After(300 * time.Millisecond):
	}
}
