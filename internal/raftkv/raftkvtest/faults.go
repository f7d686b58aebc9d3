package raftkvtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
)

var errInjected = errors.New("injected network failure")

// Each operation loses each of its requests, or the response to it. It must report an unknown
// outcome, and neither retrying nor giving up may leave anything behind.
func testInterruptedOperations(t *testing.T, e env) {
	for op, kinds := range e.Requests {
		for i := range kinds {
			for _, lost := range []string{"request", "response"} {
				for _, then := range []string{"retry", "abandon"} {
					t.Run(fmt.Sprintf("%s loses %s %d then %s", op, lost, i+1, then), func(t *testing.T) {
						call := e.prepare(t, op)
						interrupt(t, call, kinds[:i+1], lost == "response")
						if then == "retry" {
							e.checkRetry(t, op, call)
						}
						Abandon(t, e, "a", "h")
						WantQueue(t, e, "a")
						Abandon(t, e, "a", "other")
						wantFree(t, e, "a")
						WantLeases(t, e, 0)
					})
				}
			}
		}
	}
}

type operation func(context.Context) (piton.Grant, error)

// prepare sets up lock "a" and returns the call with which holder "h" performs op.
func (e env) prepare(t *testing.T, op string) operation {
	r := Request("a", "h")
	switch op {
	case "acquire":
		return func(ctx context.Context) (piton.Grant, error) { return e.Acquire(ctx, r) }
	case "renew":
		g := Acquire(t, e, "a", "h")
		return func(ctx context.Context) (piton.Grant, error) { return e.Renew(ctx, g) }
	case "release":
		g := Acquire(t, e, "a", "h")
		return func(ctx context.Context) (piton.Grant, error) { return g, e.Release(ctx, g) }
	}
	other := Acquire(t, e, "a", "other")
	hints, _ := Subscribe(t, e, "a", "h")
	if op == "claim" {
		WantWaiting(t, e, "a", "h")
		Release(t, e, other)
		WantHint(t, hints, 0)
	}
	return func(ctx context.Context) (piton.Grant, error) { return e.Queue(ctx, r) }
}

// interrupt checks that call sends the wanted requests, and fails the last of them.
func interrupt(t *testing.T, call operation, want []string, reachesServer bool) {
	var got []string
	_, err := call(WithInterceptor(t.Context(), func(ctx context.Context, kind string, send Send) error {
		if kind == Other {
			return send(ctx)
		}
		if got = append(got, kind); len(got) < len(want) {
			return send(ctx)
		}
		if reachesServer {
			Must(t, send(ctx))
		}
		return errInjected
	}))
	WantFailure(t, err, errInjected.Error())
	if !slices.Equal(got, want) {
		t.Errorf("got requests %v, want %v", got, want)
	}
}

func (e env) checkRetry(t *testing.T, op string, call operation) {
	if op == "join" {
		WantWaiting(t, e, "a", "h")
		WantQueue(t, e, "a", "h")
		Abandon(t, e, "a", "other")
	}
	g, err := call(t.Context())
	Must(t, err)
	if op != "release" {
		WantRenewed(t, e, g)
		WantQueue(t, e, "a")
		Release(t, e, g)
	}
	wantFree(t, e, "a")
	// Consul leaves a session whose ID was lost until it expires or the holder abandons it.
	if e.DerivedLeaseID || !slices.Contains(e.Requests[op], Create) {
		WantLeases(t, e, 0)
	}
}

func testDelayedWritesHaveNoEffect(t *testing.T, e env) {
	var deliver Send
	delay := func(_ context.Context, send Send) error {
		deliver = send
		return errInjected
	}

	// A grant arrives after its acquisition was abandoned.
	_, err := e.Acquire(onWrite(t, delay), Request("a", "h"))
	WantFailure(t, err, errInjected.Error())
	Abandon(t, e, "a", "h")
	if err := deliver(t.Context()); err != nil {
		WantFailure(t, err, "lease not found")
	}
	wantFree(t, e, "a")
	WantLeases(t, e, 0)

	// A queue entry arrives after its waiter was served.
	other := Acquire(t, e, "a", "other")
	_, err = e.Queue(onWrite(t, delay), Request("a", "h"))
	WantFailure(t, err, errInjected.Error())
	Enqueue(t, e, "a", "h")
	Release(t, e, other)
	g := Claim(t, e, "a", "h")
	Must(t, deliver(t.Context()))
	WantQueue(t, e, "a")
	Release(t, e, g)
	WantLeases(t, e, 0)
}

// A revocation can be delayed until the same acquisition has the lock. So only Release may
// revoke a lease that a retry would use again.
func testDelayedRevokeSparesNewGrant(t *testing.T, e env) {
	var revocations []Send
	delayRevocations := func(parent context.Context) context.Context {
		return WithInterceptor(parent, func(_ context.Context, kind string, send Send) error {
			if kind == Revoke {
				revocations = append(revocations, send)
				return errInjected
			}
			return Intercept(parent, kind, send)
		})
	}

	var winner piton.Grant
	ctx := BeforeWrite(t, func() { winner = Acquire(t, e, "raced", "winner") })
	_, err := e.Acquire(delayRevocations(ctx), Request("raced", "h"))
	WantHeld(t, err)
	Release(t, e, winner)

	ctx = onWrite(t, func(ctx context.Context, send Send) error { return cmp.Or(send(ctx), errInjected) })
	_, err = e.Acquire(ctx, Request("broken", "h"))
	WantFailure(t, err, errInjected.Error())
	token := piton.Token(e.Revision(t, "broken"))
	if broken, err := e.Break(delayRevocations(t.Context()), "broken", token); !broken || err != nil {
		t.Fatalf("Break = %v, %v, want true", broken, err)
	}

	raced, broken := Acquire(t, e, "raced", "h"), Acquire(t, e, "broken", "h")
	for _, deliver := range revocations {
		Must(t, deliver(t.Context()))
	}
	WantRenewed(t, e, raced)
	WantRenewed(t, e, broken)
}

func testWatchSurvivesReconnect(t *testing.T, e env) {
	proxy := faultproxy.Start(t, e.server.Addr())
	c := e.Connect(t, proxy.Addr())
	g := Acquire(t, e, "a", "h")
	hints := Enqueue(t, c, "a", "next")
	proxy.ResetAll()
	Release(t, e, g)
	WantHint(t, hints, 0)

	g = Claim(t, c, "a", "next")
	hints = Enqueue(t, c, "a", "last")
	e.server.Kill(t)
	e.server.Restart(t)
	servertest.Eventually(t, Timeout, func() bool { return e.Release(t.Context(), g) == nil }, "release")
	WantHint(t, hints, 0)
}

func testOutageIsNotRefusal(t *testing.T, e env) {
	g := Acquire(t, e, "a", "h")
	callAll := func() map[string]error {
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		errs := map[string]error{}
		_, errs["acquire"] = e.Acquire(ctx, Request("b", "h"))
		_, errs["queue"] = e.Queue(ctx, Request("b", "h"))
		_, errs["renew"] = e.Renew(ctx, g)
		_, _, errs["look up"] = e.Get(ctx, "a")
		_, errs["list"] = e.List(ctx, "", 0)
		_, errs["break"] = e.Break(ctx, "a", g.Token)
		errs["release"] = e.Release(ctx, g)
		return errs
	}

	e.server.Pause(t)
	paused := time.Now()
	for op, err := range callAll() {
		WantFailure(t, err, op)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(paused) > Timeout {
			t.Errorf("%s on a frozen server: got %v after %v", op, err, time.Since(paused))
		}
	}
	e.server.Resume(t)

	e.server.Kill(t)
	for op, err := range callAll() {
		WantFailure(t, err, op)
	}
	_, err := NewLocker(t, e, time.Second).Acquire(t.Context(), "a")
	if !errors.Is(err, piton.ErrUnavailable) {
		t.Errorf("Locker.Acquire without a server: got %v, want ErrUnavailable", err)
	}
}
