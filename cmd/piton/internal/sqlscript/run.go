// Package sqlscript runs SQL text as one fenced transaction and formats the rows it returns.
package sqlscript

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/sqlguard"
)

// outcomeTimeout limits the attempts to learn the outcome of a COMMIT whose response was lost.
const outcomeTimeout = 10 * time.Second

// ErrCommitLost means that the connection failed at COMMIT and the server rolled back.
var ErrCommitLost = errors.New("the connection was lost at COMMIT")

// idleLimits make the server abort the transaction of a frozen or dead client, which would block
// the next holder. Statements have no time limit because "piton run" keeps renewing the lease.
// PostgreSQL 14 and later can also detect a dead client during a statement.
var idleLimits = map[sqlguard.Dialect]string{
	sqlguard.Postgres: `DO $$ BEGIN
		SET LOCAL idle_in_transaction_session_timeout = '5s';
		SET LOCAL tcp_keepalives_idle = 10;
		SET LOCAL tcp_keepalives_interval = 5;
		SET LOCAL tcp_keepalives_count = 3;
		BEGIN
			SET LOCAL client_connection_check_interval = '1s';
		EXCEPTION WHEN undefined_object OR invalid_parameter_value THEN
		END;
	END $$`,
	sqlguard.MySQL: "SET SESSION /*M!100000 idle_transaction_timeout */ /*!50700 wait_timeout */ = 5",
}

// A Script is a list of statements to run in one transaction.
type Script struct {
	Dialect    sqlguard.Dialect
	Statements []Statement
	Values     []string      // bound to the placeholders of each statement
	Timeout    time.Duration // how long the server may be unresponsive
}

// A StatementError reports the statement that failed.
type StatementError struct {
	Position string // like "statement 2 (job.sql line 7)"
	Err      error
}

func (e *StatementError) Error() string { return e.Position + ": " + e.Err.Error() }
func (e *StatementError) Unwrap() error { return e.Err }

// Run executes the script under fence f and adds its rows to result. It returns nil only if the
// transaction committed, and [piton.ErrUnknown] if that cannot be determined. After any other
// error, nothing was written except as noted in [Result.ImplicitCommit].
func (s Script) Run(ctx context.Context, db *sql.DB, f piton.Fence, result *Result) error {
	guard, err := sqlguard.New(db, s.Dialect)
	if err != nil {
		return err
	}
	if s.Dialect != sqlguard.SQLite {
		var cancel context.CancelFunc
		ctx, cancel = withLivenessProbe(ctx, db, s.Timeout)
		defer cancel()
	}
	err = guard.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
		return s.execAll(ctx, guard, tx, result)
	})
	if errors.Is(err, piton.ErrUnknown) {
		return resolveCommit(guard, err)
	}
	return err
}

func (s Script) execAll(ctx context.Context, g *sqlguard.Guard, tx *sql.Tx, result *Result) error {
	if limits := idleLimits[s.Dialect]; limits != "" {
		if _, err := tx.ExecContext(ctx, limits); err != nil {
			return err
		}
	}
	for i, statement := range s.Statements {
		position := fmt.Sprintf("statement %d (%s line %d)", i+1, statement.Source, statement.Line)
		exec := func() error {
			if err := s.query(ctx, tx, statement.Text, result); err != nil {
				return &StatementError{position, err}
			}
			return nil
		}
		var err error
		if statement.mayCommit(s.Dialect) {
			result.ImplicitCommit = position
			err = g.Outside(ctx, exec) // checks the fence again afterwards
		} else {
			err = exec()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s Script) query(ctx context.Context, tx *sql.Tx, text string, result *Result) error {
	var args []any
	if s.Dialect == sqlguard.Postgres { // earlier DDL could invalidate a cached statement
		args = append(args, pgx.QueryExecModeDescribeExec)
	}
	for _, value := range s.Values {
		args = append(args, value)
	}
	rows, err := tx.QueryContext(ctx, text, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for more := true; more; more = rows.NextResultSet() {
		if err := result.addRows(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// resolveCommit polls for the outcome of a COMMIT that failed with commitErr. It returns nil if
// the transaction committed, ErrCommitLost if it did not, and commitErr if that remains unknown.
func resolveCommit(guard *sqlguard.Guard, commitErr error) error {
	ctx, cancel := context.WithTimeout(context.Background(), outcomeTimeout)
	defer cancel()
	for {
		outcome, err := guard.Outcome(ctx, commitErr)
		switch {
		case outcome == sqlguard.Committed:
			return nil
		case outcome == sqlguard.RolledBack:
			return ErrCommitLost
		case errors.Is(err, errors.ErrUnsupported):
			return commitErr
		}
		if ctxutil.Sleep(ctx, outcomeTimeout/20) != nil {
			return commitErr
		}
	}
}
