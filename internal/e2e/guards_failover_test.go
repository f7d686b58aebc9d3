package e2e

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
)

// The guarded database fails over to a standby that lacks the latest commits, so data and
// high-water marks go back together. This test shows which losses the guard can detect.
func TestLongGuardedDatabaseLosesCommits(t *testing.T) {
	t.Parallel()
	pair, name := servertest.StartPostgresPair(t)
	s := sqlBackends[0].open(t, pair.DSN(name))
	s.exec(t, "CREATE TABLE numbers (k text PRIMARY KEY, v bigint NOT NULL)")
	old, present := fence("taken over", 5, "a"), fence("taken over", 6, "b")
	kept := fence("kept", 5, "c")
	must(t, s.Migrate(t.Context()), s.Seal(t.Context(), old), s.put(t.Context(), old, "taken over", 1),
		s.Seal(t.Context(), kept), s.put(t.Context(), kept, "kept", 1))
	standby := sqlBackends[0].open(t, strings.Replace(pair.Standby.DSN(), "/postgres?", "/"+name+"?", 1))
	eventually(t, func() bool {
		_, found, err := standby.Mark(t.Context(), kept.Lock)
		return err == nil && found && standby.value(t, "kept") == 1
	}, "the standby does not get what is committed")

	pair.LoseWrites(t, func() {
		must(t, s.Seal(t.Context(), present), s.put(t.Context(), present, "taken over", 2), s.put(t.Context(), kept, "kept", 2))
	})
	must(t, until(t, 30*time.Second, func() error { // pooled connections are broken
		_, _, err := s.Mark(t.Context(), old.Lock)
		return err
	}))

	// Detected: the mark is older than the present holder's fence.
	if err := s.put(t.Context(), present, "taken over", 3); !errors.Is(err, piton.ErrNotSealed) || !strings.Contains(err.Error(), "the database lost commits") {
		t.Errorf("the holder whose seal was lost: %v; want ErrNotSealed with this cause", err)
	}
	// Not detected: a write was lost, the mark was not.
	if v := s.value(t, "kept"); v != 1 {
		t.Fatalf("value %d; want the 1 from before the failover, or this test shows nothing", v)
	}
	must(t, s.put(t.Context(), kept, "kept", 3))
	// Not detected either: the mark is an earlier holder's again.
	must(t, s.put(t.Context(), old, "taken over", 4))

	// The next acquisition restores fencing.
	next := fence("taken over", 7, "d")
	must(t, s.Seal(t.Context(), next), s.put(t.Context(), next, "taken over", 5))
	for _, f := range []piton.Fence{old, present} {
		if err := s.put(t.Context(), f, "taken over", 6); !errors.Is(err, piton.ErrStale) {
			t.Errorf("token %d after the next seal: %v; want ErrStale", f.Token, err)
		}
	}
}
