package e2e

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
)

// eachPostgresGuard runs test on pgx, lib/pq and pgxguard.
func eachPostgresGuard(t *testing.T, test func(t *testing.T, b sqlBackend)) {
	for _, b := range postgresGuards {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

// interruptedWrite writes key in a guarded transaction and calls interrupt before COMMIT.
// It returns the transaction's ID and its CommitError.
func interruptedWrite(t *testing.T, s *sqlStore, key string, interrupt func(tx *sql.Tx, pid int)) (id int64, err error) {
	t.Helper()
	f := fence(key, 1, "a")
	s.exec(t, "CREATE TABLE IF NOT EXISTS numbers (k text PRIMARY KEY, v bigint NOT NULL)")
	must(t, s.Migrate(t.Context()), s.Seal(t.Context(), f), s.put(t.Context(), f, key, 1))
	err = s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
		var pid int
		must(t, numbers{tx, s.dialect}.Write(ctx, key, 2),
			tx.QueryRowContext(ctx, "SELECT txid_current(), pg_backend_pid()").Scan(&id, &pid))
		interrupt(tx, pid)
		return nil
	})
	if !errors.Is(err, piton.ErrUnknown) {
		t.Fatalf("Tx = %v; want ErrUnknown", err)
	}
	return id, err
}

// commitPast commits unrelated transactions until the server has assigned id.
func commitPast(t *testing.T, s *sqlStore, id int64) {
	t.Helper()
	servertest.Eventually(t, time.Minute, func() bool {
		var current int64
		return s.db.QueryRow("SELECT txid_current()").Scan(&current) == nil && current > id
	}, "the server does not accept transactions")
}

// wantOutcome checks the first result of Outcome that is not a connection error.
func wantOutcome(t *testing.T, s *sqlStore, commitErr error, want sqlguard.Outcome) {
	t.Helper()
	var got sqlguard.Outcome
	must(t, until(t, time.Minute, func() (err error) {
		got, err = s.Outcome(t.Context(), commitErr)
		return err
	}))
	if got != want {
		t.Errorf("Outcome = %v; want %v", got, want)
	}
}

// After a crash, PostgreSQL reuses transaction IDs that never reached the WAL.
func TestOutcomeAfterBackendCrash(t *testing.T) {
	eachPostgresGuard(t, func(t *testing.T, b sqlBackend) {
		server := servertest.StartPostgres(t, "-c", "wal_writer_delay=10s", "-c", "autovacuum=off")
		s := b.open(t, server.DSN())
		_, committed := interruptedWrite(t, s, "committed", func(tx *sql.Tx, _ int) {
			_, err := tx.Exec("COMMIT")
			must(t, err)
			_ = tx.Rollback() // hides the result from the guard
		})
		id, lost := interruptedWrite(t, s, "lost", func(_ *sql.Tx, pid int) {
			witness, err := sqlBackends[0].open(t, server.DSN()).db.Conn(t.Context())
			must(t, err)
			defer witness.Close()
			backend, err := os.FindProcess(pid)
			must(t, err, backend.Kill())
			servertest.Eventually(t, time.Minute, func() bool {
				return witness.PingContext(t.Context()) != nil
			}, "the server does not start recovery")
		})
		s = b.open(t, server.DSN())
		commitPast(t, s, id)
		wantOutcome(t, s, lost, sqlguard.RolledBack)
		wantOutcome(t, s, committed, sqlguard.Committed)
		if lost, committed := s.value(t, "lost"), s.value(t, "committed"); lost != 1 || committed != 2 {
			t.Errorf("values = %d, %d; want 1, 2", lost, committed)
		}
	})
}

// A promoted standby reuses the transaction IDs that it never received.
func TestLongOutcomeAfterFailover(t *testing.T) {
	eachPostgresGuard(t, func(t *testing.T, b sqlBackend) {
		pair, _ := servertest.StartPostgresPair(t)
		primary, standby := b.open(t, pair.Primary.DSN()), b.open(t, pair.Standby.DSN())
		terminate := func(_ *sql.Tx, pid int) { primary.exec(t, "SELECT pg_terminate_backend($1, 60000)", pid) }

		// A standby cannot tell a rollback from a commit that it has not replayed yet.
		_, lost := interruptedWrite(t, primary, "before", terminate)
		wantOutcome(t, standby, lost, sqlguard.Undecided)

		var id int64
		pair.LoseWrites(t, func() { id, lost = interruptedWrite(t, primary, "lost", terminate) })
		wantOutcome(t, standby, lost, sqlguard.RolledBack)
		commitPast(t, standby, id)
		wantOutcome(t, standby, lost, sqlguard.RolledBack)
	})
}
