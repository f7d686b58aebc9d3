package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// Partitions can be truncated directly, and are added and detached after installation.
func TestLongFenceOnPartitions(t *testing.T) {
	onPostgres(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		s.exec(t, "CREATE TABLE part (k text, region text) PARTITION BY LIST (region)")
		s.exec(t, "CREATE TABLE part_a PARTITION OF part FOR VALUES IN ('a') PARTITION BY LIST (k)")
		s.exec(t, "CREATE TABLE part_a_x PARTITION OF part_a FOR VALUES IN ('x')")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		before := s.catalog(t)
		fence1 := sqlfence.Fence{Table: "part", Lock: "'n:' || k", Mode: sqlfence.Enforce}
		missing := func() string {
			t.Helper()
			all, err := fences.Status(ctx)
			must(t, err)
			return all[0].Missing
		}
		must(t, fences.Install(ctx, fence1))
		f := fence("n:x", 1, "h")
		must(t, s.Seal(ctx, f), s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO part VALUES ('x', 'a')")
			return err
		}))
		for _, table := range []string{"part", "part_a", "part_a_x"} {
			wantNotAdmitted(t, "an INSERT into "+table, s.unfenced(ctx, "INSERT INTO "+table+" VALUES ('x', 'a')"))
			wantNotAdmitted(t, "TRUNCATE "+table, s.unfenced(ctx, "TRUNCATE "+table))
		}
		if m := missing(); m != "" {
			t.Errorf("all is in place, and the status says %q", m)
		}

		s.exec(t, "CREATE TABLE part_b PARTITION OF part FOR VALUES IN ('b')")
		if m := missing(); !strings.Contains(m, " on part_b, ") {
			t.Errorf("there is a new partition, and the status says %q", m)
		}
		must(t, fences.Install(ctx, fence1))
		wantNotAdmitted(t, "TRUNCATE of the new partition", s.unfenced(ctx, "TRUNCATE part_b"))
		if m := missing(); m != "" {
			t.Errorf("installed again, the status says %q", m)
		}

		s.exec(t, "ALTER TABLE part DETACH PARTITION part_b")
		s.exec(t, "TRUNCATE part_b")
		s.exec(t, "DROP TABLE part_b")
		must(t, fences.Uninstall(ctx, "part"))
		if after := s.catalog(t); after != before {
			t.Errorf("uninstalled, the schema is\n%s\nwant %s", after, before)
		}
	})
}

func TestLongLedgerCoverageExcludesUnfencedPeriod(t *testing.T) {
	ledgeredOn(t, primaryBackends, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		ctx := t.Context()
		s.exec(t, "CREATE TABLE more (k integer)")
		must(t, fences.Install(ctx, sqlfence.Fence{Table: "more", Lock: "'more'", Mode: sqlfence.Enforce}))
		s.exec(t, "UPDATE piton_ledger SET at_us = at_us - 3600000000") // backdate by an hour
		s.exec(t, "UPDATE piton_fences SET since_us = since_us - 7200000000")
		since := func() time.Duration {
			t.Helper()
			p, err := fences.Verify(ctx, 0)
			must(t, err)
			return p.Since
		}
		if got := since(); got < time.Hour {
			t.Errorf("with fences all the time, the proof covers the last %v; want an hour", got)
		}
		must(t, fences.Uninstall(ctx, "numbers"), s.unfenced(ctx, "INSERT INTO numbers VALUES ('k', 1)"))
		must(t, fences.Install(ctx, sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: sqlfence.Enforce}))
		if got := since(); got >= time.Hour {
			t.Errorf("the proof covers the last %v, in which the table had no fence", got)
		}
	})
}

// A REPEATABLE READ snapshot older than the fence cannot see its row, so the initial mode applies.
func TestLongFenceIsNewerThanATransaction(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		if b.dialect == sqlguard.SQLite || b.isAlternateDriver() {
			return // SQLite cannot write from an old snapshot
		}
		ctx := t.Context()
		s.exec(t, "CREATE TABLE more (k varchar(20), v bigint)")
		s.exec(t, "CREATE TABLE others (k varchar(20))")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		f := fence("n:admitted", 1, "h")
		must(t, s.Seal(ctx, f))
		begin := func() *sql.Tx {
			tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
			must(t, err)
			return tx
		}
		insert := func(tx *sql.Tx, table, k string) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO "+table+" VALUES ('"+k+"', 1)")
			return err
		}
		for _, m := range []sqlfence.Mode{sqlfence.Observe, sqlfence.Enforce} {
			for _, table := range []string{"numbers", "more"} { // the first fence, then a second
				old, admitted := begin(), begin()
				must(t, old.QueryRowContext(ctx, "SELECT COUNT(*) FROM others").Scan(new(int)), s.Admit(ctx, admitted, f))
				must(t, fences.Install(ctx, sqlfence.Fence{Table: table, Lock: lockOfK(s.dialect), Mode: m}))
				if err := insert(old, table, string(m)); m == sqlfence.Enforce {
					wantNotAdmitted(t, "a transaction that is older than the fence of "+table, err)
					must(t, old.Rollback())
				} else if err := errors.Join(err, old.Commit()); err != nil {
					t.Errorf("the fence of %s, which only observes, has rejected a transaction that is older: %v", table, err)
				}
				if err := insert(admitted, table, "admitted"); err != nil && m == sqlfence.Observe {
					t.Errorf("the fence of %s, which only observes, has rejected a transaction that was admitted before it: %v", table, err)
				}
				must(t, admitted.Rollback())
			}
			all, err := fences.Status(ctx)
			must(t, err)
			for _, is := range all {
				if want := map[sqlfence.Mode]int{sqlfence.Observe: 1}[m]; is.Passed < want {
					t.Errorf("the fence of %s has recorded %d writes; want %d", is.Fence.Table, is.Passed, want)
				}
				must(t, fences.Uninstall(ctx, is.Fence.Table))
			}
		}
	})
}

// Recording an observed write blocks neither a seal nor the pruning of old records.
func TestLongFenceObserveDoesNotBlock(t *testing.T) {
	backends := guardBackends
	if !isMySQL { // with statement logging, triggers lock what they read
		logs := servertest.StartMariaDB(t, "--log-bin", "--binlog-format=MIXED")
		backends = append(slices.Clone(backends), sqlBackend{"mariadb-logs-statements", "mysql", sqlguard.MySQL, func(tb testing.TB) string { return logs.NewDatabase(tb).DSN() }})
	}
	fencedOn(t, backends, sqlfence.Observe, func(t *testing.T, s *sqlStore, _ *sqlfence.Fences) {
		if s.dialect == sqlguard.SQLite {
			return // SQLite has only one writer
		}
		ctx := t.Context()
		next := func(id int) { // sets the next record ID
			if s.dialect == sqlguard.Postgres {
				s.exec(t, fmt.Sprintf("SELECT setval(pg_get_serial_sequence('piton_refusals', 'id'), %d)", id-1))
				return
			}
			s.exec(t, fmt.Sprintf("INSERT INTO piton_refusals (id, at_us, fence, kind, who) VALUES (%d, 0, '', '', '')", id-1))
		}
		must(t, s.Seal(ctx, fence("n:a", 1, "h")))
		next(256)
		open, err := s.db.BeginTx(ctx, nil)
		must(t, err)
		_, err = open.ExecContext(ctx, "INSERT INTO numbers VALUES ('a', 1)")
		must(t, err, s.Seal(ctx, fence("n:a", 2, "i")))
		next(256 + 4096)
		must(t, s.unfenced(ctx, "INSERT INTO numbers VALUES ('b', 1)"), open.Commit())
		next(256 + 2*4096)
		must(t, s.unfenced(ctx, "INSERT INTO numbers VALUES ('c', 1)"))
		var old int
		must(t, s.db.QueryRowContext(ctx, "SELECT COUNT(*) FROM piton_refusals WHERE id IN (256, 256 + 4096)").Scan(&old))
		if old != 0 {
			t.Errorf("%d records are there that have 4096 newer ones", old)
		}
	})
}

// MariaDB keeps the write of a function that swallows the rejection. Verify reports it.
func TestLongLedgerReportsSwallowedRejection(t *testing.T) {
	ledgered(t, sqlfence.Enforce, func(t *testing.T, b sqlBackend, _ string, s *sqlStore, fences *sqlfence.Fences) {
		if b.dialect != sqlguard.MySQL || isMySQL || b.isAlternateDriver() {
			return // other databases roll back the write, and MySQL does not record it
		}
		s.exec(t, `CREATE FUNCTION careless() RETURNS integer MODIFIES SQL DATA
			BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO numbers VALUES ('k', 1); RETURN 1; END`)
		wantNotAdmitted(t, "an INSERT", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('l', 1)"))
		wantVerdicts(t, fences, "holds holds holds")
		s.exec(t, "DO careless()")
		if v := s.value(t, "k"); v != 1 {
			t.Errorf("value %d; this server has undone it", v)
		}
		wantVerdicts(t, fences, "holds holds violated")
	})
}
