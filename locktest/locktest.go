// Package locktest is the conformance suite for [piton.Coordinator] implementations.
//
// A driver's test describes its server in a [Harness] and calls [Run]:
//
//	func TestConformance(t *testing.T) {
//		locktest.Run(t, locktest.Harness{New: ..., Wipe: ..., Leftovers: ...})
//	}
//
// [Check] runs the same suite outside a test, for example against a production server.
//
// The suite tolerates an overloaded machine. A step that must finish before a short lease
// expires is timed. If it overran and failed, the result proves nothing, and the scenario
// starts over with twice the TTL, at most four times. The same goes for a holder's timer that
// fires late. Every other failure is final.
package locktest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// Harness connects the suite to a coordinator. Its functions may be called concurrently.
type Harness struct {
	// New returns a new client of the server under test, as a separate process would
	// open it. The suite closes it. Required.
	New func(ctx context.Context) (piton.Coordinator, error)

	// Close closes a client returned by New. The default calls the client's Close method
	// if it implements [io.Closer].
	Close func(c piton.Coordinator) error

	// Wipe deletes the coordinator's data while its clients stay connected, as a flush or
	// a failover would. If it is nil, TokenHeals fails with [ErrNotChecked].
	Wipe func(ctx context.Context) error

	// Leftovers counts the rows or keys that will never expire or be collected, for free
	// locks whose names start with prefix. Required.
	Leftovers func(ctx context.Context, prefix string) (int, error)

	// Prefix starts the name of every lock that the suite acquires, except for one
	// single-byte name. It is at most 64 bytes long. The default is "locktest/".
	Prefix string

	// TTL is the TTL of grants that the suite lets expire. The coordinator must grant it
	// and its multiples without rounding. The default is 300 ms.
	TTL time.Duration

	// ExpiryDelay is how long the coordinator may take to notice an expired grant. Keep it
	// at or below TTL, or it can hide a renewal that should have been refused. The default
	// is 50 ms.
	ExpiryDelay time.Duration

	// DoubleTTL allows a grant to last up to twice its TTL, as it does on Consul.
	DoubleTTL bool

	// ClaimTimeout is how long a [piton.Queuer] reserves a free lock for the first waiter
	// before skipping it. The default is 1 s.
	ClaimTimeout time.Duration
}

func (h Harness) withDefaults() Harness {
	h.Prefix = cmp.Or(h.Prefix, "locktest/")
	h.TTL = cmp.Or(max(h.TTL, 0), 300*time.Millisecond)
	h.ExpiryDelay = cmp.Or(max(h.ExpiryDelay, 0), 50*time.Millisecond)
	h.ClaimTimeout = cmp.Or(max(h.ClaimTimeout, 0), time.Second)
	if h.Close == nil {
		h.Close = func(c piton.Coordinator) error {
			if c, ok := c.(io.Closer); ok {
				return c.Close()
			}
			return nil
		}
	}
	return h
}

// Result is the outcome of checking one guarantee.
type Result struct {
	Guarantee Guarantee
	Err       error // nil if the guarantee holds or is not applicable
	Took      time.Duration

	// NotApplicable reports that nothing was checked, because the guarantee concerns an
	// optional interface that the coordinator does not implement.
	NotApplicable bool
}

// ErrNotChecked is wrapped by [Result.Err] when the harness lacks a function that the check needs.
var ErrNotChecked = errors.New("locktest: guarantee was not checked")

// Run checks each guarantee in a subtest named after it. Tests that call Run may run in
// parallel as long as [Harness.Wipe] does not affect the other tests' locks.
func Run(t *testing.T, h Harness) {
	t.Helper()
	schedule(func(_ int, g Guarantee) {
		t.Run(g.Name, func(t *testing.T) {
			if r := CheckGuarantee(t.Context(), g, h); r.Err != nil {
				t.Errorf("%s\nGuarantee: %s", r.Err, g.Text)
			}
		})
	})
}

// Check calls [CheckGuarantee] for each guarantee and returns the results in the order of
// [Guarantees].
func Check(ctx context.Context, h Harness) []Result {
	results := make([]Result, len(Guarantees))
	schedule(func(i int, g Guarantee) { results[i] = CheckGuarantee(ctx, g, h) })
	return results
}

// schedule calls check for all concurrent guarantees at once, then for the others in turn.
func schedule(check func(i int, g Guarantee)) {
	var wg sync.WaitGroup
	for i, g := range Guarantees {
		if g.concurrent {
			wg.Go(func() { check(i, g) })
		}
	}
	wg.Wait()
	for i, g := range Guarantees {
		if !g.concurrent {
			check(i, g)
		}
	}
}

// CheckGuarantee checks one of [Guarantees]. The check fails if ctx is canceled, or if it
// takes longer than three minutes plus 20 times [Harness.TTL].
func CheckGuarantee(ctx context.Context, g Guarantee, h Harness) Result {
	if h.New == nil || h.Leftovers == nil {
		err := errors.New("locktest: incomplete harness: set New and Leftovers")
		return Result{Guarantee: g, Err: err}
	}
	h = h.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute+20*h.TTL)
	defer cancel()

	start := time.Now()
	errs := make([]error, len(g.scenarios))
	var wg sync.WaitGroup
	for i, body := range g.scenarios {
		wg.Go(func() { errs[i] = runScenario(ctx, h, body) })
		if !g.concurrent {
			wg.Wait()
		}
	}
	wg.Wait()

	result := Result{Guarantee: g, Took: time.Since(start), NotApplicable: true}
	for _, err := range errs {
		if !errors.Is(err, errNotApplicable) {
			result.NotApplicable = false
			result.Err = errors.Join(result.Err, err)
		}
	}
	return result
}
