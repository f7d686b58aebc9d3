package s3guard_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/s3/s3guard"
)

func TestNewValidatesArguments(t *testing.T) {
	client, _ := connect("http://127.0.0.1:1")
	for _, bad := range []struct {
		client         *s3.Client
		bucket, prefix string
	}{{nil, "b", ""}, {client, "", ""}, {client, "b", "/a"}, {client, "b", strings.Repeat("x", s3guard.MaxPrefixBytes+1)}} {
		if g, err := s3guard.New(bad.client, bad.bucket, bad.prefix); err == nil || g != nil {
			t.Errorf("New(%v, %q, %.10q) is accepted", bad.client, bad.bucket, bad.prefix)
		}
	}
}

func TestInvalidFence(t *testing.T) {
	client, _ := connect("http://127.0.0.1:1") // nothing is sent
	g, err := s3guard.New(client, "b", "")
	must(t, err)
	for _, f := range []piton.Fence{
		{Token: 1, Holder: "h"},
		{Lock: "a\xff", Token: 1, Holder: "h"},
		{Lock: "a", Holder: "h"},
		{Lock: "a", Token: piton.MaxToken + 1, Holder: "h"},
		{Lock: "a", Token: 1},
		{Lock: "a", Token: 1, Holder: "\xff"},
		{Lock: "a", Token: 1, Holder: strings.Repeat("h", s3guard.MaxHolderBytes+1)},
	} {
		if err := g.Seal(t.Context(), f); err == nil || strings.Contains(err.Error(), "dial") {
			t.Errorf("seal of %#v: %v; want it refused before anything is sent", f, err)
		}
		if err := put(t.Context(), g, f, "x", "1"); err == nil || strings.Contains(err.Error(), "dial") {
			t.Errorf("transaction of %#v: %v; want it refused before anything is sent", f, err)
		}
	}
}

func TestLongTxIsAtomic(t *testing.T) {
	p, f, ctx := open(t), fence("invoices/7", 5), t.Context()
	must(t, p.guard.Seal(ctx, f))
	must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		return errors.Join(tx.Put(ctx, "a", text("1")), tx.Put(ctx, "b", text("first")), tx.Put(ctx, "b", text("2")), tx.Put(ctx, "c", text("3")))
	}))
	before, err := p.guard.Snapshot(ctx, f.Lock)
	must(t, err)
	failure := errors.New("on purpose")
	err = p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		must(t, tx.Put(ctx, "a", text("9")), tx.Put(ctx, "new", text("9")), tx.Delete("b"))
		if got, err := tx.Get(ctx, "a"); string(got) != "9" || err != nil {
			t.Errorf("a is %q (%v) in the transaction; want its own write", got, err)
		}
		if _, err := tx.Get(ctx, "b"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the deleted object: %v; want fs.ErrNotExist", err)
		}
		if got := tx.List(); !slices.Equal(got, []string{"a", "c", "new"}) {
			t.Errorf("the transaction lists %q", got)
		}
		return failure
	})
	if !errors.Is(err, failure) {
		t.Errorf("the failed transaction says %v", err)
	}
	p.wants(t, f.Lock, "a", "1")
	p.wants(t, f.Lock, "b", "2")
	if left := p.keys(t, "app/data/"); len(left) != 3 {
		t.Errorf("%d data objects are left of 3: %q", len(left), left)
	}
	must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		return errors.Join(tx.Put(ctx, "a", text("4")), tx.Delete("b"), tx.Delete("never there"))
	}))
	if got, err := before.Get(ctx, "a"); string(got) != "1" || err != nil || !slices.Equal(before.List(), []string{"a", "b", "c"}) {
		t.Errorf("the earlier snapshot has %q, and a is %q (%v)", before.List(), got, err)
	}
	if _, err := p.guard.Read(ctx, f.Lock, "b"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the deleted object: %v; want fs.ErrNotExist", err)
	}
	content, err := before.Open(ctx, "b")
	must(t, err)
	got, err := io.ReadAll(content)
	must(t, err, content.Close())
	if string(got) != "2" {
		t.Errorf("the stream is %q; want 2", got)
	}
}

// A panic or a canceled context rolls the transaction back and leaves no objects.
func TestLongTxRollsBack(t *testing.T) {
	p, f := open(t), fence("a", 1)
	must(t, p.guard.Seal(t.Context(), f))
	func() {
		defer func() { _ = recover() }()
		_ = p.guard.Tx(t.Context(), f, func(ctx context.Context, tx *s3guard.Tx) error {
			must(t, tx.Put(ctx, "x", text("1")))
			panic("on purpose")
		})
		t.Error("the panic did not go on")
	}()
	cause := errors.New("the lease is lost")
	ctx, cancel := context.WithCancelCause(t.Context())
	var kept *s3guard.Tx
	err := p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		kept = tx
		must(t, tx.Put(ctx, "x", text("1")))
		cancel(cause)
		return nil
	})
	if !errors.Is(err, cause) || errors.Is(err, piton.ErrUnknown) {
		t.Errorf("the transaction whose context ended says %v; want its cause", err)
	}
	if err := kept.Put(t.Context(), "y", text("1")); err == nil {
		t.Error("a transaction that has ended takes a write")
	}
	if _, err := p.guard.Read(t.Context(), "a", "x"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the object: %v; want fs.ErrNotExist", err)
	}
	if left := p.keys(t, "app/data/"); len(left) != 0 {
		t.Errorf("%q is left", left)
	}
}

// If a new holder seals during the old holder's transaction, the commit is rejected and its
// uploads are deleted.
func TestLongLateCommitIsRejected(t *testing.T) {
	p, ctx := open(t), t.Context()
	old, young := fence("a", 1), fence("a", 2)
	other := openBucket(t, p.endpoint, p.bucket)
	must(t, p.guard.Seal(ctx, old), put(ctx, p.guard, old, "x", "1"))
	err := p.guard.Tx(ctx, old, func(ctx context.Context, tx *s3guard.Tx) error {
		must(t, tx.Put(ctx, "x", text("late")))
		return other.guard.Seal(ctx, young)
	})
	wantStale(t, err, old, young)
	p.wants(t, "a", "x", "1")
	wantStale(t, put(ctx, p.guard, old, "x", "later"), old, young)
	must(t, add(ctx, other.guard, young, "x"))
	p.wants(t, "a", "x", "2")
}

// When the same holder's transactions overlap, one is retried only if another changed what it
// read.
func TestLongTxConflicts(t *testing.T) {
	for name, c := range map[string]struct {
		first func(ctx context.Context, tx *s3guard.Tx) error
		runs  int
		left  int // data objects at the end
	}{
		"reads nothing":      {func(context.Context, *s3guard.Tx) error { return nil }, 1, 5},
		"reads another name": {func(ctx context.Context, tx *s3guard.Tx) error { _, err := tx.Get(ctx, "other"); return err }, 1, 5},
		"changes what it reads": {func(ctx context.Context, tx *s3guard.Tx) error {
			_, err := tx.Get(ctx, "other")
			return errors.Join(err, tx.Put(ctx, "other", text("2")))
		}, 1, 6},
		"reads what changes": {func(ctx context.Context, tx *s3guard.Tx) error { _, err := tx.Get(ctx, "x"); return err }, 2, 5},
		"reads what comes":   {func(ctx context.Context, tx *s3guard.Tx) error { _, _ = tx.Get(ctx, "new"); return nil }, 2, 5},
		"lists":              {func(_ context.Context, tx *s3guard.Tx) error { tx.List(); return nil }, 2, 5},
		"reads its own write": {func(ctx context.Context, tx *s3guard.Tx) error {
			must(t, tx.Put(ctx, "x", text("z")))
			_, err := tx.Get(ctx, "x")
			return err
		}, 1, 6},
	} {
		t.Run(name, func(t *testing.T) {
			p, f, ctx := open(t), fence("a", 1), t.Context()
			must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "x", "1"), put(ctx, p.guard, f, "other", "1"))
			runs := 0
			must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
				if runs++; runs == 1 {
					must(t, c.first(ctx, tx), put(ctx, p.guard, f, "x", "2"), put(ctx, p.guard, f, "new", "2"))
				} else {
					must(t, c.first(ctx, tx))
				}
				return tx.Put(ctx, "y", text("1"))
			}))
			if runs != c.runs {
				t.Errorf("the function ran %d times; want %d", runs, c.runs)
			}
			p.wants(t, "a", "y", "1")
			p.wants(t, "a", "new", "2")
			if left := p.keys(t, "app/data/"); len(left) != c.left {
				t.Errorf("%q is left; want %d objects", left, c.left)
			}
		})
	}
}

// Concurrent increments by one holder lose no updates.
func TestLongConcurrentIncrements(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f))
	const writers, rounds = 4, 5
	failed := make([]error, writers)
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			for range rounds {
				failed[i] = errors.Join(failed[i], add(ctx, p.guard, f, "x"))
			}
		})
	}
	all.Wait()
	must(t, failed...)
	p.wants(t, "a", "x", "20")
}

func TestLongLocksAreIndependent(t *testing.T) {
	p, ctx := open(t), t.Context()
	a, b := fence("a", 7), fence("a/b", 3)
	must(t, p.guard.Seal(ctx, a), p.guard.Seal(ctx, b))
	must(t, p.guard.Tx(ctx, a, func(ctx context.Context, tx *s3guard.Tx) error {
		must(t, tx.Put(ctx, "x", text("of a")), put(ctx, p.guard, b, "x", "of b"), p.guard.Seal(ctx, fence("a/b", 4)))
		_, err := p.guard.Collect(ctx, b.Lock, 0)
		return err
	}))
	p.wants(t, "a", "x", "of a")
	p.wants(t, "a/b", "x", "of b")
	wantStale(t, put(ctx, p.guard, b, "x", "late"), b, fence("a/b", 4))
	must(t, put(ctx, p.guard, a, "x", "again"))
}
