package e2e

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// wantConflict checks that err is the given conflict, and neither a rejection nor unknown.
func wantConflict(t *testing.T, what string, err error, want sqlguard.Conflict) {
	t.Helper()
	if got := sqlguard.ConflictOf(err); got != want || errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
		t.Errorf("%s: %v, that is: %v; want: %v", what, err, got, want)
	}
}

// Two transactions of one holder write the same two rows in different order.
func TestLongGuardDeadlock(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		f := fence("deadlock", 1, "a")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "a", 0), s.put(t.Context(), f, "b", 0))
		var met sync.WaitGroup
		met.Add(2)
		add := func(first, second string, meet func()) error {
			return s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				for _, key := range []string{first, second} {
					if _, err := tx.ExecContext(ctx, "UPDATE numbers SET v = v + 1 WHERE k = '"+key+"'"); err != nil {
						return err
					}
					meet()
				}
				return nil
			})
		}
		errs := make(chan error, 2)
		for _, keys := range []string{"ab", "ba"} {
			meet := sync.OnceFunc(func() { met.Done(); met.Wait() })
			go func() { errs <- add(keys[:1], keys[1:], meet) }()
		}
		lost, won := <-errs, <-errs
		if lost == nil {
			lost, won = won, lost
		}
		wantConflict(t, "deadlock victim", lost, sqlguard.Deadlock)
		must(t, won, add("b", "a", func() {}))
		if x, y := s.value(t, "a"), s.value(t, "b"); x != 2 || y != 2 {
			t.Errorf("values %d and %d; want 2 and 2: one that won, and one that was run again", x, y)
		}
	})
}

// MySQL rolls back a deadlock victim and runs its later statements in a new transaction. If the
// callback ignores the error, that second half must not commit.
func TestLongGuardDeadlockIsSwallowed(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		f := fence("swallowed", 1, "a")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "a", 0), s.put(t.Context(), f, "b", 0))
		var met sync.WaitGroup
		met.Add(2)
		errs := make(chan error, 2)
		swallowed := make(chan string, 1)
		for _, keys := range []string{"ab", "ba"} {
			go func() {
				errs <- s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
					err := numbers{tx, s.dialect}.Write(ctx, "first of "+keys, 1)
					_, first := tx.ExecContext(ctx, "UPDATE numbers SET v = 1 WHERE k = '"+keys[:1]+"'")
					met.Done()
					met.Wait()
					_, second := tx.ExecContext(ctx, "UPDATE numbers SET v = 1 WHERE k = '"+keys[1:]+"'")
					if errors.Join(err, first, second) != nil {
						swallowed <- keys
					}
					_ = numbers{tx, s.dialect}.Write(ctx, "last of "+keys, 1)
					return nil
				})
			}()
		}
		failed := errors.Join(<-errs, <-errs)
		keys := <-swallowed
		if failed == nil || errors.Is(failed, piton.ErrUnknown) {
			t.Errorf("victim that ignored the deadlock: %v; want a definite error", failed)
		}
		if first, last := s.value(t, "first of "+keys), s.value(t, "last of "+keys); first != 0 || last != 0 {
			t.Errorf("it has written %d and %d; want nothing", first, last)
		}
	})
}

func TestLongGuardLockTimeout(t *testing.T) {
	eachInParallel(t, guardBackends, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		f := fence("waits", 1, "a")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1))
		// An unguarded transaction locks the row, or on SQLite the file.
		other, err := s.db.BeginTx(t.Context(), nil)
		must(t, err, numbers{other, s.dialect}.Write(t.Context(), "k", 2))
		setShortTimeout := map[sqlguard.Dialect]string{
			sqlguard.Postgres: "SET LOCAL lock_timeout = '50ms'",
			sqlguard.MySQL:    "SET innodb_lock_wait_timeout = 1",
			sqlguard.SQLite:   "PRAGMA busy_timeout = 50",
		}[b.dialect]
		write := func(ctx context.Context, tx *sql.Tx) error {
			if _, err := tx.ExecContext(ctx, setShortTimeout); err != nil {
				return err
			}
			return numbers{tx, s.dialect}.Write(ctx, "k", 3)
		}
		if b.dialect != sqlguard.SQLite {
			wantConflict(t, "Tx", s.Tx(t.Context(), f, write), sqlguard.LockTimeout)
		}
		tx, err := s.db.BeginTx(t.Context(), nil)
		must(t, err)
		_, err = tx.ExecContext(t.Context(), setShortTimeout)
		if must(t, err); b.dialect != sqlguard.SQLite {
			must(t, s.Admit(t.Context(), tx, f))
			err = write(t.Context(), tx)
		} else {
			err = s.Admit(t.Context(), tx, f)
		}
		wantConflict(t, "Admit", err, sqlguard.LockTimeout)
		_ = tx.Rollback() // a failed Admit has already rolled back
		must(t, other.Rollback(), s.put(t.Context(), f, "k", 4))
	})
}

// Without a write-ahead log, a SQLite reader blocks COMMIT.
func TestLongGuardCommitIsBusy(t *testing.T) {
	for _, b := range withDialects(sqlBackends, sqlguard.SQLite) {
		t.Run(b.name, func(t *testing.T) {
			s := b.open(t, strings.NewReplacer("(WAL)", "(DELETE)", "=WAL", "=DELETE").Replace(b.dsn(t)))
			must(t, s.Migrate(t.Context()))
			s.exec(t, `CREATE TABLE numbers (k text PRIMARY KEY, v integer NOT NULL)`)
			f := fence("busy", 1, "a")
			must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1))
			reader, err := s.db.QueryContext(t.Context(), "SELECT k FROM numbers")
			must(t, err)
			defer reader.Close()
			reader.Next()
			err = s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, "PRAGMA busy_timeout = 50")
				return errors.Join(err, numbers{tx, s.dialect}.Write(ctx, "k", 2))
			})
			wantConflict(t, "COMMIT beside a reader", err, sqlguard.LockTimeout)
			if !strings.Contains(err.Error(), "rejected COMMIT") {
				t.Errorf("got %v; want a rejected COMMIT", err)
			}
			must(t, reader.Close())
			if v := s.value(t, "k"); v != 1 {
				t.Errorf("value %d; want 1", v)
			}
			must(t, s.put(t.Context(), f, "k", 3))
		})
	}
}

// Admitted transactions at strict isolation levels read data that another one changes.
func TestLongGuardSerializationFailure(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		f, next := fence("serial", 1, "a"), fence("serial", 2, "b")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "a", 1), s.put(t.Context(), f, "b", 1))
		begin := func(level sql.IsolationLevel) *sql.Tx {
			tx, err := s.db.BeginTx(t.Context(), &sql.TxOptions{Isolation: level})
			must(t, err)
			t.Cleanup(func() { _ = tx.Rollback() })
			return tx
		}
		read := func(tx *sql.Tx, key string) {
			_, err := numbers{tx, s.dialect}.Read(t.Context(), key)
			must(t, err)
		}
		switch b.dialect {
		case sqlguard.Postgres:
			one, two := begin(sql.LevelSerializable), begin(sql.LevelSerializable)
			must(t, s.Admit(t.Context(), one, f), s.Admit(t.Context(), two, f))
			read(one, "a")
			read(two, "b")
			must(t, numbers{one, s.dialect}.Write(t.Context(), "b", 2), one.Commit())
			err := numbers{two, s.dialect}.Write(t.Context(), "a", 2)
			if err == nil {
				err = two.Commit()
			}
			wantConflict(t, "the second to commit", err, sqlguard.Serialization)
		case sqlguard.MySQL:
			if isMySQL {
				break // only MariaDB has innodb_snapshot_isolation
			}
			tx := begin(sql.LevelRepeatableRead)
			_, err := tx.ExecContext(t.Context(), "SET innodb_snapshot_isolation = ON")
			must(t, err, s.Admit(t.Context(), tx, f))
			read(tx, "a")
			must(t, s.put(t.Context(), f, "a", 2))
			wantConflict(t, "a write of what has changed", numbers{tx, s.dialect}.Write(t.Context(), "a", 3), sqlguard.Serialization)
		}
		// This transaction reads before Admit, and the next holder seals in between.
		late := begin(map[sqlguard.Dialect]sql.IsolationLevel{sqlguard.Postgres: sql.LevelRepeatableRead}[b.dialect])
		read(late, "a")
		must(t, s.Seal(t.Context(), next))
		if err := s.Admit(t.Context(), late, f); b.dialect == sqlguard.MySQL {
			if !errors.Is(err, piton.ErrStale) {
				t.Errorf("Admit after a newer seal: %v; want ErrStale", err)
			}
		} else {
			wantConflict(t, "Admit with a snapshot from before a newer seal", err, sqlguard.Serialization)
		}
	})
}

// In InnoDB, seals that wait for an INSERT of the same key deadlock when it rolls back.
func TestLongGuardSealRetriesDeadlock(t *testing.T) {
	eachOf(t, mysqlGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		for round := range 5 {
			lock := strings.Repeat("x", round+1)
			first, err := s.db.BeginTx(t.Context(), nil)
			must(t, err)
			_, err = first.ExecContext(t.Context(), "INSERT INTO piton_marks (`lock`, token, holder) VALUES (?, 1, 'gone')", lock)
			must(t, err)
			const seals = 4
			errs := make(chan error, seals)
			for i := range seals {
				go func() { errs <- s.Seal(t.Context(), fence(lock, piton.Token(i+1), "h")) }()
			}
			eventually(t, func() bool { return s.lockWaiters(t) == seals }, "the seals do not wait")
			must(t, first.Rollback())
			for range seals {
				if err := <-errs; err != nil && !errors.Is(err, piton.ErrStale) {
					t.Errorf("a seal: %v; want nil or ErrStale", err)
				}
			}
		}
	})
}

// Migrate deletes old receipts without waiting for open transactions.
func TestLongGuardMigrateDuringTransaction(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		if b.dialect != sqlguard.SQLite {
			s.exec(t, "INSERT INTO piton_commits VALUES ('!', 1, 1, NOW() - INTERVAL '2' DAY), ('~', 1, 1, NOW() - INTERVAL '2' DAY)")
			defer func() {
				var n int
				if must(t, s.db.QueryRow("SELECT COUNT(*) FROM piton_commits").Scan(&n)); n != 1 {
					t.Errorf("%d rows are left in piton_commits; want the one that is in use", n)
				}
			}()
		}
		f := fence("migrate", 1, "a")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1), s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
			limited, cancel := context.WithTimeout(t.Context(), 20*time.Second) // below the idle timeout
			defer cancel()
			return s.Migrate(limited)
		}))
	})
}
