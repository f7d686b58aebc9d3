package e2e

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
)

func fence(lock string, token piton.Token, holder string) piton.Fence {
	return piton.Fence{Lock: lock, Token: token, Holder: holder}
}

func TestGuardTxCommits(t *testing.T) {
	each(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		f := fence("commits", 5, "a")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1), s.put(t.Context(), f, "k", 2))
		if v := s.value(t, "k"); v != 2 {
			t.Errorf("value %d after two commits; want 2", v)
		}
	})
}

func TestGuardTxRollsBack(t *testing.T) {
	mine := errors.New("mine")
	each(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		f := fence("rolls back", 5, "a")
		must(t, s.Seal(t.Context(), f))
		write := func(ctx context.Context, tx *sql.Tx) error { return numbers{tx, s.dialect}.Write(ctx, "k", 1) }

		t.Run("error", func(t *testing.T) {
			err := s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				must(t, write(ctx, tx))
				return mine
			})
			if !errors.Is(err, mine) || errors.Is(err, piton.ErrUnknown) {
				t.Errorf("got %v; want the function's own error", err)
			}
		})
		t.Run("panic", func(t *testing.T) {
			defer func() {
				if recover() != "boom" {
					t.Error("the panic did not propagate")
				}
			}()
			_ = s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				must(t, write(ctx, tx))
				panic("boom")
			})
		})
		t.Run("lease lost", func(t *testing.T) {
			ctx, lose := context.WithCancelCause(t.Context())
			err := s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
				must(t, write(ctx, tx))
				lose(&piton.LostError{Lock: f.Lock, Token: f.Token, Reason: piton.ReasonRenewal})
				return nil
			})
			if !errors.Is(err, piton.ErrLost) || errors.Is(err, piton.ErrUnknown) {
				t.Errorf("got %v; want an error that wraps ErrLost and not ErrUnknown", err)
			}
		})
		t.Run("lease lost in a statement", func(t *testing.T) {
			ctx, lose := context.WithCancelCause(t.Context())
			err := s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
				must(t, write(ctx, tx))
				lose(&piton.LostError{Lock: f.Lock, Token: f.Token, Reason: piton.ReasonExpired})
				return write(ctx, tx)
			})
			if !errors.Is(err, piton.ErrLost) {
				t.Errorf("got %v; want an error that wraps ErrLost", err)
			}
		})
		t.Run("dead context", func(t *testing.T) {
			ctx, lose := context.WithCancelCause(t.Context())
			lose(piton.ErrReleased)
			if err := s.put(ctx, f, "k", 1); !errors.Is(err, piton.ErrReleased) {
				t.Errorf("got %v; want the cause of the context", err)
			}
			if err := s.Seal(ctx, f); !errors.Is(err, piton.ErrReleased) {
				t.Errorf("seal: got %v; want the cause of the context", err)
			}
		})
		if v := s.value(t, "k"); v != 0 {
			t.Errorf("value %d after rollbacks only; want 0", v)
		}
		must(t, s.put(t.Context(), f, "k", 3))
		eventually(t, func() bool { return s.inUse() == 0 }, "a connection is still in use")
	})
}

// On cancellation, database/sql reports ErrTxDone before it has sent ROLLBACK. Restoring
// autocommit in that window would commit on MySQL, so the connection must be discarded.
func TestLongGuardCanceledTxDiscardsConnection(t *testing.T) {
	eachOf(t, mysqlGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		s.db.SetMaxOpenConns(1)
		f := fence("given back", 5, "a")
		must(t, s.Seal(t.Context(), f))
		ctx, lose := context.WithCancelCause(t.Context())
		var inside, after int64
		err := s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
			must(t, numbers{tx, s.dialect}.Write(ctx, "k", 1),
				tx.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&inside))
			lose(&piton.LostError{Lock: f.Lock, Token: f.Token, Reason: piton.ReasonExpired})
			for {
				if _, err := tx.ExecContext(context.WithoutCancel(ctx), "DO 0"); errors.Is(err, sql.ErrTxDone) {
					return nil
				}
			}
		})
		if !errors.Is(err, piton.ErrLost) {
			t.Errorf("got %v; want an error that wraps ErrLost", err)
		}
		must(t, s.db.QueryRowContext(t.Context(), "SELECT CONNECTION_ID()").Scan(&after))
		if after == inside {
			t.Errorf("connection %d is used again", inside)
		}
		if v := s.value(t, "k"); v != 0 {
			t.Errorf("value %d after a rollback; want 0", v)
		}
	})
}

// If the callback ignores a failed statement, PostgreSQL turns COMMIT into a rollback.
func TestLongGuardTxSwallowedError(t *testing.T) {
	onPostgres(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		f := fence("swallowed", 5, "a")
		must(t, s.Seal(t.Context(), f))
		err := s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
			must(t, numbers{tx, s.dialect}.Write(ctx, "k", 1))
			_, _ = tx.ExecContext(ctx, "SELECT 1/0")
			return nil
		})
		if err == nil || errors.Is(err, piton.ErrUnknown) || !strings.Contains(err.Error(), "rejected COMMIT") {
			t.Errorf("got %v; want a rejected COMMIT", err)
		}
		if v := s.value(t, "k"); v != 0 {
			t.Errorf("value %d; want 0", v)
		}
	})
}

func TestLongGuardTxRestoresTheConnection(t *testing.T) {
	query := map[sqlguard.Dialect]string{
		sqlguard.Postgres: `SELECT current_setting('lock_timeout') || current_setting('statement_timeout') || current_setting('idle_in_transaction_session_timeout') || current_setting('tcp_user_timeout')`,
		sqlguard.MySQL:    `SELECT CONCAT_WS(' ', @@innodb_lock_wait_timeout, /*M!100000 @@idle_transaction_timeout, @@max_statement_time, */ /*!50700 @@wait_timeout, */ @@net_read_timeout, @@net_write_timeout)`,
		sqlguard.SQLite:   `PRAGMA busy_timeout`,
	}
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		s.db.SetMaxOpenConns(1)
		var before, inside, after string
		must(t, s.db.QueryRowContext(t.Context(), query[b.dialect]).Scan(&before))
		const timeout = 25 * time.Second // below every default of the servers
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		f := fence("restores", 1, "a")
		must(t, s.Seal(ctx, f), s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
			return tx.QueryRowContext(ctx, query[b.dialect]).Scan(&inside)
		}))
		must(t, s.db.QueryRowContext(t.Context(), query[b.dialect]).Scan(&after))
		if deadline, _ := ctx.Deadline(); b.dialect == sqlguard.MySQL {
			for field := range strings.FieldsSeq(inside) {
				seconds, err := strconv.ParseFloat(field, 64)
				if left := time.Until(deadline); err != nil || seconds < left.Seconds() || seconds > timeout.Seconds() {
					t.Errorf("settings inside %q; want each between %v and %v", inside, left, timeout)
				}
			}
		}
		if inside == before || after != before {
			t.Errorf("settings before %q, inside %q, after %q; want them bounded inside and as before afterwards", before, inside, after)
		}
	})
}

func TestLongGuardTxKeepsShorterTimeouts(t *testing.T) {
	onPostgres(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		s.db.SetMaxOpenConns(1)
		s.exec(t, `SET lock_timeout = '1234ms'`)
		s.exec(t, `SET statement_timeout = '1h'`)
		f := fence("lower", 1, "a")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		var lock, statement string
		must(t, s.Seal(ctx, f), s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
			return tx.QueryRowContext(ctx, `SELECT current_setting('lock_timeout'), current_setting('statement_timeout')`).Scan(&lock, &statement)
		}))
		if lock != "1234ms" || statement == "1h" || statement == "0" {
			t.Errorf("lock_timeout %s, statement_timeout %s; want 1234ms and less than 20s", lock, statement)
		}
	})
}

// PostgreSQL does not re-evaluate a fence check in a subquery after waiting for the data row, so
// that approach lets a stale write through. The guard's separate, locking check does not.
func TestLongGuardRejectsWhatSubqueryCheckMisses(t *testing.T) {
	onPostgres(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		old, newer := fence("trap", 101, "a"), fence("trap", 102, "b")
		must(t, s.Seal(ctx, old), s.put(ctx, old, "k", 100))
		const naive = `UPDATE numbers SET v = v + 10 WHERE k = 'k' AND EXISTS (SELECT 1 FROM piton_marks WHERE "lock" = 'trap' AND token <= 101)`

		blocker, err := s.db.BeginTx(ctx, nil)
		must(t, err)
		defer func() { _ = blocker.Rollback() }()
		_, err = blocker.ExecContext(ctx, `SELECT v FROM numbers WHERE k = 'k' FOR UPDATE`)
		must(t, err)
		done := make(chan int64, 1)
		go func() {
			r, err := s.db.ExecContext(ctx, naive)
			if err != nil {
				done <- -1
				return
			}
			n, _ := r.RowsAffected()
			done <- n
		}()
		eventually(t, func() bool { return s.lockWaiters(t) == 1 }, "the naive statement does not wait for the row")
		must(t, s.Seal(ctx, newer))
		if v := s.value(t, "k"); v != 100 {
			t.Fatalf("value %d; want 100", v)
		}
		must(t, blocker.Commit())
		if n := <-done; n != 1 {
			t.Fatalf("the naive statement changed %d rows; this test relies on its being wrong", n)
		}
		if err := s.put(ctx, old, "k", 7); !errors.Is(err, piton.ErrStale) {
			t.Errorf("guarded write of the old holder: %v; want ErrStale", err)
		}
	})
}

// A REPEATABLE READ transaction that reads before Admit would see data from before the seal.
func TestLongGuardAdmitRejectsOldSnapshot(t *testing.T) {
	eachOf(t, serverGuards, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		old, newer := fence("snapshot", 1, "a"), fence("snapshot", 2, "b")
		must(t, s.Seal(ctx, old), s.put(ctx, old, "k", 100))
		tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		must(t, err)
		defer func() { _ = tx.Rollback() }()
		_, err = numbers{tx, s.dialect}.Read(ctx, "k")
		must(t, err, s.put(ctx, old, "k", 150), s.Seal(ctx, newer))
		err = s.Admit(ctx, tx, newer)
		if err == nil || errors.Is(err, piton.ErrStale) {
			t.Fatalf("admit after an early read: %v; want it rejected, but not as stale", err)
		}
		if b.dialect == sqlguard.MySQL && !errors.Is(err, piton.ErrNotSealed) {
			t.Errorf("admit after an early read: %v; want ErrNotSealed", err)
		}
		_ = tx.Rollback() // pgxguard leaves it to the caller

		tx, err = s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
		must(t, err, s.Admit(ctx, tx, newer))
		if v, err := (numbers{tx, s.dialect}).Read(ctx, "k"); v != 150 || err != nil {
			t.Errorf("read after admit as the first statement: %d, %v; want 150", v, err)
		}
		must(t, tx.Commit())
	})
}

// The deadline exceeds the largest timeout that the servers accept.
func TestLongGuardDistantDeadline(t *testing.T) {
	each(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*24*time.Hour)
		defer cancel()
		f := piton.Fence{Lock: "a", Token: 1, Holder: "h"}
		must(t, s.Seal(ctx, f), s.Tx(ctx, f, func(context.Context, *sql.Tx) error { return nil }))
	})
}

// A caller that ignores Admit's error cannot write, even after rolling back to a savepoint.
func TestLongGuardFailedAdmitRollsBack(t *testing.T) {
	eachOf(t, sqlBackends, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		old := fence("rejected", 1, "a")
		must(t, s.Seal(t.Context(), old), s.put(t.Context(), old, "k", 1), s.Seal(t.Context(), fence("rejected", 2, "b")))
		tx, err := s.db.BeginTx(t.Context(), nil)
		must(t, err)
		_, err = tx.ExecContext(t.Context(), "SAVEPOINT s")
		must(t, err)
		if err := s.Admit(t.Context(), tx, old); !errors.Is(err, piton.ErrStale) {
			t.Errorf("%v; want a rejection", err)
		}
		_, _ = tx.ExecContext(t.Context(), "ROLLBACK TO SAVEPOINT s")
		written, committed := numbers{tx, s.dialect}.Write(t.Context(), "k", 2), tx.Commit()
		if v := s.value(t, "k"); v != 1 || written == nil || committed == nil {
			t.Errorf("value %d, %v, %v; want nothing written, and errors", v, written, committed)
		}
	})
}

// Without autocommit, any query leaves a transaction open on its pooled connection.
func TestLongGuardNeedsAutocommit(t *testing.T) {
	dsn := servertest.SharedMariaDB(t).NewDatabase(t).DSN() + "?autocommit=0"
	db, err := sql.Open("mysql", dsn)
	must(t, err)
	defer func() { must(t, db.Close()) }()
	db.SetMaxOpenConns(1)
	g, err := sqlguard.New(db, sqlguard.MySQL)
	must(t, err, g.Migrate(t.Context()))
	f := piton.Fence{Lock: "a", Token: 1, Holder: "h"}
	if _, _, err := g.Mark(t.Context(), f.Lock); err != nil {
		t.Fatal(err)
	}
	err = g.Seal(t.Context(), f)
	if err == nil || !strings.Contains(err.Error(), "autocommit=1") {
		t.Errorf("%v; want advice to set autocommit=1", err)
	}
	t.Log(err)
}
