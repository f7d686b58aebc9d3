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
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// lockOfK returns the lock expression that concatenates "n:" and the column k.
func lockOfK(d sqlguard.Dialect) string {
	if d == sqlguard.MySQL {
		return "CONCAT('n:', k)"
	}
	return "'n:' || k"
}

// fenced runs test on every backend, with a per-row fence on the numbers table.
func fenced(t *testing.T, m sqlfence.Mode, test func(t *testing.T, s *sqlStore, fences *sqlfence.Fences)) {
	t.Helper()
	fencedOn(t, guardBackends, m, test)
}

func fencedOn(t *testing.T, backends []sqlBackend, m sqlfence.Mode, test func(t *testing.T, s *sqlStore, fences *sqlfence.Fences)) {
	t.Helper()
	eachOf(t, backends, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: m}))
		test(t, s, fences)
	})
}

func wantNotAdmitted(t *testing.T, what string, err error) {
	t.Helper()
	if !sqlfence.NotAdmitted(err) {
		t.Errorf("%s: %v; want it rejected as not admitted", what, err)
	} else if !strings.Contains(err.Error(), "piton: ") || strings.Contains(err.Error(), "\n") {
		t.Errorf("%s: the message is %q", what, err)
	}
}

func (s *sqlStore) unfenced(ctx context.Context, query string) error {
	_, err := s.db.ExecContext(ctx, query)
	return err
}

func TestFenceRejectsUnadmittedWrites(t *testing.T) {
	fenced(t, sqlfence.Enforce, func(t *testing.T, s *sqlStore, _ *sqlfence.Fences) {
		ctx := t.Context()
		s.db.SetMaxOpenConns(1) // so leftover session state would be seen
		a, b := fence("n:a", 5, "h"), fence("n:b", 7, "h")
		odd := fence("n:b ", 1, "h")
		must(t, s.Seal(ctx, a), s.Seal(ctx, b), s.Seal(ctx, odd))
		insert := func(key string) func(context.Context, *sql.Tx) error {
			return func(ctx context.Context, tx *sql.Tx) error { return numbers{tx, s.dialect}.Write(ctx, key, 1) }
		}
		statement := func(query string) func(context.Context, *sql.Tx) error {
			return func(ctx context.Context, tx *sql.Tx) error { _, err := tx.ExecContext(ctx, query); return err }
		}
		wantNotAdmitted(t, "an INSERT without a fence", s.unfenced(ctx, "INSERT INTO numbers VALUES ('a', 1)"))
		must(t, s.Tx(ctx, a, insert("a")))
		wantNotAdmitted(t, "an INSERT under another lock", s.Tx(ctx, b, insert("a2")))
		for _, query := range []string{"UPDATE numbers SET v = 2", "DELETE FROM numbers", "INSERT INTO numbers SELECT 'b', v FROM numbers"} {
			wantNotAdmitted(t, query+" without a fence, after a transaction with one", s.unfenced(ctx, query))
			wantNotAdmitted(t, query+" under another lock", s.Tx(ctx, odd, statement(query)))
		}
		must(t, s.Tx(ctx, a, statement("UPDATE numbers SET v = v + 1 WHERE k = 'a'")))
		move := statement("UPDATE numbers SET k = 'b' WHERE k = 'a'")
		wantNotAdmitted(t, "a row is moved away, under its lock before", s.Tx(ctx, a, move))
		wantNotAdmitted(t, "a row is moved away, under its lock after", s.Tx(ctx, b, move))
		must(t, s.TxAll(ctx, []piton.Fence{b, a}, move))
		wantNotAdmitted(t, "a DELETE under another lock", s.Tx(ctx, a, statement("DELETE FROM numbers")))
		must(t, s.Tx(ctx, b, statement("DELETE FROM numbers")))
		wantNotAdmitted(t, "an INSERT at the end", s.unfenced(ctx, "INSERT INTO numbers VALUES ('a', 1)"))
		var n int
		must(t, s.db.QueryRow("SELECT COUNT(*) FROM numbers").Scan(&n))
		if n != 0 {
			t.Errorf("%d rows; want none", n)
		}
	})
}

// Admission ends with the transaction even when the caller, such as an ORM, manages it.
func TestLongFenceEndsWithTheTransaction(t *testing.T) {
	fenced(t, sqlfence.Enforce, func(t *testing.T, s *sqlStore, _ *sqlfence.Fences) {
		ctx := t.Context()
		s.db.SetMaxOpenConns(1)
		f := fence("n:k", 5, "h")
		must(t, s.Seal(ctx, f))
		const query = "INSERT INTO numbers VALUES ('k', 1)"
		begin := func(admit bool) *sql.Tx {
			tx, err := s.db.BeginTx(ctx, nil)
			must(t, err)
			if admit {
				must(t, s.Admit(ctx, tx, f))
			}
			return tx
		}
		exec := func(tx *sql.Tx, query string) error {
			_, err := tx.ExecContext(ctx, query)
			return err
		}
		if s.dialect == sqlguard.SQLite {
			tx := begin(true)
			wantNotAdmitted(t, "after Admit on SQLite, which has nothing that ends with a transaction", exec(tx, query))
			must(t, tx.Rollback())
			return
		}
		tx := begin(true)
		must(t, exec(tx, query), tx.Rollback())
		tx = begin(false)
		wantNotAdmitted(t, "after a rollback", exec(tx, query))
		must(t, tx.Rollback())
		tx = begin(true)
		must(t, exec(tx, query), exec(tx, "UPDATE numbers SET v = 2"), exec(tx, "SAVEPOINT s"), exec(tx, "UPDATE numbers SET v = 3"), exec(tx, "ROLLBACK TO SAVEPOINT s"), exec(tx, "UPDATE numbers SET v = 4"), tx.Commit())
		wantNotAdmitted(t, "a statement of its own after a commit", s.unfenced(ctx, "UPDATE numbers SET v = 5"))
		tx = begin(false)
		wantNotAdmitted(t, "a transaction after a commit", exec(tx, "UPDATE numbers SET v = 5"))
		must(t, tx.Rollback())
		// A rejected Admit grants nothing, even if the caller ignores the error.
		must(t, s.Seal(ctx, fence("n:k", 6, "i")))
		tx = begin(false)
		must(t, exec(tx, "SAVEPOINT s")) // an error aborts a PostgreSQL transaction
		if err := s.Admit(ctx, tx, f); !errors.Is(err, piton.ErrStale) {
			t.Errorf("Admit of a stale fence: %v", err)
		}
		_ = exec(tx, "ROLLBACK TO SAVEPOINT s")
		if err := exec(tx, "UPDATE numbers SET v = 6"); !errors.Is(err, sql.ErrTxDone) && !sqlfence.NotAdmitted(err) {
			t.Errorf("after a stale Admit: %v", err)
		}
		_ = tx.Commit()
		if v := s.value(t, "k"); v != 4 {
			t.Errorf("value %d; want 4", v)
		}
	})
}

// Session state left on a pooled connection does not admit a later transaction.
func TestLongFenceIgnoresLeftoverSessionState(t *testing.T) {
	fenced(t, sqlfence.Enforce, func(t *testing.T, s *sqlStore, _ *sqlfence.Fences) {
		if s.dialect == sqlguard.SQLite {
			return // no session settings
		}
		ctx := t.Context()
		s.db.SetMaxOpenConns(1)
		f := fence("n:k", 5, "h")
		must(t, s.Seal(ctx, f))
		tx, err := s.db.BeginTx(ctx, nil)
		must(t, err, s.Admit(ctx, tx, f))
		if s.dialect == sqlguard.Postgres {
			_, err = tx.ExecContext(ctx, "SELECT set_config('piton.admitted', current_setting('piton.admitted'), false)")
		}
		must(t, err, tx.Commit())
		for _, begin := range []string{"BEGIN", "START TRANSACTION", "SET autocommit = 0", "COMMIT AND CHAIN", ""} {
			if begin == "SET autocommit = 0" && s.dialect == sqlguard.Postgres || begin == "COMMIT AND CHAIN" && s.dialect == sqlguard.Postgres {
				continue
			}
			conn, err := s.db.Conn(ctx)
			must(t, err)
			if begin != "" {
				_, err = conn.ExecContext(ctx, begin)
				must(t, err)
			}
			_, err = conn.ExecContext(ctx, "INSERT INTO numbers VALUES ('k', 1)")
			wantNotAdmitted(t, "after "+begin, err)
			if begin != "" {
				_, err = conn.ExecContext(ctx, "ROLLBACK")
				must(t, err)
			}
			must(t, conn.Close())
		}
	})
}

// Admitted and unadmitted requests alternate on two connections. No admission leaks to the next one.
func TestLongFenceOnSharedPool(t *testing.T) {
	const turns, connections = 10_000, 2
	backends := behindPooler(t)[:1] // the pooler has two server connections
	for _, b := range sqlBackends {
		if b.name == "postgres-pgx" || b.name == "mariadb-found-rows" || b.name == "sqlite" {
			backends = append(backends, b)
		}
	}
	fencedOn(t, backends, sqlfence.Enforce, func(t *testing.T, s *sqlStore, _ *sqlfence.Fences) {
		ctx := t.Context()
		f, other := fence("n:k", 5, "h"), fence("n:l", 5, "h")
		must(t, s.Seal(ctx, f), s.Seal(ctx, other), s.put(ctx, f, "k", 0))
		const query = "UPDATE numbers SET v = v + 1"
		update := func(ctx context.Context, tx *sql.Tx) error { _, err := tx.ExecContext(ctx, query); return err }
		n, workers := turns, 2*connections
		if s.dialect == sqlguard.SQLite {
			n /= 10
		}
		s.db.SetMaxOpenConns(connections)
		turn := make(chan int)
		var all sync.WaitGroup
		for range workers {
			all.Go(func() {
				for i := range turn {
					switch {
					case i%4 == 1:
						if err := s.unfenced(ctx, query); !sqlfence.NotAdmitted(err) {
							t.Errorf("turn %d, without a fence: %v", i, err)
						}
					case i%4 == 3:
						if err := s.Tx(ctx, other, update); !sqlfence.NotAdmitted(err) {
							t.Errorf("turn %d, with the fence of another lock: %v", i, err)
						}
					case i%4 == 0 || s.dialect == sqlguard.SQLite:
						if err := s.Tx(ctx, f, update); err != nil {
							t.Errorf("turn %d, with a fence: %v", i, err)
						}
					default:
						if err := s.admitted(ctx, f, query); err != nil {
							t.Errorf("turn %d, with a fence in a transaction of its own: %v", i, err)
						}
					}
				}
			})
		}
		for i := range n {
			turn <- i
		}
		close(turn)
		all.Wait()
		if v := s.value(t, "k"); v != int64(n/2) {
			t.Errorf("%d updates; want %d", v, n/2)
		}
	})
}

// admitted runs a statement in a caller-managed transaction, after Admit.
func (s *sqlStore) admitted(ctx context.Context, f piton.Fence, query string) error {
	tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := s.Admit(ctx, tx, f); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, query); err != nil {
		return err
	}
	return tx.Commit()
}

func TestLongFenceModes(t *testing.T) {
	fenced(t, sqlfence.Observe, func(t *testing.T, s *sqlStore, fences *sqlfence.Fences) {
		ctx := t.Context()
		f := fence("n:k", 5, "h")
		must(t, s.Seal(ctx, f), s.put(ctx, f, "k", 1))
		wantPassed := func(want int) {
			t.Helper()
			all, err := fences.Status(ctx)
			must(t, err)
			if len(all) != 1 || all[0].Passed != want || all[0].Missing != "" {
				t.Fatalf("status: %+v; want one fence, all in place, with %d passed", all, want)
			}
		}
		wantPassed(0)
		must(t, s.unfenced(ctx, "UPDATE numbers SET v = 2"), s.unfenced(ctx, "DELETE FROM numbers"), s.unfenced(ctx, "INSERT INTO numbers VALUES ('k', 3), ('l', 4)"))
		wantPassed(3 + map[sqlguard.Dialect]int{sqlguard.SQLite: 1}[s.dialect]) // one per row
		records, err := fences.Records(ctx, "numbers", 0)
		must(t, err)
		last := records[len(records)-1]
		if last.Kind != "UPDATE" || last.Lock != "n:k" || last.Token != 5 || last.Age < 0 || last.Age > time.Minute || last.Who == "" || last.Ago < 0 || last.Ago > time.Minute {
			t.Errorf("the first record is %+v", last)
		}
		if records, err = fences.Records(ctx, "", 1); err != nil || len(records) != 1 || records[0].Token != 0 && records[0].Lock == "n:l" {
			t.Errorf("the newest record is %+v, %v", records, err)
		}
		if s.dialect != sqlguard.SQLite {
			must(t, fences.SetMode(ctx, "numbers", sqlfence.Warn))
			must(t, s.unfenced(ctx, "UPDATE numbers SET v = 3"))
			wantPassed(4)
		}
		must(t, fences.SetMode(ctx, "numbers", sqlfence.Enforce))
		wantNotAdmitted(t, "after the switch", s.unfenced(ctx, "UPDATE numbers SET v = 4"))
		must(t, s.put(ctx, f, "k", 5))
		must(t, fences.Uninstall(ctx, "numbers"), s.unfenced(ctx, "UPDATE numbers SET v = 6"))
		if all, err := fences.Status(ctx); err != nil || len(all) != 0 {
			t.Errorf("after the fence is gone: %v, %v", all, err)
		}
		for _, err := range []error{fences.Uninstall(ctx, "numbers"), fences.SetMode(ctx, "numbers", sqlfence.Observe)} {
			if !errors.Is(err, sqlfence.ErrNoFence) {
				t.Errorf("without a fence: %v", err)
			}
		}
	})
}
