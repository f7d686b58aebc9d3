package locktest

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton"
)

const (
	// longTTL is the TTL of grants that must not expire during a scenario.
	longTTL = time.Minute

	// eventTimeout bounds the wait for something that should happen at once. It is below
	// longTTL, so that an expiry cannot stand in for a missing notification.
	eventTimeout = 30 * time.Second

	pollInterval = 20 * time.Millisecond

	// maxRestarts limits how often an inconclusive scenario starts over.
	maxRestarts = 4
)

var (
	errNotApplicable = errors.New("optional interface is not implemented")
	errInconclusive  = errors.New("the machine or the server may be too slow")
)

type scenarioFunc func(s *scenario)

// A scenario plays the role of testing.T, which is not available to [Check]. As with
// testing.T, methods that can fail must be called from the scenario's own goroutine.
type scenario struct {
	Harness
	ctx      context.Context
	err      error
	deadline time.Time // of the enclosing call to within, if any
	cleanups []func()
}

// runScenario runs body until it has a conclusive result.
func runScenario(ctx context.Context, h Harness, body scenarioFunc) error {
	for restarts := 0; ; restarts++ {
		s := &scenario{Harness: h, ctx: ctx}
		var wg sync.WaitGroup
		wg.Go(func() { body(s) }) // fatalf exits this goroutine
		wg.Wait()
		s.runCleanups()
		if !errors.Is(s.err, errInconclusive) || restarts == maxRestarts || ctx.Err() != nil {
			return s.err
		}
		h.TTL *= 2
	}
}

// within runs steps whose expectations hold only until d after start, typically because a
// grant may expire then. A failure after that moment is inconclusive.
func (s *scenario) within(start time.Time, d time.Duration, steps func()) {
	s.deadline = start.Add(d)
	steps()
	s.deadline = time.Time{}
}

// fatalf records a failure and stops the scenario.
func (s *scenario) fatalf(format string, args ...any) {
	s.err = fmt.Errorf(format, args...)
	if !s.deadline.IsZero() && time.Now().After(s.deadline) {
		s.err = fmt.Errorf("%w (%w)", s.err, errInconclusive)
	}
	runtime.Goexit()
}

// must stops the scenario if the step described by what failed.
func (s *scenario) must(what string, err error) {
	if err != nil {
		s.fatalf("%s: %w", what, err)
	}
}

// require returns c as the optional interface T, or stops the scenario as not applicable.
func require[T any](s *scenario, c piton.Coordinator) T {
	optional, ok := c.(T)
	if !ok {
		s.fatalf("%w", errNotApplicable)
	}
	return optional
}

func (s *scenario) cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *scenario) runCleanups() {
	for _, f := range slices.Backward(s.cleanups) {
		f()
	}
	s.cleanups = nil
}

// newClient opens a client that is closed when the scenario ends.
func (s *scenario) newClient() piton.Coordinator {
	c, _ := s.newClosableClient()
	return c
}

func (s *scenario) newClosableClient() (c piton.Coordinator, closeClient func()) {
	c, err := s.New(s.ctx)
	s.must("open a client", err)
	closeClient = sync.OnceFunc(func() { _ = s.Close(c) })
	s.cleanup(closeClient)

	// Connecting can take longer than a short lease, so do it now with a no-op.
	unused := piton.Fence{Lock: s.newLockName(), Token: 1, Holder: randomID()}
	_ = c.Release(s.ctx, piton.Grant{Fence: unused})
	return c, closeClient
}

// newLocker returns a Locker that is closed when the scenario ends.
func (s *scenario) newLocker(c piton.Coordinator, ttl time.Duration, guards ...piton.Guard) *piton.Locker {
	l, err := piton.New(c, piton.WithTTL(ttl), piton.WithOwner("locktest"), piton.WithGuards(guards...))
	s.must("create a Locker", err)
	s.cleanup(func() {
		// Close waits for unreleased leases, which a failed scenario may have.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), time.Second)
		defer cancel()
		_ = l.Close(ctx)
	})
	return l
}

func (s *scenario) newLockName() string { return s.Prefix + randomID() }

func randomID() string {
	var id [16]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

func (s *scenario) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
		s.fatalf("check stopped early: %w", s.ctx.Err())
	}
}

// poll calls done until it returns true. The timeout leaves room for a short grant to expire.
func (s *scenario) poll(what string, done func() bool) {
	s.pollAround(time.Time{}, what, done)
}

// pollAround is like poll, but polls more often the closer it is to the moment of interest.
func (s *scenario) pollAround(moment time.Time, what string, done func() bool) {
	deadline := time.Now().Add(eventTimeout + 6*s.TTL)
	for !done() {
		if time.Now().After(deadline) {
			s.fatalf("timed out waiting for %s", what)
		}
		s.sleep(min(time.Until(moment).Abs()/4+200*time.Microsecond, pollInterval))
	}
}

// receive waits for a notification on ch.
func receive[T any](s *scenario, ch <-chan T, who string) (value T) {
	ctx, cancel := context.WithTimeout(s.ctx, eventTimeout)
	defer cancel()
	select {
	case value = <-ch:
	case <-ctx.Done():
		s.fatalf("%s was not notified", who)
	}
	return value
}
