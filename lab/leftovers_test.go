//go:build linux

package lab

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
)

// What a dead laboratory has left on servers of the user's, the next one there removes; what
// a living one has there, it leaves alone.
func TestLeftovers(t *testing.T) {
	redis, database := servertest.SharedRedis(t).URL(), servertest.SharedPostgres(t).NewDatabase(t).URL()
	t.Setenv("TMPDIR", t.TempDir())
	open := func() *laboratory {
		l := newLaboratory(Config{Coordinator: redis, Storage: database})
		t.Cleanup(l.nursery.close)
		if err := l.open(t.Context()); err != nil {
			t.Fatal(err)
		}
		return l
	}
	first, next := open(), open()
	lock := first.prefix + "_lock"
	newMarks, err := first.store.migrate(t.Context())
	for _, step := range []func() error{
		func() error { return err },
		func() error { return first.begin(newMarks) },
		func() error { return first.uses(lock) },
		func() error { return first.store.create(t.Context()) },
		func() error { _, err := first.server.lock(lock).take(t.Context(), "me", time.Hour); return err },
		func() error { _, err := first.server.lock(lock).count(t.Context()); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	next.removeLeftovers(t.Context())
	if _, _, err := first.store.guard.Mark(t.Context(), first.prefix); err != nil || len(traces(t, redis)) != 2 {
		t.Fatalf("of a living laboratory there is %v, %v; want a lock and its counter", traces(t, redis), err)
	}
	if _, err := first.store.read(t.Context(), lock); err != nil {
		t.Errorf("of a living laboratory: %v", err)
	}
	if err := first.folder.Leave(); err != nil { // as the kernel does it
		t.Fatal(err)
	}
	next.removeLeftovers(t.Context())
	expectNothing(t, database)
	if left := traces(t, redis); len(left) > 0 {
		t.Errorf("left in the coordinator: %v", left)
	}
	if err := next.close(); err != nil {
		t.Error(err)
	}
	if left, err := filepath.Glob(filepath.Join(filepath.Dir(next.folder.Path), "*piton*")); err != nil || len(left) > 0 {
		t.Errorf("left in the temporary folder: %v %v", left, err)
	}
}
