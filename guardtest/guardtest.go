// Package guardtest is the conformance suite for [piton.Guard] implementations.
//
// Describe the storage in a [Harness] and call [Run]:
//
//	func TestConformance(t *testing.T) {
//		guardtest.Run(t, guardtest.Harness{Open: ..., Marks: ..., InUse: ...})
//	}
//
// [Check] runs the same suite outside of a Go test.
package guardtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// Store is one client of the storage under test, together with its guard. It must be safe for
// concurrent use. If it implements io.Closer, the suite closes it after use.
type Store interface {
	piton.Guard

	// Mark returns the high-water mark of lock. If lock was never sealed, ok is false.
	Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error)

	// Begin starts a transaction admitted under f. If the guard rejects f, Begin leaves nothing
	// open and returns a *[piton.StaleError] or an error wrapping [piton.ErrNotSealed].
	//
	// A storage without interactive transactions can buffer writes and check f again in Commit.
	Begin(ctx context.Context, f piton.Fence) (Tx, error)
}

// Tx is a guarded transaction on integers stored by key. Commit ends it even if it fails.
// Rollback returns nil if the transaction has already ended.
type Tx interface {
	Read(ctx context.Context, key string) (int64, error) // 0 when never written
	Write(ctx context.Context, key string, value int64) error
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// Harness connects the suite to a storage. The suite uses random lock names and keys, so the
// storage need not be empty.
type Harness struct {
	// Open returns a new client. All clients must share one storage. Required.
	Open func(ctx context.Context) (Store, error)

	// Marks counts the high-water marks (rows, keys or objects) stored for locks whose names
	// begin with prefix. Required.
	Marks func(ctx context.Context, prefix string) (int, error)

	// InUse counts the open transactions and busy connections of s. Required.
	InUse func(s Store) int

	// OneWriter declares that the storage runs one write transaction at a time, as SQLite does.
	// Transactions may then block each other, and SealsGetThrough is not checked.
	OneWriter bool

	// BlockedAfter is how long the suite waits for a call that is allowed to block before it
	// treats the call as blocked. The default is 200 ms.
	BlockedAfter time.Duration
}

const (
	checkTimeout = 2 * time.Minute  // for one guarantee
	stepTimeout  = 20 * time.Second // for a step that must not block, even on a busy machine
)

// concurrentCallTimeout is how long to wait for a call while its holder has a transaction open.
func (h Harness) concurrentCallTimeout() time.Duration {
	if h.OneWriter { // the call is expected to block
		return h.BlockedAfter
	}
	return stepTimeout
}

// Guarantee is a property that every guard must have.
type Guarantee struct {
	Name  string                                     // as in docs/guarantees.md
	Text  string                                     // the guarantee in one sentence
	Check func(ctx context.Context, h Harness) error // returns nil if the guarantee holds
}

// Guarantees lists what the suite checks, the most basic first.
var Guarantees = []Guarantee{
	{
		"SealedBeforeUse",
		"Seal records exactly its fence; an unsealed fence is rejected and changes nothing.",
		checkSealedBeforeUse,
	},
	{
		"StorageDecides",
		"Once a storage has recorded a fence, no write with an older one commits.",
		checkStorageDecides,
	},
	{
		"NoReadHole",
		"No earlier holder can change what a holder has read after its seal.",
		checkNoReadHole,
	},
	{
		"OneHolderPerToken",
		"Only the first holder to seal a token may write with it, any number of times.",
		checkOneHolderPerToken,
	},
	{
		"UnknownIsNotNo",
		"A seal whose response was lost can be retried without blocking or being rejected.",
		checkUnknownIsNotNo,
	},
	{
		"OddNames",
		"Lock names are opaque UTF-8 of 1 to 512 bytes, all distinct; other names are rejected.",
		checkOddNames,
	},
	{
		"ParallelWriters",
		"The guard does not serialize the transactions of one holder.",
		checkParallelWriters,
	},
	{
		"SealsGetThrough",
		"A seal waits only for transactions admitted before it; later ones cannot starve it.",
		checkSealsGetThrough,
	},
	{
		"NothingLeft",
		"However often a lock is used, it leaves one high-water mark and nothing open.",
		checkNothingLeft,
	},
}

// Result is the outcome of checking one guarantee.
type Result struct {
	Guarantee Guarantee
	Err       error // nil if the guarantee holds
	Took      time.Duration
}

// Run checks each guarantee in a subtest named after it.
func Run(t *testing.T, h Harness) {
	t.Helper()
	for _, g := range Guarantees {
		t.Run(g.Name, func(t *testing.T) {
			if r := check(t.Context(), g, h); r.Err != nil {
				t.Errorf("%s\nGuarantee: %s", r.Err, g.Text)
			}
		})
	}
}

// Check checks each of [Guarantees] in order and returns the results. A check fails if it takes
// more than two minutes or ctx is canceled.
func Check(ctx context.Context, h Harness) []Result {
	results := make([]Result, 0, len(Guarantees))
	for _, g := range Guarantees {
		results = append(results, check(ctx, g, h))
	}
	return results
}

func check(ctx context.Context, g Guarantee, h Harness) Result {
	start := time.Now()
	r := Result{Guarantee: g}
	if h.Open == nil || h.Marks == nil || h.InUse == nil {
		r.Err = errors.New("guardtest: incomplete harness: Open, Marks and InUse are required")
		return r
	}
	if h.BlockedAfter <= 0 {
		h.BlockedAfter = 200 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	r.Err = g.Check(ctx, h)
	r.Took = time.Since(start)
	return r
}
