package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	lostGrantTTL = 4 * time.Second // for leases that the coordinator loses
	otherTTL     = time.Minute
)

// lossyBackend is a coordinator whose state a test can roll back.
type lossyBackend struct {
	clock  bool // tokens also grow with a clock or revision, so the test must start far ahead
	partly bool // in odd rounds, one server keeps its tokens
	client func() coordinator

	// snapshot is called once. rollBack calls write and then returns the coordinator to the
	// snapshot or to an empty state.
	snapshot func()
	rollBack func(round int, write func())
}

var lossyBackends = []struct {
	name  string
	start func(t *testing.T) lossyBackend
}{
	{"consullock", func(t *testing.T) lossyBackend {
		s := servertest.StartConsul(t)
		admin, err := api.NewClient(&api.Config{Address: s.Addr()})
		must(t, err)
		f := backedUp(t, func() coordinator { return onConsul(t, s.Addr()) }, s.Server, func(t testing.TB) {
			_, err := admin.KV().DeleteTree("piton/", nil)
			must(t, err)
		})
		rollBack := f.rollBack
		f.rollBack = func(n int, write func()) {
			for range 100 { // stay ahead of the indexes that a restarting server uses up
				_, err := admin.KV().Put(&api.KVPair{Key: "other"}, nil)
				must(t, err)
			}
			rollBack(n, write)
		}
		return f
	}},
	{"redlock", func(t *testing.T) lossyBackend {
		servers, addrs := startRedlock(t, 3, "--appendonly", "no")
		f := lossyBackend{clock: true, partly: true, snapshot: func() {}, client: func() coordinator { return onRedlock(t, addrs) }}
		f.rollBack = func(n int, write func()) {
			write()
			for _, s := range servers[n%2:] { // all, or a majority
				s.Kill(t)
				s.Restart(t)
			}
			if n%2 == 1 {
				resetRedlock(t, servers, f.client())
			}
		}
		return f
	}},
	{"etcdlock", func(t *testing.T) lossyBackend {
		s := servertest.StartEtcd(t)
		return backedUp(t, func() coordinator { return onEtcd(t, s.Endpoint()) }, s.Server, func(t testing.TB) {
			_, err := onEtcd(t, s.Endpoint()).etcd.Delete(t.Context(), "piton/", clientv3.WithPrefix())
			must(t, err)
		})
	}},
	{"sqllock on MariaDB", func(t *testing.T) lossyBackend {
		s := servertest.StartMariaDB(t)
		db := s.NewDatabase(t)
		return backedUpAndDumped(t, sqlRemote(t, "mariadb-found-rows", db.DSN()+"?clientFoundRows=true").of(t), s.Server, db)
	}},
	{"sqllock on PostgreSQL", func(t *testing.T) lossyBackend {
		s := servertest.StartPostgres(t)
		db := s.NewDatabase(t)
		return backedUpAndDumped(t, sqlRemote(t, "postgres-pgx", db.DSN()).of(t), s.Server, db)
	}},
	{"pgxlock", func(t *testing.T) lossyBackend {
		db := servertest.SharedPostgres(t).NewDatabase(t)
		return dumped(t, byDSN(t, db.DSN(), onPgx).of(t), db)
	}},
	{"redislock that is flushed", func(t *testing.T) lossyBackend { return flushed(t, "go-redis") }},
	{"redislock by rueidis that is flushed", func(t *testing.T) lossyBackend { return flushed(t, "rueidis") }},
	{"redislock that fails over", func(t *testing.T) lossyBackend { return failingOver(t, "go-redis") }},
	{"redislock by rueidis that fails over", func(t *testing.T) lossyBackend { return failingOver(t, "rueidis") }},
	{"sqlitelock", func(t *testing.T) lossyBackend {
		path := filepath.Join(t.TempDir(), "locks.db")
		return replacedFile(t, path, func() coordinator { return openFile(t, path) })
	}},
	{"sqllock on SQLite", func(t *testing.T) lossyBackend {
		dsn := sqliteDSN(t)
		path, _, _ := strings.Cut(strings.TrimPrefix(dsn, "file:"), "?")
		return replacedFile(t, path, sqlRemote(t, "sqlite", dsn).of(t))
	}},
}

func (r remote) of(t *testing.T) func() coordinator {
	return func() coordinator { return r.direct(t) }
}

// backedUp rolls back by restoring the data directory in every fifth round, and by forget
// otherwise.
func backedUp(t *testing.T, client func() coordinator, server *servertest.Server, forget func(testing.TB)) lossyBackend {
	var restore func(servertest.TB)
	return lossyBackend{
		clock: true, client: client,
		snapshot: func() { restore = server.BackUp(t) },
		rollBack: func(n int, write func()) {
			write()
			if n%5 == 0 {
				restore(t)
			} else {
				forget(t)
			}
		},
	}
}

// dumped rolls back by loading a database dump.
func dumped(t *testing.T, client func() coordinator, db *servertest.Database) lossyBackend {
	var load func(servertest.TB)
	return lossyBackend{
		client:   client,
		snapshot: func() { load = db.Dump(t) },
		rollBack: func(_ int, write func()) {
			write()
			load(t)
		},
	}
}

// backedUpAndDumped combines backedUp and dumped.
func backedUpAndDumped(t *testing.T, client func() coordinator, server *servertest.Server, db *servertest.Database) lossyBackend {
	f := dumped(t, client, db)
	copied := backedUp(t, client, server, func(testing.TB) { f.rollBack(0, func() {}) })
	return lossyBackend{
		client: client,
		snapshot: func() {
			f.snapshot()
			copied.snapshot()
		},
		rollBack: copied.rollBack,
	}
}

func flushed(t *testing.T, library string) lossyBackend {
	s := servertest.StartRedis(t)
	return lossyBackend{
		clock: true, snapshot: func() {},
		client: redisClients(t, library, redis.UniversalOptions{Addrs: []string{s.Addr()}}),
		rollBack: func(_ int, write func()) {
			write()
			s.Command(t, "FLUSHALL")
		},
	}
}

// failingOver rolls back by promoting a lagging replica. Clients always dial the current primary.
func failingOver(t *testing.T, library string) lossyBackend {
	pair := servertest.StartRedisPair(t)
	var primary atomic.Value
	primary.Store(pair.Primary.Addr())
	dial := func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", primary.Load().(string))
	}
	return lossyBackend{
		clock: true, snapshot: func() {},
		client: func() coordinator {
			if library == "go-redis" {
				return onGoRedis(t, redis.UniversalOptions{
					Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
				})
			}
			return onRueidis(t, rueidis.ClientOption{
				InitAddress: []string{pair.Primary.Addr()}, ForceSingleClient: true,
				DialCtxFn: func(ctx context.Context, _ string, _ *net.Dialer, _ *tls.Config) (net.Conn, error) { return dial(ctx) },
			})
		},
		rollBack: func(_ int, write func()) {
			pair.LoseWrites(t, write)
			primary.Store(pair.Primary.Addr())
		},
	}
}

// replacedFile rolls back by replacing the SQLite file with an older copy. sqllock clients are
// closed first; sqlitelock detects the replacement itself.
func replacedFile(t *testing.T, path string, open func() coordinator) lossyBackend {
	var users []coordinator
	kept := path + ".kept"
	return lossyBackend{
		client: func() coordinator {
			c := open()
			users = append(users, c)
			return c
		},
		snapshot: func() {
			db := openSQLite(t, path)
			_, err := db.Exec("VACUUM INTO '" + kept + "'")
			must(t, err)
		},
		rollBack: func(_ int, write func()) {
			write()
			for _, c := range users {
				if sql, ok := c.(sqlClient); ok {
					must(t, sql.Close())
				}
			}
			users = nil
			older, err := os.ReadFile(kept)
			must(t, err, os.WriteFile(path+".new", older, 0o600))
			for _, log := range []string{"-wal", "-shm"} {
				if err := os.Remove(path + log); !errors.Is(err, os.ErrNotExist) {
					must(t, err)
				}
			}
			must(t, os.Rename(path+".new", path))
		},
	}
}

// resetRedlock checks that Acquire fails after a majority lost its data, and then performs the
// documented recovery.
func resetRedlock(t *testing.T, servers []*servertest.Redis, c coordinator) {
	t.Helper()
	if g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "too early", TTL: lostGrantTTL}); err == nil || errors.Is(err, piton.ErrHeld) {
		t.Errorf("after a majority lost its data: %v, %v; want an error", g, err)
	}
	servertest.Eventually(t, time.Minute, func() bool {
		return servers[0].Command(t, "EXISTS", "piton:redlock:lock:a") == int64(0)
	}, "expiry of the lease on the remaining server")
	for _, s := range servers {
		s.Command(t, "DEL", "piton:redlock:master")
	}
}

// The coordinator loses a grant ten times, through failover, flush or restore, and then issues an
// old token. The seal must raise it above the high-water mark, and the earlier holder must be
// rejected. The test is too CPU-heavy to run beside those with short TTLs.
func TestLongTokensHealAfterDataLoss(t *testing.T) {
	var names []string
	for _, f := range lossyBackends {
		names = append(names, f.name)
	}
	several(t, names, func(t *testing.T, n int) {
		const lock, rounds = "a", 10
		f := lossyBackends[n].start(t)
		store := newLedger(t)
		if f.clock {
			must(t, store.Seal(t.Context(), piton.Fence{Lock: lock, Token: 1 << 50, Holder: "a holder of the far future"}))
		}
		var last piton.Token
		take := func(l *piton.Locker) *piton.Lease {
			t.Helper()
			lease := acquire(t, l, lock)
			if lease.Token() <= last {
				t.Errorf("token %d after %d", lease.Token(), last)
			}
			last = lease.Token()
			must(t, store.write(t.Context(), lease.Fence()))
			return lease
		}
		release(t, take(newLocker(t, f.client(), piton.WithTTL(otherTTL), piton.WithGuards(store))))
		f.snapshot()
		var forgotten []*piton.Lease
		for round := range rounds {
			before := newLocker(t, f.client(), piton.WithTTL(otherTTL), piton.WithGuards(store))
			for range round % 3 { // vary how far the counter falls behind
				release(t, take(before))
			}
			holder := newLocker(t, f.client(), piton.WithTTL(lostGrantTTL), piton.WithGuards(store))
			var older *piton.Lease
			f.rollBack(round, func() { older = take(holder) })
			forgotten = append(forgotten, older)

			repairs := make(chan piton.Event, 10)
			next := take(newLocker(t, f.client(), piton.WithTTL(otherTTL), piton.WithGuards(store), piton.WithObserver(func(e piton.Event) {
				if e.Kind == piton.EventRepaired {
					repairs <- e
				}
			})))
			var seal, write *piton.StaleError
			if len(repairs) == 0 {
				if !f.partly || round%2 == 0 {
					t.Fatalf("round %d: token %d after %d needed no repair, so no data was lost", round, next.Token(), older.Token())
				}
			} else if e := <-repairs; !errors.As(e.Err, &seal) || seal.Mark != older.Fence() || e.Token != next.Token() {
				t.Errorf("round %d: repaired to %d because of %v; want %d and the mark %v", round, e.Token, e.Err, next.Token(), older.Fence())
			}
			if err := store.write(t.Context(), older.Fence()); !errors.As(err, &write) || write.Mark != next.Fence() {
				t.Errorf("round %d: write by the stale holder: %v", round, err)
			}
			must(t, next.Err(), store.write(t.Context(), next.Fence()))
			release(t, next)
		}
		for _, lease := range forgotten {
			await(t, lease.Done(), lostGrantTTL+time.Second, "loss of a stale lease")
			wantLost(t, lease.Err(), piton.ReasonTaken, piton.ReasonMissing, piton.ReasonExpired, piton.ReasonRenewal)
		}
		if rows := store.check(t); rows < 1+3*rounds {
			t.Errorf("%d writes were accepted", rows)
		}
	})
}
