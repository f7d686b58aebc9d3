package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqllock"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// pooled is a SQL coordinator that shares its connection pool with the application.
type pooled struct {
	name string
	// open returns the coordinator, its pool of at most limit connections, and a function that
	// terminates those connections on the server.
	open func(t *testing.T, limit int) (c coordinator, db *sql.DB, killAll func())
	// wait is a statement that takes 100 ms.
	wait    string
	dialect sqlguard.Dialect
}

var pools = []pooled{
	{"MariaDB", func(t *testing.T, limit int) (coordinator, *sql.DB, func()) {
		dsn := mariadbDSN(t) + "?clientFoundRows=true"
		return sqlPool(t, "mariadb-found-rows", dsn, limit, func(db *sql.DB) {
			var ids []int64
			rows, err := db.QueryContext(t.Context(), "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()")
			must(t, err)
			for rows.Next() {
				var id int64
				must(t, rows.Scan(&id))
				ids = append(ids, id)
			}
			must(t, rows.Err(), rows.Close())
			for _, id := range ids {
				_, _ = db.ExecContext(t.Context(), fmt.Sprint("KILL CONNECTION ", id)) // it may be gone
			}
		})
	}, "SELECT SLEEP(0.1)", sqlguard.MySQL},
	{"PostgreSQL", func(t *testing.T, limit int) (coordinator, *sql.DB, func()) {
		return sqlPool(t, "postgres-pgx", postgresDSN(t), limit, terminateBackends(t))
	}, "SELECT pg_sleep(0.1)", sqlguard.Postgres},
	{"PostgreSQL by pgxlock", func(t *testing.T, limit int) (coordinator, *sql.DB, func()) {
		dsn := postgresDSN(t)
		config, err := pgxpool.ParseConfig(dsn)
		must(t, err)
		config.MaxConns = int32(limit)
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		must(t, err)
		c, err := pgxlock.New(pool)
		must(t, err, c.Migrate(t.Context()))
		db := stdlib.OpenDBFromPool(pool)
		admin, err := sql.Open("pgx", dsn)
		must(t, err)
		t.Cleanup(func() {
			must(t, c.Close(), db.Close(), admin.Close())
			pool.Close()
		})
		return c, db, func() { terminateBackends(t)(admin) }
	}, "SELECT pg_sleep(0.1)", sqlguard.Postgres},
}

func terminateBackends(t *testing.T) func(db *sql.DB) {
	return func(db *sql.DB) {
		_, err := db.ExecContext(t.Context(), "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
		must(t, err)
	}
}

func sqlPool(t *testing.T, backend, dsn string, limit int, kill func(admin *sql.DB)) (coordinator, *sql.DB, func()) {
	c, admin := onSQL(t, backend, migrated(t, backend, dsn)), onSQL(t, backend, dsn)
	c.db.SetMaxOpenConns(limit)
	return c, c.db, func() { kill(admin.db) }
}

func eachPool(t *testing.T, test func(t *testing.T, p pooled)) {
	var names []string
	for _, p := range pools {
		names = append(names, p.name)
	}
	several(t, names, func(t *testing.T, n int) { test(t, pools[n]) })
}

// The database repeatedly terminates all connections during guarded transactions. These fail and
// roll back, but the lease is not tied to a session and survives.
func TestLongLeaseSurvivesKilledConnections(t *testing.T) {
	t.Parallel()
	const ttl = 12 * time.Second
	eachPool(t, func(t *testing.T, p pooled) {
		c, db, killAll := p.open(t, 10)
		guard, err := sqlguard.New(db, p.dialect)
		must(t, err, guard.Migrate(t.Context()))
		_, err = db.ExecContext(t.Context(), "CREATE TABLE written (n INTEGER)")
		must(t, err)
		lease := acquire(t, newLocker(t, c, piton.WithTTL(ttl), piton.WithGuards(guard)), "a")
		token := lease.Token()
		other := newLocker(t, c, piton.WithTTL(ttl), piton.WithGuards(guard))
		waits, cancel := context.WithCancel(t.Context())
		defer cancel()
		followed := make(chan error, 1)
		go func() {
			next, err := other.Acquire(waits, "a")
			if err == nil {
				err = next.Release(context.Background())
			}
			followed <- err
		}()
		for n := range 10 {
			err := guard.Tx(t.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				if _, err := tx.ExecContext(ctx, fmt.Sprint("INSERT INTO written VALUES (", n, ")")); err != nil {
					t.Errorf("before the end of its connection: %v", err)
				}
				killAll()
				return nil
			})
			if err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
				t.Errorf("a transaction whose connection was ended: %v", err)
			}
			must(t, lease.Err())
			after(t, ttl/10)
		}
		var rows int
		must(t, until(t, ttl, func() error {
			return db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM written").Scan(&rows)
		}))
		if rows != 0 {
			t.Errorf("%d of 10 transactions were committed after their connections were ended", rows)
		}
		must(t, until(t, ttl, func() error { // the pool may still hold dead connections
			return guard.Tx(t.Context(), lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, "INSERT INTO written VALUES (10)")
				return err
			})
		}))
		if len(followed) > 0 {
			t.Errorf("the waiter is done while the lease lives: %v", <-followed)
		}
		if lease.Err() != nil || lease.Token() != token {
			t.Errorf("the lease: %v, token %d after %d", lease.Err(), lease.Token(), token)
		}
		release(t, lease)
		must(t, await(t, followed, 2*ttl, "lease for the waiter"))
	})
}

// On etcd and Consul a lease is a server session. Revoking it frees the lock at once, and the
// holder loses the lease for good at its next renewal.
func TestLongRevokedSessionLosesLease(t *testing.T) {
	t.Parallel()
	const ttl = 15 * time.Second
	several(t, []string{"etcdlock", "consullock"}, func(t *testing.T, n int) {
		var client func() coordinator
		var end func()
		if n == 0 {
			endpoint := servertest.StartEtcd(t).Endpoint()
			client = func() coordinator { return onEtcd(t, endpoint) }
			end = func() {
				etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
				must(t, err)
				held, err := etcd.Get(t.Context(), "piton/lock/a")
				must(t, err)
				if len(held.Kvs) != 1 {
					t.Fatalf("%d keys; want one", len(held.Kvs))
				}
				_, err = etcd.Revoke(t.Context(), clientv3.LeaseID(held.Kvs[0].Lease))
				must(t, err)
				must(t, etcd.Close())
			}
		} else {
			addr := servertest.StartConsul(t).Addr()
			client = func() coordinator { return onConsul(t, addr) }
			end = func() {
				consul, err := api.NewClient(&api.Config{Address: addr})
				must(t, err)
				held, _, err := consul.KV().Get("piton/lock/a/holder", nil)
				must(t, err)
				if held == nil {
					t.Fatal("no key; want one")
				}
				_, err = consul.Session().Destroy(held.Session, nil)
				must(t, err)
			}
		}
		store := newLedger(t)
		lease := acquire(t, newLocker(t, client(), piton.WithTTL(ttl), piton.WithGuards(store)), "a")
		must(t, store.write(t.Context(), lease.Fence()))
		_, followed, _ := waiting(t, client(), t.Context(), "a", piton.WithTTL(ttl), piton.WithGuards(store))
		end()
		sinceRevoke := startStopwatch(t)
		next := await(t, followed, 3*time.Second, "lease for the waiter")
		if err := store.write(t.Context(), lease.Fence()); !errors.Is(err, piton.ErrStale) || next.Token() <= lease.Token() {
			t.Errorf("a write with token %d after %d was granted: %v", lease.Token(), next.Token(), err)
		}
		await(t, lease.Done(), ttl/2-sinceRevoke(), "loss of the lease")
		why := wantLost(t, lease.Err(), piton.ReasonTaken)
		after(t, ttl/2)
		if lease.Err() != error(why) {
			t.Errorf("lost because of %v, and later: %v", why, lease.Err())
		}
		wantLost(t, lease.Release(t.Context()), piton.ReasonTaken)
		must(t, next.Err(), store.write(t.Context(), next.Fence()))
		release(t, next)
		store.check(t)
	})
}

// Forty holders and forty waiters share a pool of ten connections, so none of them may pin one.
func TestLongLeasesAndWaitersPinNoConnection(t *testing.T) {
	eachPool(t, func(t *testing.T, p pooled) {
		c, db, _ := p.open(t, 10)
		l := newLocker(t, c, piton.WithTTL(time.Minute))
		elapsed := startStopwatch(t)
		first := acquire(t, newLocker(t, c, piton.WithTTL(time.Minute)), "one lock") // blocks the waiters
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
		defer stop()
		var all, holding sync.WaitGroup
		var most atomic.Int64
		holding.Add(40)
		hold := make(chan struct{})
		for n := range 40 {
			all.Go(func() {
				held := sync.OnceFunc(holding.Done)
				defer held()
				err := l.Do(ctx, fmt.Sprint("lock ", n), func(ctx context.Context, _ *piton.Lease) error {
					held()
					<-hold
					began := elapsed()
					_, err := db.ExecContext(ctx, p.wait)
					most.Store(max(most.Load(), int64(elapsed()-began)))
					return err
				})
				if err != nil {
					t.Error(err)
				}
			})
			all.Go(func() {
				if err := l.Do(ctx, "one lock", func(context.Context, *piton.Lease) error { return nil }); err != nil {
					t.Error(err)
				}
			})
		}
		holding.Wait()
		after(t, 200*time.Millisecond)
		inUse := 0
		for range 20 {
			inUse += db.Stats().InUse
			after(t, 5*time.Millisecond)
		}
		if inUse > 20*2 {
			t.Errorf("%d connections in use while 40 leases are held and 40 waited for; want at most 2", inUse/20)
		}
		close(hold)
		release(t, first)
		all.Wait()
		if took := elapsed(); took > 30*time.Second || time.Duration(most.Load()) > 2*time.Second { // 4 rounds of 0.1 s
			t.Errorf("all took %v, the slowest query %v", took, time.Duration(most.Load()))
		}
	})
}

// Ten clients take turns through PgBouncer in transaction mode, with a direct connection for
// LISTEN. They leave no session state behind.
func TestLongNotifyBehindTransactionPooler(t *testing.T) {
	t.Parallel()
	postgres := servertest.SharedPostgres(t)
	direct := postgres.NewDatabase(t).DSN()
	dsn := servertest.StartPgBouncer(t, postgres).Through(t, direct) + "&default_query_exec_mode=exec"
	listener, err := pgx.ParseConfig(direct)
	must(t, err)
	var inside, turns atomic.Int64
	var all sync.WaitGroup
	for n := range 10 {
		pool, err := pgxpool.New(context.Background(), dsn)
		must(t, err)
		c, err := pgxlock.New(pool, pgxlock.WithListener(listener))
		must(t, err)
		t.Cleanup(func() {
			must(t, c.Close())
			pool.Close()
		})
		if n == 0 {
			must(t, c.Migrate(t.Context()))
		}
		l := newLocker(t, c, piton.WithTTL(time.Minute))
		all.Go(func() {
			for range 10 {
				err := l.Do(t.Context(), "a", func(context.Context, *piton.Lease) error {
					if inside.Add(1) > 1 {
						t.Error("two holders at once")
					}
					turns.Add(1)
					inside.Add(-1)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	admin, err := sql.Open("pgx", direct)
	must(t, err)
	defer func() { must(t, admin.Close()) }()
	var left int
	must(t, admin.QueryRow(`SELECT COUNT(*) FROM pg_locks JOIN pg_database d ON d.oid = database
		WHERE locktype = 'advisory' AND datname = current_database()`).Scan(&left))
	c, err := sqllock.New(admin, sqllock.Postgres)
	must(t, err)
	held, err := c.List(t.Context(), "", 0)
	if left != 0 || len(held) != 0 || turns.Load() != 100 || err != nil {
		t.Errorf("%d of 100 turns, %d advisory locks and %v are left, %v", turns.Load(), left, held, err)
	}
}
