package consullock_test

import (
	"errors"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
)

// A datacenter that is rebuilt from a snapshot reuses indexes. One floor repairs all locks.
func TestLongTokensHealAfterRestoredSnapshot(t *testing.T) {
	old := startParallel(t)
	Release(t, old, Acquire(t, old, "a", "h"))
	snapshot, _, err := old.consul.Snapshot().Save(nil)
	Must(t, err)
	defer snapshot.Close()
	var sealed, g piton.Grant
	for range 60 {
		sealed = Acquire(t, old, "a", "h")
		Release(t, old, sealed)
	}

	c := open(t, servertest.StartConsul(t).Addr())
	Must(t, c.consul.Snapshot().Restore(nil, snapshot))
	servertest.Eventually(t, Timeout, func() bool {
		g, err = c.Acquire(t.Context(), Request("a", "h2"))
		return err == nil
	}, "a grant after the restore")
	if g.Token > sealed.Token {
		t.Fatalf("token %d follows token %d, want the restore to set it back", g.Token, sealed.Token)
	}
	if g = AcquireAbove(t, c, "a", "h2", sealed.Token); g.Token <= sealed.Token {
		t.Errorf("got token %d with floor %d", g.Token, sealed.Token)
	}
	if other := Acquire(t, c, "b", "h"); other.Token <= g.Token {
		t.Errorf("another lock got token %d, want more than %d", other.Token, g.Token)
	}
}

func TestLongLeaseSurvivesLeaderFailure(t *testing.T) {
	t.Parallel()
	const ttl = 30 * time.Second
	for _, fault := range []string{"killed", "frozen"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			cluster := servertest.StartConsulCluster(t, "-hcl", "performance { raft_multiplier = 3 }")
			leader := cluster.Leader(t)
			var followers []client
			for _, member := range cluster.Members {
				if member != leader {
					followers = append(followers, open(t, member.Addr()))
				}
			}
			holder, contender := followers[0], followers[1]
			lease, err := NewLocker(t, holder, ttl).Acquire(t.Context(), "a")
			Must(t, err)

			if fault == "frozen" {
				leader.Pause(t)
			} else {
				leader.Kill(t)
			}
			if cluster.Leader(t) == leader {
				t.Fatal("the leader was not replaced")
			}
			servertest.Eventually(t, Timeout, func() bool {
				_, err := contender.Acquire(t.Context(), Request("a", "h"))
				if err == nil {
					t.Fatal("a contender got the lock during the lease")
				}
				return errors.Is(err, piton.ErrHeld)
			}, "a response from the new leader")
			deadline := lease.Until()
			servertest.Eventually(t, ttl, func() bool { return lease.Until().After(deadline) }, "a renewal")
			if fault == "frozen" {
				leader.Resume(t)
			}
			Must(t, lease.Err(), lease.Release(t.Context()))

			next, err := NewLocker(t, contender, ttl).Acquire(t.Context(), "a")
			Must(t, err)
			if next.Token() <= lease.Token() {
				t.Errorf("token %d follows token %d", next.Token(), lease.Token())
			}
			Must(t, next.Release(t.Context()))
		})
	}
}
