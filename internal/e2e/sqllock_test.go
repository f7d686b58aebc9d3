package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqlite/sqlitelock"
	"github.com/pitonlock/piton/sqllock"
)

func (b sqlBackend) lockDialect() sqllock.Dialect {
	return map[sqlguard.Dialect]sqllock.Dialect{
		sqlguard.Postgres: sqllock.Postgres, sqlguard.MySQL: sqllock.MySQL, sqlguard.SQLite: sqllock.SQLite,
	}[b.dialect]
}

// sqlClient is a coordinator with its own connections, like a separate process.
type sqlClient struct {
	*sqllock.Coordinator
	db *sql.DB
}

func (c sqlClient) Close() error { return c.db.Close() }

func (c sqlClient) forget(ctx context.Context) error {
	_, first := c.db.ExecContext(ctx, "DELETE FROM piton_locks")
	_, second := c.db.ExecContext(ctx, "UPDATE piton_floor SET token = 0")
	return errors.Join(first, second)
}

func (b sqlBackend) client(dsn string, opts ...sqllock.Option) (sqlClient, error) {
	db, err := sql.Open(b.driver, dsn)
	if err != nil {
		return sqlClient{}, err
	}
	c, err := sqllock.New(db, b.lockDialect(), opts...)
	return sqlClient{c, db}, err
}

// locks returns a client on a new, migrated database.
func (b sqlBackend) locks(t *testing.T) (c sqlClient, dsn string) {
	t.Helper()
	dsn = b.dsn(t)
	c, err := b.client(dsn)
	must(t, err, c.Migrate(t.Context()))
	t.Cleanup(func() { must(t, c.Close()) })
	return c, dsn
}

// eachSQLLock runs test on every backend. Different databases run concurrently; drivers for the same
// one take turns, to stay within the server's connection limit.
func eachSQLLock(t *testing.T, test func(t *testing.T, b sqlBackend, dsn string, c sqlClient)) {
	var all sync.WaitGroup
	for _, d := range []sqlguard.Dialect{sqlguard.Postgres, sqlguard.MySQL, sqlguard.SQLite} {
		all.Go(func() {
			for _, b := range withDialects(sqlBackends, d) {
				t.Run(b.name, func(t *testing.T) {
					c, dsn := b.locks(t)
					test(t, b, dsn, c)
				})
			}
		})
	}
	all.Wait()
}

func TestSQLLockConformance(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, admin sqlClient) {
		locktest.Run(t, locktest.Harness{
			New:  func(context.Context) (piton.Coordinator, error) { return b.client(dsn) },
			Wipe: admin.forget,
			// Rows are collected ten minutes after their release; see
			// TestLongSQLLockDeletesOldRows.
			Leftovers: func(context.Context, string) (int, error) { return 0, nil },
		})
	})
}

// Strict expiry gives the same guarantees, except that takeover can take two TTLs.
func TestLongSQLLockStrictConformance(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, admin sqlClient) {
		if b.dialect == sqlguard.SQLite {
			if _, err := b.client(dsn, sqllock.WithStrictExpiry()); err == nil || !strings.Contains(err.Error(), "requires PostgreSQL or MySQL") {
				t.Errorf("on SQLite: %v", err)
			}
			return
		}
		locktest.Run(t, locktest.Harness{
			New:       func(context.Context) (piton.Coordinator, error) { return b.client(dsn, sqllock.WithStrictExpiry()) },
			DoubleTTL: true,
			Wipe:      admin.forget,
			Leftovers: func(context.Context, string) (int, error) { return 0, nil },
		})
	})
}

// sqllock and sqlitelock can share a file, whichever created the tables.
func TestLongSQLLockSharesFileWithSQLiteLock(t *testing.T) {
	for _, first := range []string{"sqllock", "sqlitelock"} {
		t.Run("made by "+first, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "both.db")
			db, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(5000)")
			must(t, err)
			t.Cleanup(func() { must(t, db.Close()) })
			plain, err := sqllock.New(db, sqllock.SQLite)
			must(t, err)
			if first == "sqllock" {
				must(t, plain.Migrate(t.Context()))
			}
			openFile(t, path)
			must(t, plain.Migrate(t.Context()))
			var n atomic.Int64
			locktest.Run(t, locktest.Harness{
				New: func(context.Context) (piton.Coordinator, error) {
					if n.Add(1)%2 == 0 {
						return plain, nil
					}
					return sqlitelock.Open(path)
				},
				Wipe:      sqlClient{plain, db}.forget,
				Leftovers: func(context.Context, string) (int, error) { return 0, nil },
			})
		})
	}
}

// Rows of long-released locks are deleted, and their tokens are not reused.
func TestLongSQLLockDeletesOldRows(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, _ string, c sqlClient) {
		take := func(lock string) piton.Grant {
			t.Helper()
			g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "h " + lock, TTL: time.Minute})
			must(t, err)
			return g
		}
		high, err := c.Acquire(t.Context(), piton.Request{Lock: "old 0", Holder: "h", TTL: time.Minute, Floor: 1_000_000})
		must(t, err, c.Release(t.Context(), high))
		for n := range 250 {
			must(t, c.Release(t.Context(), take(fmt.Sprint("old ", n+1))))
		}
		held := take("held")
		_, err = c.db.Exec(map[bool]string{
			false: "UPDATE piton_locks SET ends = '2020-01-01 00:00:00' WHERE holder = ''",
			true:  "UPDATE piton_locks SET ends_boot_ns = ends_boot_ns - 3600000000000 WHERE holder = ''",
		}[b.dialect == sqlguard.SQLite])
		must(t, err)
		for n := range 200 { // enough to trigger cleanups
			must(t, c.Release(t.Context(), take(fmt.Sprint("new ", n%3))))
		}
		var rows int
		must(t, c.db.QueryRow("SELECT COUNT(*) FROM piton_locks").Scan(&rows))
		if rows > 4 {
			t.Errorf("%d rows are left; want those of the 3 used names and the held one", rows)
		}
		if g := take("old 0"); g.Token <= high.Token {
			t.Errorf("token %d after %d: the deleted row was forgotten", g.Token, high.Token)
		}
		_, err = c.Renew(t.Context(), held)
		must(t, err)
	})
}

// Without autocommit, grants and renewals would be rolled back.
func TestLongSQLLockNeedsAutocommit(t *testing.T) {
	for _, b := range withDialects(sqlBackends, sqlguard.MySQL) {
		c, err := b.client(servertest.SharedMariaDB(t).NewDatabase(t).DSN() + "?autocommit=0")
		must(t, err)
		defer func() { must(t, c.Close()) }()
		must(t, c.Migrate(t.Context()))
		g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: time.Minute})
		if err == nil || errors.Is(err, piton.ErrHeld) || !strings.Contains(err.Error(), "autocommit=1") {
			t.Errorf("%s: %v, %v; want to be told to set autocommit=1", b.name, g, err)
		}
	}
}

func TestLongSQLLockSetupErrors(t *testing.T) {
	for _, b := range sqlBackends {
		t.Run(b.name, func(t *testing.T) {
			c, err := b.client(b.dsn(t))
			must(t, err)
			defer func() { must(t, c.Close()) }()
			_, err = c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: time.Minute})
			if err == nil || !strings.Contains(err.Error(), "call Migrate once") || errors.Is(err, piton.ErrHeld) {
				t.Errorf("without tables: %v", err)
			}
			var all sync.WaitGroup
			for range 6 { // concurrent and repeated migrations
				all.Go(func() {
					if err := c.Migrate(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			must(t, c.Migrate(t.Context()))
			for statement := range strings.SplitSeq(strings.TrimSuffix(c.DDL(), ";\n"), ";\n") {
				if _, err := c.db.Exec(statement); err != nil {
					t.Errorf("DDL again: %v", err)
				}
			}
		})
	}
	if _, err := sqllock.New(nil, sqllock.Postgres); err == nil {
		t.Error("a nil database is accepted")
	}
	if _, err := sqllock.New(new(sql.DB), 0); err == nil || !strings.Contains(err.Error(), "sqllock.Postgres") {
		t.Errorf("no dialect: %v", err)
	}
}

// Tokens keep growing while several clients insert, update and clean up rows at once.
func TestLongSQLLockUnderContention(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, _ sqlClient) {
		var mu sync.Mutex
		last := map[string]piton.Token{}
		var all sync.WaitGroup
		for worker := range 6 {
			all.Go(func() {
				c, err := b.client(dsn)
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				for n := range 60 {
					lock := fmt.Sprint("lock ", (n*7+worker)%40)
					g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: fmt.Sprint(worker, " ", n), TTL: time.Minute})
					if errors.Is(err, piton.ErrHeld) {
						continue
					}
					if err != nil {
						t.Errorf("acquire: %v", err)
						return
					}
					mu.Lock()
					if g.Token <= last[lock] {
						t.Errorf("%s: token %d after %d", lock, g.Token, last[lock])
					}
					last[lock] = g.Token
					mu.Unlock()
					if err := c.Release(t.Context(), g); err != nil {
						t.Errorf("release: %v", err)
					}
				}
			})
		}
		all.Wait()
	})
}

func TestLongSQLLockRenewsLargeBatch(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, _ sqlBackend, _ string, c sqlClient) {
		var grants []piton.Grant
		for n := range 300 {
			g, err := c.Acquire(t.Context(), piton.Request{Lock: fmt.Sprintf("%d: \"odd\" \\ 🧗 ", n), Holder: fmt.Sprint("h'", n), TTL: 10 * time.Minute})
			must(t, err)
			grants = append(grants, g)
		}
		must(t, c.Release(t.Context(), grants[7]))
		ok, err := c.Break(t.Context(), grants[8].Lock, grants[8].Token)
		must(t, err)
		other, err := c.Acquire(t.Context(), piton.Request{Lock: grants[8].Lock, Holder: "other", TTL: time.Minute})
		must(t, err)
		for i := range grants {
			grants[i].TTL = time.Hour
		}
		invalid := grants[9]
		grants[9].Lock = ""
		for i, r := range c.RenewBatch(t.Context(), grants) {
			var lost *piton.LostError
			switch {
			case i == 7:
				if !errors.As(r.Err, &lost) || lost.Reason != piton.ReasonExpired {
					t.Errorf("released: %v", r.Err)
				}
			case i == 8:
				if !ok || !errors.As(r.Err, &lost) || lost.Reason != piton.ReasonTaken || lost.By != other.Token {
					t.Errorf("taken: %v", r.Err)
				}
			case i == 9:
				if r.Err == nil || errors.Is(r.Err, piton.ErrLost) {
					t.Errorf("invalid: %v", r.Err)
				}
			case r.Err != nil || r.Grant != grants[i]:
				t.Fatalf("renewal %d: %v, %v", i, r.Grant, r.Err)
			}
		}
		for _, g := range []piton.Grant{grants[0], grants[299]} {
			if held, _, err := c.Get(t.Context(), g.Lock); err != nil || held.Remaining < 50*time.Minute {
				t.Errorf("%q: %v left, %v", g.Lock, held.Remaining, err)
			}
		}
		if held, _, err := c.Get(t.Context(), invalid.Lock); err != nil || held.Remaining > 10*time.Minute {
			t.Errorf("not renewed, and %v left, %v", held.Remaining, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for _, r := range c.RenewBatch(ctx, grants[:3]) {
			if r.Err == nil || errors.Is(r.Err, piton.ErrLost) {
				t.Errorf("with a context that has ended: %v; want unknown", r.Err)
			}
		}
	})
}

// sql_safe_updates rejects the batch statement, so RenewBatch must fall back.
func TestLongSQLLockRenewsUnderSafeUpdates(t *testing.T) {
	for _, b := range withDialects(sqlBackends, sqlguard.MySQL) {
		c, err := b.client(servertest.SharedMariaDB(t).NewDatabase(t).DSN() + "?sql_safe_updates=1")
		must(t, err)
		defer func() { must(t, c.Close()) }()
		must(t, c.Migrate(t.Context()))
		var grants []piton.Grant
		for _, lock := range []string{"a", "b"} {
			g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "h", TTL: time.Minute})
			must(t, err)
			g.TTL = time.Hour
			grants = append(grants, g)
		}
		for i, r := range c.RenewBatch(t.Context(), grants) {
			if r.Err != nil || r.Grant != grants[i] {
				t.Errorf("%s: renewed %v, %v; want %v", b.name, r.Grant, r.Err, grants[i])
			}
		}
	}
}

// Behind a pooler each transaction may use another connection, so prepared statements are off.
func TestLongSQLLockBehindPooler(t *testing.T) {
	postgres := servertest.SharedPostgres(t)
	pooler := servertest.StartPgBouncer(t, postgres)
	for _, b := range sqlBackends {
		if b.lockDialect() != sqllock.Postgres {
			continue
		}
		t.Run(b.name, func(t *testing.T) {
			dsn := pooler.Through(t, postgres.NewDatabase(t).DSN())
			dsn += map[string]string{"pgx": "&default_query_exec_mode=exec", "postgres": "&binary_parameters=yes"}[b.driver]
			admin, err := b.client(dsn)
			must(t, err, admin.Migrate(t.Context()))
			defer func() { must(t, admin.Close()) }()
			locktest.Run(t, locktest.Harness{
				New: func(context.Context) (piton.Coordinator, error) { return b.client(dsn) },
				Wipe: func(ctx context.Context) error {
					_, err := admin.db.ExecContext(ctx, "DELETE FROM piton_locks")
					return err
				},
				Leftovers: func(context.Context, string) (int, error) { return 0, nil },
			})
		})
	}
}
