package e2e

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// eachMySQLGuard runs test on MySQL or MariaDB, with an extra table named scratch.
func eachMySQLGuard(t *testing.T, test func(t *testing.T, s *sqlStore)) {
	t.Helper()
	eachOf(t, mysqlGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		s.exec(t, "CREATE TABLE scratch (k integer)")
		test(t, s)
	})
}

// Nothing is written after an implicit commit, even if the callback ignores errors.
func TestLongGuardImplicitCommit(t *testing.T) {
	eachMySQLGuard(t, func(t *testing.T, s *sqlStore) {
		old, newer := fence("a", 1, "h1"), fence("a", 2, "h2")
		must(t, s.Seal(t.Context(), old))
		for _, commits := range []string{"TRUNCATE TABLE scratch", "CREATE TABLE made (k integer)", "ALTER TABLE scratch ADD v integer", "LOCK TABLES numbers WRITE", "COMMIT"} {
			must(t, s.put(t.Context(), old, "k", 0))
			write := func(between func()) error {
				return s.Tx(t.Context(), old, func(ctx context.Context, tx *sql.Tx) error {
					n := numbers{tx, s.dialect}
					must(t, n.Write(ctx, "k", 1))
					_, first := tx.ExecContext(ctx, commits)
					between()
					written := n.Write(ctx, "k", 2)
					_, last := tx.ExecContext(ctx, commits)
					if written == nil {
						t.Errorf("%s: a write after it succeeded; want it rejected", commits)
					}
					t.Log(commits, first, written, last)
					return nil
				})
			}
			err := write(func() {})
			if err == nil || !strings.Contains(err.Error(), "use DELETE instead of TRUNCATE") || errors.Is(err, piton.ErrUnknown) {
				t.Errorf("%s: %v; want advice", commits, err)
			}
			if commits == "TRUNCATE TABLE scratch" {
				if err := write(func() { must(t, s.Seal(t.Context(), newer)) }); err == nil {
					t.Errorf("%s, and a newer holder after it: no error", commits)
				}
				old, newer = newer, fence("a", newer.Token+1, "h")
			}
			if v := s.value(t, "k"); v != 1 {
				t.Errorf("%s: value %d; want 1, from before it", commits, v)
			}
			s.wantSessionRestored(t)
		}
	})
}

// wantSessionRestored checks that a pooled connection is writable and has its original settings.
func (s *sqlStore) wantSessionRestored(t *testing.T) {
	t.Helper()
	s.exec(t, "INSERT INTO numbers VALUES ('plain', 1) ON DUPLICATE KEY UPDATE v = v + 1")
	var autocommit, readOnly bool
	var level string
	err := s.db.QueryRowContext(t.Context(), `SELECT @@autocommit,
		/*M!100000 @@tx_read_only */ /*!50720 @@transaction_read_only */, /*M!100000 @@tx_isolation */ /*!50720 @@transaction_isolation */`).Scan(&autocommit, &readOnly, &level)
	if must(t, err); !autocommit || readOnly || level != "REPEATABLE-READ" {
		t.Errorf("a connection has autocommit %v, read-only %v, %s; want what it had", autocommit, readOnly, level)
	}
}

// Outside allows implicit commits and checks the fence again afterwards.
func TestLongGuardOutside(t *testing.T) {
	eachMySQLGuard(t, func(t *testing.T, s *sqlStore) {
		old, newer := fence("outside", 1, "h1"), fence("outside", 2, "h2")
		must(t, s.Seal(t.Context(), old))
		truncate := func(ctx context.Context, tx *sql.Tx, between func()) error {
			return s.Outside(ctx, func() error {
				defer between()
				_, err := tx.ExecContext(ctx, "TRUNCATE TABLE scratch")
				return err
			})
		}
		write := func(value int64, swallow bool, between func()) error {
			return s.Tx(t.Context(), old, func(ctx context.Context, tx *sql.Tx) error {
				if err := truncate(ctx, tx, between); err != nil && !swallow {
					return err
				}
				if err := (numbers{tx, s.dialect}).Write(ctx, "k", value); err != nil && !swallow {
					return err
				}
				if err := truncate(ctx, tx, func() {}); err != nil && !swallow {
					return err
				}
				return numbers{tx, s.dialect}.Write(ctx, "k", value+1)
			})
		}
		must(t, write(1, false, func() {}))
		must(t, s.Tx(t.Context(), old, func(ctx context.Context, tx *sql.Tx) error { // which commits nothing
			return errors.Join(numbers{tx, s.dialect}.Write(ctx, "k", 3), s.Outside(ctx, func() error { return nil }), numbers{tx, s.dialect}.Write(ctx, "k", 4))
		}))
		mine := errors.New("mine")
		err := s.Tx(t.Context(), old, func(ctx context.Context, tx *sql.Tx) error {
			must(t, numbers{tx, s.dialect}.Write(ctx, "k", 5), s.Outside(ctx, func() error { return nil }))
			return mine
		})
		if v := s.value(t, "k"); v != 4 || !errors.Is(err, mine) {
			t.Errorf("value %d, %v; want 4 and the function's error", v, err)
		}
		if err := write(6, false, func() { must(t, s.Seal(t.Context(), newer)) }); !errors.Is(err, piton.ErrStale) {
			t.Errorf("a newer holder within: %v; want a rejection", err)
		}
		old, newer = newer, fence("outside", 3, "h3")
		if err := write(8, true, func() { must(t, s.Seal(t.Context(), newer)) }); err == nil {
			t.Error("a rejection that the function did not return: no error")
		}
		if v := s.value(t, "k"); v != 4 {
			t.Errorf("value %d; want 4, from before the newer holders", v)
		}
		if err := s.Outside(t.Context(), func() error { t.Error("called"); return nil }); err == nil {
			t.Error("out of any transaction: no error")
		}
		s.wantSessionRestored(t)
	})
}

// After Outside panics or is canceled, the callback cannot write.
func TestLongGuardOutsideFails(t *testing.T) {
	eachMySQLGuard(t, func(t *testing.T, s *sqlStore) {
		f := fence("outside", 1, "h1")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1))
		for name, fail := range map[string]func(cancel func()){
			"a panic":          func(func()) { panic("mine") },
			"canceled context": func(cancel func()) { cancel() },
		} {
			var written, truncated error
			err := s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				func() {
					defer func() { _ = recover() }()
					short, cancel := context.WithCancel(ctx)
					defer cancel()
					_ = s.Outside(short, func() error {
						_, err := tx.ExecContext(ctx, "TRUNCATE TABLE scratch")
						must(t, err)
						fail(cancel)
						return nil
					})
				}()
				written = numbers{tx, s.dialect}.Write(ctx, "k", 2)
				_, truncated = tx.ExecContext(ctx, "TRUNCATE TABLE scratch") // which would commit that
				return nil
			})
			if v := s.value(t, "k"); v != 1 || written == nil || truncated == nil || err == nil {
				t.Errorf("%s: value %d, a write %v, TRUNCATE %v, Tx %v; want 1 and errors", name, v, written, truncated, err)
			}
			s.wantSessionRestored(t)
		}
	})
}

// The guard cannot reject writes after an ignored deadlock or SET autocommit, but sqlfence can.
func TestLongSchemaFenceRejectsWriteAfterLostAdmission(t *testing.T) {
	eachMySQLGuard(t, func(t *testing.T, s *sqlStore) {
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: sqlfence.Enforce}))
		s.exec(t, "CREATE TABLE met (k integer PRIMARY KEY, v integer)")
		s.exec(t, "INSERT INTO met VALUES (1, 0), (2, 0)")
		exec := func(tx *sql.Tx, query string) error { _, err := tx.ExecContext(t.Context(), query); return err }
		deadlock := func(tx *sql.Tx) {
			other, err := s.db.BeginTx(t.Context(), nil) // has written more, so that it wins
			must(t, err, exec(other, "INSERT INTO scratch VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9)"))
			must(t, exec(other, "UPDATE met SET v = 2 WHERE k = 2"), exec(tx, "UPDATE met SET v = 1 WHERE k = 1"))
			won := make(chan error, 1)
			go func() { won <- exec(other, "UPDATE met SET v = 2 WHERE k = 1") }()
			wantConflict(t, "the guarded transaction", exec(tx, "UPDATE met SET v = 1 WHERE k = 2"), sqlguard.Deadlock)
			must(t, <-won, other.Rollback())
		}
		for i, end := range []func(*sql.Tx){deadlock, func(tx *sql.Tx) { must(t, exec(tx, "SET autocommit = 1")) }} {
			f := fence("n:k", piton.Token(2*i+1), "old")
			must(t, s.Seal(t.Context(), f))
			err := s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				end(tx)
				must(t, s.Seal(ctx, fence(f.Lock, f.Token+1, "new")))
				wantNotAdmitted(t, "a write after the end of its admission", numbers{tx, s.dialect}.Write(ctx, "k", 1))
				_ = exec(tx, "TRUNCATE TABLE scratch")
				return nil
			})
			if v := s.value(t, "k"); err == nil || v != 0 {
				t.Errorf("the function had its admission ended: %v, value %d; want an error and 0", err, v)
			}
		}
		must(t, fences.Uninstall(t.Context(), "numbers"))
		s.wantSessionRestored(t)
	})
}
