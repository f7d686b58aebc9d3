package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// ledger is a guarded table that records under which token each row was written.
type ledger struct {
	*sqlguard.Guard
	db *sql.DB
}

func newLedger(t *testing.T) ledger {
	t.Helper()
	db := openSQLite(t, filepath.Join(t.TempDir(), "ledger.db"))
	guard, err := sqlguard.New(db, sqlguard.SQLite)
	must(t, err, guard.Migrate(t.Context()))
	_, err = db.Exec("CREATE TABLE writes (n INTEGER PRIMARY KEY AUTOINCREMENT, lock TEXT, token INTEGER)")
	must(t, err)
	return ledger{guard, db}
}

func (l ledger) write(ctx context.Context, f piton.Fence) error {
	return l.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "INSERT INTO writes (lock, token) VALUES (?, ?)", f.Lock, f.Token)
		return err
	})
}

// check verifies that no lock's tokens ever decreased, and returns the number of rows.
func (l ledger) check(t *testing.T) (rows int) {
	t.Helper()
	var older int
	err := l.db.QueryRow(`
		SELECT count(*), coalesce(sum(token < highest), 0)
		FROM (SELECT token, max(token) OVER (PARTITION BY lock ORDER BY n) AS highest FROM writes)`,
	).Scan(&rows, &older)
	must(t, err)
	if older > 0 {
		t.Errorf("%d of %d writes have an older token than a write before them", older, rows)
	}
	return rows
}

// overlaps detects two valid leases on one lock. The zero value is ready to use.
type overlaps struct {
	holders sync.Map // *piton.Lease by lock name
}

func (o *overlaps) enter(t *testing.T, lease *piton.Lease) (leave func()) {
	lock := lease.Fence().Lock
	if previous, ok := o.holders.Swap(lock, lease); ok {
		if other := previous.(*piton.Lease); other.Err() == nil && lease.Err() == nil {
			t.Errorf("%s: tokens %d and %d are both valid", lock, other.Token(), lease.Token())
		}
	}
	return func() { o.holders.CompareAndDelete(lock, lease) }
}

// The leader is frozen and killed while workers contend, one client holds a lock and another
// waits for it. Progress must resume each time, and storage must accept no older token. If the
// holder is replaced, it must notice by its next renewal.
func TestLongEtcdLeaderFails(t *testing.T) {
	t.Parallel()
	const ttl = 6 * time.Second
	cluster := servertest.StartEtcdCluster(t)
	store := newLedger(t)
	locker := func() *piton.Locker {
		return newLocker(t, onEtcd(t, cluster.Endpoints()...), piton.WithTTL(ttl), piton.WithGuards(store))
	}
	seen := &overlaps{}
	held := acquire(t, locker(), "held")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	progress := make(chan struct{})
	for n := range 4 {
		l := locker()
		wg.Go(func() {
			for ctx.Err() == nil {
				if !work(ctx, t, l, fmt.Sprint("busy ", n%2), store, seen) {
					continue
				}
				select {
				case progress <- struct{}{}:
				case <-ctx.Done():
				}
			}
		})
	}
	next := make(chan *piton.Lease, 1)
	waiter := locker()
	wg.Go(func() {
		lease, _ := waiter.Acquire(ctx, "held") // may fail in an outage or when the test ends
		next <- lease
	})
	wantProgress := func(event string) {
		t.Helper()
		start := time.Now()
		for range 6 { // up to four were already in flight
			await(t, progress, time.Minute, "progress after "+event)
		}
		t.Logf("after %s: six acquisitions in %v", event, time.Since(start).Round(time.Millisecond))
	}
	wantReplaced := func(leader *servertest.Etcd) {
		t.Helper()
		if cluster.Leader(t) == leader {
			t.Fatal("the failed leader was not replaced")
		}
	}
	wantProgress("the start")
	for range 2 {
		leader := cluster.Leader(t)
		leader.Pause(t)
		paused := time.Now()
		wantReplaced(leader)
		wantProgress("freezing the leader")
		after(t, ttl+time.Second-time.Since(paused)) // so that it considers every lease expired
		leader.Resume(t)
		wantProgress("resuming it")
		leader = cluster.Leader(t)
		leader.Kill(t)
		wantReplaced(leader)
		wantProgress("killing the leader")
		leader.Restart(t)
		wantProgress("restarting it")
	}
	cancel()
	wg.Wait()
	if successor := <-next; successor != nil {
		t.Logf("token %d replaced the holder, whose lease error is: %v", successor.Token(), held.Err())
		if err := store.write(t.Context(), held.Fence()); !errors.Is(err, piton.ErrStale) {
			t.Errorf("write by the replaced holder: got %v, want ErrStale", err)
		}
		select {
		case <-held.Done():
		case <-time.After(ttl):
			if held.Err() == nil {
				t.Error("the replaced holder's lease is still valid")
			}
		}
		_ = successor.Release(t.Context())
	} else {
		must(t, store.write(t.Context(), held.Fence()))
	}
	if err := held.Release(t.Context()); err != nil && !errors.Is(err, piton.ErrLost) {
		t.Error(err)
	}
	t.Logf("%d writes", store.check(t))
}

// work acquires a lock, writes once and reports whether the write succeeded.
func work(ctx context.Context, t *testing.T, l *piton.Locker, lock string, store ledger, seen *overlaps) bool {
	lease, err := l.Acquire(ctx, lock)
	if err != nil {
		return false
	}
	leave := seen.enter(t, lease)
	err = store.write(lease.Context(), lease.Fence())
	if err != nil && lease.Err() == nil && !errors.Is(err, piton.ErrUnknown) {
		t.Errorf("write by the holder: %v", err)
	}
	leave()
	_ = lease.Release(context.Background()) // in an outage, the lease expires instead
	return err == nil
}

// A member that loses its quorum cancels its watches. The waiter must recreate them.
func TestLongEtcdWatchSurvivesQuorumLoss(t *testing.T) {
	t.Parallel()
	cluster := servertest.StartEtcdCluster(t)
	alone, others := cluster.Members[0], cluster.Members[1:]
	waiter, direct := onEtcd(t, alone.Endpoint()), onEtcd(t, others[0].Endpoint())
	g, err := direct.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: time.Minute})
	must(t, err)
	next := piton.Request{Lock: "a", Holder: "next", TTL: time.Minute}
	hints, stop, err := waiter.Turns(t.Context(), "a", "next")
	must(t, err)
	defer stop()
	if _, err := waiter.Queue(t.Context(), next); !errors.Is(err, piton.ErrHeld) {
		t.Fatalf("queue: %v", err)
	}
	for _, m := range others {
		m.Pause(t)
	}
	// A client's watches share one stream, so a new watch shows when they have been canceled.
	servertest.Eventually(t, 30*time.Second, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		resp, ok := <-waiter.etcd.Watch(clientv3.WithRequireLeader(ctx), "b", clientv3.WithCreatedNotify())
		return !ok || resp.Err() != nil
	}, "the member to notice that it has no leader")
	for _, m := range others {
		m.Resume(t)
	}
	servertest.Eventually(t, time.Minute, func() bool { return direct.Release(t.Context(), g) == nil }, "the release")
	servertest.Eventually(t, time.Minute, func() bool {
		return await(t, hints, 40*time.Second, "a hint") == 0
	}, "the waiter's turn")
	if _, err := waiter.Queue(t.Context(), next); err != nil {
		t.Error(err)
	}
}

// A restored backup sets revisions back, but not the storage's high-water marks.
func TestLongEtcdTokensHealAfterRestoredBackup(t *testing.T) {
	t.Parallel()
	server := servertest.StartEtcd(t)
	store := newLedger(t)
	use := func(n int) (last piton.Token) {
		t.Helper()
		l := newLocker(t, onEtcd(t, server.Endpoint()), piton.WithGuards(store))
		for range n {
			must(t, l.Do(t.Context(), "a", func(ctx context.Context, lease *piton.Lease) error {
				last = lease.Token()
				return store.write(ctx, lease.Fence())
			}))
		}
		return last
	}
	use(2)
	restore := server.BackUp(t)
	high := use(20)
	old := acquire(t, newLocker(t, onEtcd(t, server.Endpoint()), piton.WithGuards(store)), "a")

	restore(t)
	c := onEtcd(t, server.Endpoint())
	plain, err := c.Acquire(t.Context(), piton.Request{Lock: "another lock", Holder: "h", TTL: time.Minute})
	must(t, err)
	if plain.Token >= high {
		t.Fatalf("token %d follows token %d, want the restore to set it back", plain.Token, high)
	}
	next := acquire(t, newLocker(t, onEtcd(t, server.Endpoint()), piton.WithGuards(store)), "a")
	if next.Token() <= old.Token() {
		t.Errorf("token %d after %d", next.Token(), old.Token())
	}
	if err := store.write(t.Context(), old.Fence()); !errors.Is(err, piton.ErrStale) {
		t.Errorf("write by a holder from before the restore: got %v, want ErrStale", err)
	}
	if _, err := c.Renew(t.Context(), piton.Grant{Fence: old.Fence(), TTL: time.Minute}); !errors.Is(err, piton.ErrLost) {
		t.Errorf("renewal from before the restore: got %v, want ErrLost", err)
	}
	must(t, store.write(t.Context(), next.Fence()))
	wantLost(t, old.Release(t.Context()), piton.ReasonTaken)
	release(t, next)

	// The same holds after etcd loses all its data.
	server.Stop(t)
	must(t, os.RemoveAll(server.Data()))
	server.Restart(t)
	if last := use(1); last <= next.Token() {
		t.Errorf("on an empty etcd: token %d after %d", last, next.Token())
	}
	store.check(t)
}
