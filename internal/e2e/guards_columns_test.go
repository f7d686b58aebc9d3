package e2e

import (
	"database/sql"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

var guardedColumns = sqlguard.Columns{Table: "accounts", Key: "id", Holder: "last_fencing_holder"}

// Concurrent migrations succeed, and existing rows are fenced afterwards.
func TestLongGuardColumnsMigrate(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		s.exec(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL)`)
		s.exec(t, `INSERT INTO accounts (id, balance) VALUES (1, 100)`)
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				if err := guardedColumns.Migrate(ctx, s.db, b.dialect); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		r, err := sqlguard.NewRows(b.dialect, guardedColumns)
		must(t, err)
		old, newer, twin := fence("accounts/1", 1764590000001, "a"), fence("accounts/1", 1764590000002, "b"), fence("accounts/1", 1764590000002, "c")
		must(t, s.add(ctx, r, old, 1, 10), s.add(ctx, r, old, 1, 0), s.add(ctx, r, newer, 1, 5))
		for _, f := range []piton.Fence{old, twin} {
			var stale *piton.StaleError
			if err := s.add(ctx, r, f, 1, 1000); !errors.As(err, &stale) || stale.Mark != newer {
				t.Errorf("%v: %v; want a StaleError with the mark %v", f, err, newer)
			}
		}
		if err := s.add(ctx, r, newer, 2, 1); !errors.Is(err, sqlguard.ErrNoRow) {
			t.Errorf("a missing row: %v; want ErrNoRow", err)
		}
		if got := s.balance(t, "accounts"); got != 115 {
			t.Errorf("balance %d; want 115", got)
		}
	})
}

// The holder column can be added after the token column.
func TestLongGuardColumnsDDL(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		s.exec(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL)`)
		ddl, err := sqlguard.Columns{Table: "accounts"}.DDL(b.dialect)
		must(t, err)
		s.exec(t, strings.TrimSuffix(ddl, ";\n"))
		must(t, guardedColumns.Migrate(t.Context(), s.db, b.dialect), guardedColumns.Migrate(t.Context(), s.db, b.dialect))
		s.exec(t, `INSERT INTO accounts (id, balance) VALUES (1, 100)`)
		s.exec(t, `UPDATE accounts SET last_fencing_token = 5, last_fencing_holder = 'a'`)
	})
}

func TestLongGuardColumnsWrongType(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		s.exec(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, last_fencing_token real)`)
		err := guardedColumns.Migrate(t.Context(), s.db, b.dialect)
		if err == nil || !strings.Contains(err.Error(), "column last_fencing_token of accounts has type") {
			t.Errorf("a token column of type real: %v", err)
		}
		if _, err := s.db.ExecContext(t.Context(), `SELECT last_fencing_holder FROM accounts`); err == nil {
			t.Error("the other column was added anyway")
		}
		if err := (sqlguard.Columns{Table: "nowhere"}).Migrate(t.Context(), s.db, b.dialect); err == nil || !strings.Contains(err.Error(), "nowhere") {
			t.Errorf("a table that does not exist: %v", err)
		}
	})
}

// The migration gives up instead of making other queries queue behind it.
func TestLongGuardColumnsLockTimeout(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		s.exec(t, `CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL)`)
		must(t, s.plainTx(t.Context(), func(tx *sql.Tx) error {
			var n int
			if err := tx.QueryRowContext(t.Context(), `SELECT count(*) FROM accounts`).Scan(&n); err != nil {
				return err
			}
			err := guardedColumns.Migrate(t.Context(), s.db, b.dialect)
			if err == nil || !strings.Contains(err.Error(), "cannot lock table accounts within 2 s") {
				t.Errorf("beside a transaction that has read the table: %v", err)
			}
			return nil
		}))
		must(t, guardedColumns.Migrate(t.Context(), s.db, b.dialect))
	})
}
