package s3guard_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/pitonlock/piton/s3/s3guard"
)

func TestLongCollectDeletesUnreferenced(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	if n, err := p.guard.Collect(ctx, "a", 0); n != 0 || err != nil {
		t.Errorf("collecting a lock that was never sealed: %d, %v", n, err)
	}
	must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "x", "1"), put(ctx, p.guard, f, "x", "2"), put(ctx, p.guard, f, "y", "1"))
	before, err := p.guard.Snapshot(ctx, "a")
	must(t, err)
	must(t, put(ctx, p.guard, f, "y", "2"))
	orphan := "app/data/a/1-holder-1-0000.1" // left by a killed holder
	must(t, p.upload(ctx, orphan, "orphan"))
	if n, err := p.guard.Collect(ctx, "a", time.Hour); n != 0 || err != nil || len(p.keys(t, "app/data/")) != 5 {
		t.Errorf("collecting what is an hour old: %d, %v; want nothing deleted", n, err)
	}
	if n, err := p.guard.Collect(ctx, "a", -1); n != 0 || err == nil {
		t.Errorf("collecting with a negative age: %d, %v", n, err)
	}
	if n, err := p.guard.Collect(ctx, "a", 0); n != 3 || err != nil || len(p.keys(t, "app/data/")) != 2 {
		t.Errorf("collecting everything: %d, %v, and left is %q; want 3 deleted", n, err, p.keys(t, "app/"))
	}
	p.wants(t, "a", "x", "2")
	p.wants(t, "a", "y", "2")
	if _, err := before.Get(ctx, "y"); !errors.Is(err, s3guard.ErrOutdated) {
		t.Errorf("the earlier snapshot reads %v; want ErrOutdated", err)
	}
	puts := p.transport.puts.Load()
	if n, err := p.guard.Collect(ctx, "a", 0); n != 0 || err != nil || p.transport.puts.Load() != puts {
		t.Errorf("collecting once more: %d, %v, with %d PUTs; want nothing done", n, err, p.transport.puts.Load()-puts)
	}
	must(t, put(ctx, p.guard, f, "x", "3"))
}

// If Collect runs between a transaction's upload and its commit, the transaction is retried, so
// that no manifest refers to a deleted object.
func TestLongCollectDuringTx(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f))
	runs := 0
	must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		must(t, tx.Put(ctx, "x", text("1")))
		if runs++; runs == 1 {
			if n, err := p.guard.Collect(ctx, "a", 0); n != 1 || err != nil {
				t.Errorf("collecting: %d, %v; want the upload deleted", n, err)
			}
		}
		return nil
	}))
	if runs != 2 {
		t.Errorf("the function ran %d times; want 2", runs)
	}
	p.wants(t, "a", "x", "1")
}

// A transaction commits between Collect's read and write of the manifest. Its objects are kept.
func TestLongCommitDuringCollect(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "z", "1"), put(ctx, p.guard, f, "z", "2"))
	collector, w := withHook(t, p)
	runs := 0
	must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		must(t, tx.Put(ctx, "x", text("1")))
		if runs++; runs > 1 {
			return nil
		}
		w.hook = func(send func() (*http.Response, error)) (*http.Response, error) {
			must(t, put(ctx, p.guard, f, "y", "1")) // forces Collect to retry
			return send()
		}
		if n, err := collector.guard.Collect(ctx, "a", 0); n != 2 || err != nil { // old z, new x
			t.Errorf("collecting: %d, %v; want 2", n, err)
		}
		return nil
	}))
	for name, want := range map[string]string{"x": "1", "y": "1", "z": "2"} {
		p.wants(t, "a", name, want)
	}
}

// An object is replaced and collected after a transaction starts but before it reads the object.
func TestLongTxReadsCollectedObject(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "x", "1"))
	runs := 0
	must(t, p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
		if runs++; runs == 1 {
			_, err := p.guard.Collect(ctx, "a", 0)
			must(t, put(ctx, p.guard, f, "x", "2"), err)
			_, err = p.guard.Collect(ctx, "a", 0)
			must(t, err)
		}
		_, err := tx.Get(ctx, "x")
		return err
	}))
	if runs != 2 {
		t.Errorf("the function ran %d times; want 2", runs)
	}
}

// An object's age is measured by the store's clock alone.
func TestLongCollectUsesStoreClock(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "x", "1"), put(ctx, p.guard, f, "x", "2"))
	q, w := withHook(t, p)
	w.reads = func(answer *http.Response) { answer.Header.Del("Date") }
	if n, err := q.guard.Collect(ctx, "a", time.Hour); n != 0 || err == nil {
		t.Errorf("collecting by a store that tells no time: %d, %v; want an error", n, err)
	}
	w.reads = func(answer *http.Response) {
		date, err := http.ParseTime(answer.Header.Get("Date"))
		must(t, err)
		answer.Header.Set("Date", date.Add(2*time.Minute).Format(http.TimeFormat))
	}
	if n, err := q.guard.Collect(ctx, "a", 3*time.Minute); n != 0 || err != nil {
		t.Errorf("collecting what is three minutes old, after two: %d, %v; want nothing deleted", n, err)
	}
	if n, err := q.guard.Collect(ctx, "a", time.Minute); n != 1 || err != nil {
		t.Errorf("collecting what is one minute old, after two: %d, %v; want one deleted", n, err)
	}
}
