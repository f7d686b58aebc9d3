package e2e

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

// localCoordinators lists the coordinators that need no network.
var localCoordinators = []startRemote{
	{"memlock", func(*testing.T) remote {
		c := memlock.New()
		return remote{direct: func(testing.TB) coordinator { return c }}
	}},
	{"sqlitelock", func(t *testing.T) remote {
		path := filepath.Join(t.TempDir(), "locks.db")
		return remote{direct: func(tb testing.TB) coordinator { return openFile(tb, path) }}
	}},
	{"sqllock on SQLite", func(t *testing.T) remote {
		r := sqlRemote(t, "sqlite", sqliteDSN(t))
		r.behind = nil
		return r
	}},
}

// Break ends only the lease with the given token and is idempotent. The holder finds out at its
// next renewal, and its writes are rejected.
func TestLongBreakEndsOnlyTheNamedLease(t *testing.T) {
	t.Parallel()
	const ttl = 15 * time.Second
	eachRemote(t, func(t *testing.T, r remote) {
		lock := t.Name()
		store := newLedger(t)
		operator := r.direct(t)
		holder := newLocker(t, r.direct(t), piton.WithTTL(ttl), piton.WithGuards(store), piton.WithOwner("host-1 pid 7"))
		seen := acquire(t, holder, lock) // the operator's information will be out of date
		release(t, seen)
		lease := acquire(t, holder, lock)
		must(t, store.write(t.Context(), lease.Fence()))
		refused := func(what string, token, present piton.Token) {
			t.Helper()
			broken, err := operator.Break(t.Context(), lock, token)
			var held *piton.HeldError
			describesHolder := errors.As(err, &held) && held.Token == present && held.Owner == "host-1 pid 7"
			if broken || !describesHolder || held.Remaining <= 0 && !r.doubleTTL { // Consul has no Remaining
				t.Errorf("%s: %v, %v; want a HeldError for the current holder", what, broken, err)
			}
			if held, ok, err := operator.Get(t.Context(), lock); err != nil || !ok || held.Token != present {
				t.Errorf("after %s: %+v, %v, %v", what, held, ok, err)
			}
		}
		refused("an earlier token", seen.Token(), lease.Token())
		refused("no token", 0, lease.Token())
		must(t, lease.Err())

		broken, err := operator.Break(t.Context(), lock, lease.Token())
		if !broken || err != nil {
			t.Fatalf("the current token: %v, %v", broken, err)
		}
		sinceBreak := startStopwatch(t)
		if again, err := operator.Break(t.Context(), lock, lease.Token()); again || err != nil {
			t.Errorf("a second time: %v, %v; want no failure", again, err)
		}
		other := newLocker(t, r.direct(t), piton.WithTTL(ttl), piton.WithGuards(store), piton.WithOwner("host-1 pid 7"))
		next, err := other.TryAcquire(t.Context(), lock)
		must(t, err)
		if took := sinceBreak(); took > ttl/2 {
			t.Errorf("the lock was free %v after the break", took)
		}
		if next.Token() <= lease.Token() {
			t.Errorf("token %d after %d", next.Token(), lease.Token())
		}
		if err := store.write(t.Context(), lease.Fence()); !errors.Is(err, piton.ErrStale) {
			t.Errorf("write by the stale holder: %v", err)
		}
		refused("the token that was broken", lease.Token(), next.Token())
		await(t, lease.Done(), ttl/2-sinceBreak(), "loss of the broken lease")
		wantLost(t, lease.Err(), piton.ReasonTaken, piton.ReasonMissing)
		wantLost(t, lease.Release(t.Context()), piton.ReasonTaken, piton.ReasonMissing)
		must(t, next.Err(), store.write(t.Context(), next.Fence()))
		release(t, next)
		store.check(t)
	}, localCoordinators...)
}
