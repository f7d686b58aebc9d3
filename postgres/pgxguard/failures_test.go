package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
)

// execAll runs statements under f, with Tx if method is "tx" and otherwise with Batch.
func (s *store) execAll(ctx context.Context, method string, f piton.Fence, statements ...string) error {
	if method == "tx" {
		return s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
			for _, sql := range statements {
				if _, err := tx.Exec(ctx, sql); err != nil {
					return err
				}
			}
			return nil
		})
	}
	b := &pgx.Batch{}
	for _, sql := range statements {
		b.Queue(sql)
	}
	return s.Batch(ctx, f, b)
}

// wantSQLState checks that err is a definite failure with the given SQLSTATE.
func wantSQLState(t *testing.T, err error, state string) {
	t.Helper()
	var pgErr *pgconn.PgError
	if !errors.As(err, &pgErr) || pgErr.Code != state || errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) {
		t.Errorf("got %v; want SQLSTATE %s and not ErrUnknown", err, state)
	}
}

// setting configures a session parameter for every connection.
func setting(name, value string) func(*pgxpool.Config) {
	return func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams[name] = value }
}

// setup returns two stores on a new database, and a sealed fence. Only s is configured.
func setup(t *testing.T, configure func(*pgxpool.Config)) (s, direct *store, f piton.Fence) {
	t.Helper()
	dsn := newDatabase(t)
	s, direct, f = open(t, dsn, configure), open(t, dsn, nil), fence("failing", 1, "a")
	must(t, s.Seal(t.Context(), f))
	s.exec(t, `INSERT INTO numbers VALUES ('a', 0), ('b', 0)`)
	return s, direct, f
}

// eachFailure runs test for Tx and Batch, and checks that it wrote nothing and left s usable.
func eachFailure(t *testing.T, configure func(*pgxpool.Config), test func(t *testing.T, method string, s, direct *store, f piton.Fence)) {
	t.Helper()
	for _, method := range []string{"tx", "batch"} {
		t.Run(method, func(t *testing.T) {
			s, direct, f := setup(t, configure)
			test(t, method, s, direct, f)
			if v := direct.value(t, "a"); v != 0 {
				t.Errorf("the value is %d; want 0, since nothing is written", v)
			}
			s.wantIdle(t)
			must(t, s.execAll(t.Context(), method, f, "UPDATE numbers SET v = 5 WHERE k = 'a'"))
		})
	}
}

const add, addB = "UPDATE numbers SET v = v + 1 WHERE k = 'a'", "UPDATE numbers SET v = v + 1 WHERE k = 'b'"

// waiters counts the sessions of the database that wait for a lock.
func (s *store) waiters(t *testing.T) (n int) {
	t.Helper()
	must(t, s.pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`).Scan(&n))
	return n
}

// The intended victim must be the last to wait, because a session checks for deadlock only once.
func TestDeadlock(t *testing.T) {
	const begun = "SELECT pg_advisory_xact_lock(7)"
	const joined = "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted) LOOP PERFORM pg_sleep(0.001); END LOOP; END $$"
	eachFailure(t, setting("deadlock_timeout", "50ms"), func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		other, err := direct.pool.Begin(t.Context())
		must(t, err)
		defer func() { must(t, other.Rollback(t.Context())) }()
		_, err = other.Exec(t.Context(), `SET LOCAL deadlock_timeout = '1min'`)
		must(t, err)
		_, err = other.Exec(t.Context(), addB)
		must(t, err)
		failed := make(chan error, 1)
		go func() {
			_, err := other.Exec(t.Context(), "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 7) LOOP PERFORM pg_sleep(0.001); END LOOP; END $$")
			if err == nil {
				_, err = other.Exec(t.Context(), add)
			}
			failed <- err
		}()
		wantSQLState(t, s.execAll(t.Context(), method, f, add, begun, joined, addB), "40P01")
		must(t, <-failed)
	})
}

func TestSerializationFailure(t *testing.T) {
	eachFailure(t, setting("default_transaction_isolation", "serializable"), func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		raise := "DO $$ BEGIN RAISE 'x' USING ERRCODE = '40001'; END $$"
		wantSQLState(t, s.execAll(t.Context(), method, f, add, raise), "40001")
	})
}

func TestLockTimeout(t *testing.T) {
	eachFailure(t, setting("lock_timeout", "50ms"), func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		other, err := direct.pool.Begin(t.Context())
		must(t, err)
		defer func() { must(t, other.Rollback(t.Context())) }()
		_, err = other.Exec(t.Context(), addB)
		must(t, err)
		wantSQLState(t, s.execAll(t.Context(), method, f, add, addB), "55P03")
	})
}

func TestStatementTimeout(t *testing.T) {
	const setTimeout = "SELECT set_config('statement_timeout', '100ms', true)"
	eachFailure(t, nil, func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		wantSQLState(t, s.execAll(t.Context(), method, f, add, setTimeout, "SELECT pg_sleep(20)"), "57014")
	})
}

// The context's deadline becomes a server-side timeout, unless the session has a shorter one.
func TestServerSideTimeouts(t *testing.T) {
	for own, limit := range map[string]time.Duration{"0": 20 * time.Second, "1h": 20 * time.Second, "15s": 15 * time.Second} {
		s, _, f := setup(t, setting("statement_timeout", own))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		var text string
		b := &pgx.Batch{}
		b.Queue(`SELECT current_setting('statement_timeout')::interval::text`)
		b.Queue(`SELECT extract(epoch FROM current_setting('statement_timeout')::interval)::text`).QueryRow(func(row pgx.Row) error { return row.Scan(&text) })
		must(t, s.Batch(ctx, f, b))
		bound, err := time.ParseDuration(text + "s")
		deadline, _ := ctx.Deadline()
		if must(t, err); bound < min(limit, time.Until(deadline)) || bound > limit {
			t.Errorf("statement_timeout %s becomes %v; want at most %v", own, bound, limit)
		}
		const network = `SELECT current_setting('tcp_user_timeout')::int`
		var sent, within int
		b = &pgx.Batch{}
		b.Queue(network).QueryRow(func(row pgx.Row) error { return row.Scan(&sent) })
		must(t, s.Batch(ctx, f, b), s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error { return tx.QueryRow(ctx, network).Scan(&within) }))
		if sent <= 0 || sent > 20000 || within <= 0 || within > 20000 {
			t.Errorf("tcp_user_timeout = %d in Batch, %d in Tx; want 1..20000", sent, within)
		}
		must(t, s.pool.QueryRow(t.Context(), `SELECT current_setting('statement_timeout')`).Scan(&text))
		if text != own {
			t.Errorf("afterwards it is %s; want %s", text, own)
		}
	}
}

func TestNetworkTimeoutOnlyForRows(t *testing.T) {
	s, _, f := setup(t, nil)
	const look = "UPDATE numbers SET v = current_setting('tcp_user_timeout')::int / 1000 WHERE k = 'a'"
	for sql, want := range map[string]bool{look: false, "  " + look: false, look + " RETURNING v": true, "WITH one AS (SELECT 1) " + look: true} {
		_, err := s.Exec(t.Context(), f, sql)
		must(t, err)
		if v := s.value(t, "a"); v > 0 != want {
			t.Errorf("%s: tcp_user_timeout = %d s; want it set: %v", sql, v, want)
		}
	}
}

// openTransactions counts the other sessions of the database in a transaction.
func (s *store) openTransactions(t *testing.T) (n int) {
	t.Helper()
	must(t, s.pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() AND state LIKE 'idle in transaction%'`).Scan(&n))
	return n
}

func TestIdleTimeout(t *testing.T) {
	for what, after := range map[string]func(ctx context.Context, tx pgx.Tx) error{
		"at COMMIT":      func(context.Context, pgx.Tx) error { return nil },
		"in a statement": func(ctx context.Context, tx pgx.Tx) error { _, err := tx.Exec(ctx, add); return err },
	} {
		s, direct, f := setup(t, setting("idle_in_transaction_session_timeout", "100ms"))
		err := s.Tx(t.Context(), f, func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, add)
			must(t, err)
			eventually(t, func() bool { return direct.openTransactions(t) == 0 }, "the session is not ended")
			return after(ctx, tx)
		})
		wantSQLState(t, err, "25P03")
		if what == "in a statement" && !strings.Contains(err.Error(), "may idle only as long as its lease") {
			t.Errorf("the error does not explain the timeout: %v", err)
		}
		if v := direct.value(t, "a"); v != 0 {
			t.Errorf("%s: the value is %d; want 0", what, v)
		}
		s.wantIdle(t)
	}
}

func TestSessionEnded(t *testing.T) {
	t.Run("at COMMIT", func(t *testing.T) {
		s, direct, f := setup(t, nil)
		err := s.Tx(t.Context(), f, func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, add)
			must(t, err)
			direct.exec(t, `SELECT pg_terminate_backend($1)`, int64(tx.Conn().PgConn().PID()))
			eventually(t, func() bool { return direct.openTransactions(t) == 0 }, "the session is not ended")
			return nil
		})
		direct.wantOutcome(t, err, RolledBack)
		s.wantIdle(t)
	})
	eachFailure(t, nil, func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		err := s.execAll(t.Context(), method, f, add, "SELECT pg_terminate_backend(pg_backend_pid())")
		if method == "tx" { // COMMIT was not sent
			wantSQLState(t, err, "57P01")
			return
		}
		direct.wantOutcome(t, err, RolledBack)
	})
	t.Run("before", func(t *testing.T) { // as after a restart of the server
		s, direct, f := setup(t, oneConn)
		for range 20 {
			var pid int64
			must(t, s.pool.QueryRow(t.Context(), `SELECT pg_backend_pid()`).Scan(&pid))
			direct.exec(t, `SELECT pg_terminate_backend($1, 60000)`, pid)
			err := s.execAll(t.Context(), "batch", f, add)
			if err != nil && errors.Is(err, piton.ErrUnknown) {
				t.Fatalf("the session had ended before: %v; want a definite error", err)
			}
		}
		s.wantIdle(t)
	})
}

func (s *store) wantOutcome(t *testing.T, err error, want Outcome) {
	t.Helper()
	var lost *CommitError
	if !errors.Is(err, piton.ErrUnknown) || !errors.As(err, &lost) || lost.Err == nil {
		t.Fatalf("got %v; want a CommitError", err)
	}
	var got Outcome
	eventually(t, func() bool {
		var outcomeErr error
		got, outcomeErr = s.Outcome(t.Context(), err)
		must(t, outcomeErr)
		return got != Undecided
	}, "the outcome stays undecided")
	if got != want {
		t.Errorf("the outcome is %v; want %v", got, want)
	}
}

// A deferred trigger makes COMMIT fail. The last two states leave the outcome unknown.
func TestCommitRejected(t *testing.T) {
	for _, state := range []string{"23505", "40001", "40P01", "57014", "P0001", "40003", "08007"} {
		eachFailure(t, nil, func(t *testing.T, method string, s, direct *store, f piton.Fence) {
			s.exec(t, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.v = 1 THEN RAISE 'rejected' USING ERRCODE = '`+state+`'; END IF; RETURN NEW; END $$`)
			s.exec(t, `CREATE CONSTRAINT TRIGGER refuse AFTER UPDATE ON numbers DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()`)
			err := s.execAll(t.Context(), method, f, add)
			if state == "40003" || state == "08007" {
				direct.wantOutcome(t, err, RolledBack)
			} else {
				wantSQLState(t, err, state)
			}
		})
	}
}

func TestCallbackEndsTransaction(t *testing.T) {
	for statement, want := range map[string]Outcome{"COMMIT": Committed, "ROLLBACK": RolledBack} {
		s, direct, f := setup(t, nil)
		err := s.execAll(t.Context(), "tx", f, add, statement)
		direct.wantOutcome(t, err, want)
		s.wantIdle(t)
	}
	s, direct, f := setup(t, nil)
	err := s.Tx(t.Context(), f, func(ctx context.Context, tx pgx.Tx) error { return tx.Rollback(ctx) })
	direct.wantOutcome(t, err, RolledBack)
	if _, err := s.Outcome(t.Context(), errors.New("other")); err == nil || !strings.Contains(err.Error(), "CommitError") {
		t.Errorf("the outcome of another error: %v", err)
	}
}

// Statements that could commit midway, or that cannot be batched, still run in one transaction.
func TestExecFallsBackToTx(t *testing.T) {
	const half = `BEGIN UPDATE numbers SET v = 1 WHERE k = 'a'; COMMIT; UPDATE numbers SET v = 2 WHERE k = 'a'; END`
	inEachMode(t, func(t *testing.T, _ string, s, direct *store, _ func(*pgxpool.Config)) {
		direct.exec(t, `INSERT INTO numbers VALUES ('a', 0)`)
		direct.exec(t, `CREATE PROCEDURE half() LANGUAGE plpgsql AS $$ `+half+` $$`)
		f := fence("whole", 1, "a")
		must(t, s.Seal(t.Context(), f))
		for _, c := range []struct {
			sql   string
			args  []any
			state string // of the rejection
			v     int64  // afterwards
		}{
			{"CALL half()", nil, "2D000", 0},
			{"/* twice */ DO $$ " + half + " $$", nil, "2D000", 0},
			{add + "; " + add, nil, "", 2},
			{"-- name: Set :exec\nUPDATE numbers SET v = $1 WHERE k = 'a';", []any{3}, "", 3},
			{"UPDATE numbers SET v = $1 WHERE k = 'a'", []any{pgx.QueryExecModeSimpleProtocol, 4}, "", 4},
			{"COPY numbers TO STDOUT", nil, "", 4},
			{"", nil, "", 4},
			{"-- nothing", nil, "", 4},
		} {
			if _, err := s.Exec(t.Context(), f, c.sql, c.args...); c.state != "" {
				wantSQLState(t, err, c.state)
				wantSQLState(t, s.execAll(t.Context(), "batch", f, add, c.sql), c.state)
			} else if err != nil {
				t.Errorf("%q: %v", c.sql, err)
			}
			if v := direct.value(t, "a"); v != c.v {
				t.Errorf("%q: the value is %d; want %d", c.sql, v, c.v)
			}
		}
		if _, err := s.Exec(t.Context(), f, put, "a"); err == nil || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("an argument is missing: %v; want an error and not ErrUnknown", err)
		}
		s.wantIdle(t)
	})
}

func TestInvalidArguments(t *testing.T) {
	if _, err := New(nil); err == nil {
		t.Error("a nil pool is accepted")
	}
	s, _, f := setup(t, nil)
	if err := s.Admit(t.Context(), nil, f); err == nil {
		t.Error("a nil transaction is admitted")
	}
	if err := s.Batch(t.Context(), f, nil); err == nil {
		t.Error("a nil batch is accepted")
	}
	for method, write := range writeMethods {
		for _, bad := range []piton.Fence{{}, fence("a", 0, "h"), fence("a", 1, ""), fence("a\x00", 1, "h"), fence("a", piton.MaxToken+1, "h")} {
			before := s.trips.Load()
			if err := write(s, t.Context(), bad, "a", 1); err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
				t.Errorf("%s under %v: %v", method, bad, err)
			}
			if s.trips.Load() != before {
				t.Errorf("%s under %v: something was sent", method, bad)
			}
		}
	}
	var args []any
	args = append(args, make(chan int))
	for name, m := range modes {
		if m.pooler {
			continue
		}
		s, direct, f := setup(t, func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = m.mode })
		_, err := s.Exec(t.Context(), f, put, append(args, 1)...)
		if err == nil || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("%s: an argument that cannot be sent: %v", name, err)
		}
		_, err = s.Exec(t.Context(), f, "UPDATE nothing SET x = 1")
		wantSQLState(t, err, "42P01")
		must(t, s.execAll(t.Context(), "batch", f, add))
		if v := direct.value(t, "a"); v != 1 {
			t.Error(fmt.Sprint(name, ": the value is ", v))
		}
		s.wantIdle(t)
	}
}

// This includes client-side failures that the server does not see.
func TestNothingIsWrittenAfterAFailedAdmit(t *testing.T) {
	s, _, f := setup(t, nil)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for name, admit := range map[string]func(tx pgx.Tx) error{
		"canceled context": func(tx pgx.Tx) error { return s.Admit(over, tx, f) },
		"no fence":         func(tx pgx.Tx) error { return s.Admit(t.Context(), tx, piton.Fence{}) },
		"no fences":        func(tx pgx.Tx) error { return s.AdmitAll(t.Context(), tx, nil) },
		"a stale fence":    func(tx pgx.Tx) error { return s.Admit(t.Context(), tx, fence(f.Lock, f.Token, "other")) },
		"unread rows": func(tx pgx.Tx) error {
			rows, err := tx.Query(t.Context(), "SELECT generate_series(1, 3)")
			must(t, err)
			defer rows.Close()
			return s.Admit(t.Context(), tx, f)
		},
	} {
		tx, err := s.pool.Begin(t.Context())
		must(t, err)
		admitted := admit(tx)
		_, written := tx.Exec(t.Context(), add)
		if committed := tx.Commit(t.Context()); admitted == nil || written == nil || committed == nil {
			t.Errorf("%s: Admit %v, a write %v, COMMIT %v; want errors", name, admitted, written, committed)
		}
	}
	if v := s.value(t, "a"); v != 0 {
		t.Errorf("the value is %d; want 0, since nothing was admitted", v)
	}
	s.wantIdle(t)
}

func TestCanceledConnectionIsNotReused(t *testing.T) {
	s, f := open(t, newDatabase(t), nil), fence("ends", 1, "h")
	must(t, s.Seal(t.Context(), f))
	for range 100 {
		ctx, end := context.WithCancel(t.Context())
		err := s.Tx(ctx, f, func(context.Context, pgx.Tx) error {
			end()
			return nil
		})
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v; want the context's error", err)
		}
		must(t, writeMethods["tx"](s, t.Context(), f, "k", 1))
	}
}
