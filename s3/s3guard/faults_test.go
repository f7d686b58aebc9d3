package s3guard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/s3/s3guard"
)

// proxiedBucket is a bucket behind a proxy that injects a fault in one direction when a manifest
// is written. If heals is set, the next GET or manifest PUT clears the fault.
type proxiedBucket struct {
	*testBucket
	proxy *faultproxy.Proxy

	mu    sync.Mutex
	dir   faultproxy.Direction
	mode  faultproxy.Mode
	heals bool
	state state
	met   chan struct{} // closed when a PUT triggers the fault
}

type state int

const (
	off state = iota
	armed
	struck
)

func openCut(tb testing.TB) (direct *testBucket, through *proxiedBucket) {
	tb.Helper()
	direct = open(tb)
	proxy := faultproxy.Start(tb, strings.TrimPrefix(direct.endpoint, "http://"))
	b := &proxiedBucket{testBucket: openBucket(tb, "http://"+proxy.Addr(), direct.bucket), proxy: proxy}
	b.guard.CommitTimeout = 3 * time.Second // a request times out after a third of this
	proxy.OnData(b.onData)
	return direct, b
}

func (b *proxiedBucket) onData(dir faultproxy.Direction, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if dir != faultproxy.ToServer {
		return
	}
	isPut := bytes.HasPrefix(data, []byte("PUT ")) && bytes.Contains(data, []byte("/app/manifest/"))
	switch {
	case b.state == armed && isPut:
		b.proxy.Set(b.dir, b.mode)
		b.state = struck
		close(b.met)
	case b.state == struck && b.heals && (isPut || bytes.HasPrefix(data, []byte("GET "))):
		b.proxy.Heal()
		b.state = off
	}
}

// arm injects the fault at the next PUT of a manifest, and closes met at that point.
func (b *proxiedBucket) arm(dir faultproxy.Direction, mode faultproxy.Mode, heals bool) (met <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dir, b.mode, b.heals, b.state, b.met = dir, mode, heals, armed, make(chan struct{})
	return b.met
}

// heal ends the fault, and reports whether there was one.
func (b *proxiedBucket) heal() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state = off
	b.proxy.Heal()
	select {
	case <-b.met:
		return true
	default:
		return false
	}
}

var faults = []struct {
	dir  faultproxy.Direction
	mode faultproxy.Mode
}{
	{faultproxy.ToServer, faultproxy.Reset},
	{faultproxy.ToClient, faultproxy.Reset},
	{faultproxy.ToServer, faultproxy.Drop},
	{faultproxy.ToClient, faultproxy.Drop},
	{faultproxy.ToServer, faultproxy.Hole}, // arrives late
}

// The connection fails 50 times during the committing PUT. Tx resolves the outcome each time, and
// each success increments the counter once.
func TestLongCommitInterrupted(t *testing.T) {
	direct, b := openCut(t)
	f, ctx := fence("a", 1), t.Context()
	must(t, direct.guard.Seal(ctx, f), add(ctx, b.guard, f, "x"))
	for i := range 50 {
		fault := faults[i%len(faults)]
		if i%10 > 4 {
			fault = faults[i%2] // timeouts are slow, so prefer resets
		}
		b.arm(fault.dir, fault.mode, true)
		err := add(ctx, b.guard, f, "x")
		if !b.heal() {
			t.Fatalf("round %d: the fault met no commit", i)
		}
		if err != nil {
			t.Fatalf("round %d, %v %v, then healed: %v", i, fault.dir, fault.mode, err)
		}
		direct.wants(t, "a", "x", fmt.Sprint(i+2))
	}
}

// If the connection stays broken, Tx reports an unknown outcome, which Outcome resolves later.
func TestLongCommitStaysUnknown(t *testing.T) {
	direct, b := openCut(t)
	f, ctx := fence("a", 1), t.Context()
	must(t, direct.guard.Seal(ctx, f), put(ctx, b.guard, f, "x", "before"))
	b.guard.CommitTimeout = 900 * time.Millisecond
	for i, fault := range faults {
		content := fmt.Sprint("content ", i)
		b.arm(fault.dir, fault.mode, false)
		err := put(ctx, b.guard, f, "x", content)
		var unknown *s3guard.CommitError
		if !errors.As(err, &unknown) || !errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) {
			t.Fatalf("%v %v: %v; want a *CommitError that is piton.ErrUnknown", fault.dir, fault.mode, err)
		}
		b.heal()
		if fault.mode == faultproxy.Hole { // the request may still be in flight
			must(t, put(ctx, direct.guard, f, "settled", content))
		}
		outcome, askErr := direct.guard.Outcome(ctx, err)
		must(t, askErr)
		got, readErr := direct.guard.Read(ctx, "a", "x")
		must(t, readErr)
		if committed := string(got) == content; committed != (outcome == s3guard.Committed) || committed != (fault.dir == faultproxy.ToClient) && fault.mode != faultproxy.Hole {
			t.Errorf("%v %v: the outcome is %v and x is %q", fault.dir, fault.mode, outcome, got)
		}
		must(t, put(ctx, direct.guard, f, "y", content))
		if outcome, askErr = direct.guard.Outcome(ctx, err); askErr != nil || outcome == s3guard.Undecided {
			t.Errorf("%v %v: after another commit the outcome is %v (%v); want it decided", fault.dir, fault.mode, outcome, askErr)
		}
	}
}

// An interrupted seal is never reported as rejected, and can be retried.
func TestLongSealInterrupted(t *testing.T) {
	direct, b := openCut(t)
	must(t, b.guard.Check(t.Context()))
	for i := range 15 {
		f, fault := fence("a", piton.Token(i+1)), faults[i%len(faults)]
		met := b.arm(fault.dir, fault.mode, fault.mode == faultproxy.Reset)
		ctx, cancel := context.WithCancel(t.Context())
		if fault.mode != faultproxy.Reset { // the request hangs until its context ends
			go func() {
				<-met
				cancel()
			}()
		}
		err := b.guard.Seal(ctx, f)
		cancel()
		if !b.heal() || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
			t.Fatalf("round %d, %v %v: %v; want no refusal", i, fault.dir, fault.mode, err)
		}
		if err != nil && fault.mode == faultproxy.Reset {
			t.Errorf("round %d, %v %v, then healed: %v", i, fault.dir, fault.mode, err)
		}
		must(t, b.guard.Seal(t.Context(), f))
		if mark, ok, err := direct.guard.Mark(t.Context(), "a"); mark != f || !ok || err != nil {
			t.Errorf("round %d: the mark is %v, %v (%v); want %v", i, mark, ok, err, f)
		}
	}
}
