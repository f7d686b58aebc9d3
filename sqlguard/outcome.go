package sqlguard

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/internal/guardsql"
)

// Outcome is what became of a transaction.
type Outcome int

// The outcomes. Undecided is an answer too: the COMMIT may still be on its way.
const (
	Undecided  Outcome = iota // not ended yet, or the server no longer knows
	Committed                 // the transaction is committed
	RolledBack                // the transaction is not committed and never will be
)

// String returns a word for messages.
func (o Outcome) String() string {
	switch o {
	case Committed:
		return "committed"
	case RolledBack:
		return "rolled back"
	}
	return "undecided"
}

// Outcome asks the server what became of the transaction whose [Guard.Tx] returned err,
// a *[CommitError], within a day. Undecided means to ask again: PostgreSQL answers at
// once; MySQL and MariaDB wait, as long as ctx and innodb_lock_wait_timeout allow, for the
// transaction to end, which is when the server has heard of its client's end or the
// transaction's bounds are over.
//
// Each [Guard.Tx] writes a receipt to the table piton_commits, and Outcome reports Committed
// only if it finds that receipt. After a crash or a failover the result describes the data of
// the current primary. For a seal, which can be repeated instead, and on SQLite the error
// wraps [errors.ErrUnsupported].
func (g *Guard) Outcome(ctx context.Context, err error) (Outcome, error) {
	var lost *CommitError
	switch {
	case !errors.As(err, &lost):
		return Undecided, fmt.Errorf("sqlguard: outcome: want the *CommitError that Tx returned, got: %w", err)
	case lost.transaction > 0:
		return g.postgresOutcome(ctx, lost)
	case lost.receipt != nil:
		return g.lastOperation(ctx, lost.receipt)
	}
	return Undecided, fmt.Errorf("sqlguard: outcome: want that of a transaction of Tx on a server, not of a seal, which can be repeated, or of SQLite: %w", errors.ErrUnsupported)
}

func (g *Guard) postgresOutcome(ctx context.Context, lost *CommitError) (Outcome, error) {
	var committed, ended bool
	query, args := lost.receipt.Lookup(lost.transaction)
	switch err := g.db.QueryRowContext(ctx, query, args...).Scan(&committed, &ended); {
	case err != nil:
		return Undecided, g.explain("outcome", err)
	case committed:
		return Committed, nil
	case ended:
		return RolledBack, nil
	}
	return Undecided, nil
}

// lastOperation locks the row that only the transaction in doubt could have changed since.
func (g *Guard) lastOperation(ctx context.Context, p *guardsql.Receipt) (Outcome, error) {
	tx, err := g.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return Undecided, g.explain("outcome", err)
	}
	defer func() { _ = tx.Rollback() }()
	var last int64
	err = tx.QueryRowContext(ctx, p.Fill(g.sql["outcome"])).Scan(&last)
	switch {
	case errors.Is(err, sql.ErrNoRows) && p.Expired(): // it may have been swept
		return Undecided, nil
	case errors.Is(err, sql.ErrNoRows):
		return RolledBack, nil
	case waitedInVain(err), err != nil && ctx.Err() != nil:
		return Undecided, nil
	case err != nil:
		return Undecided, g.explain("outcome", err)
	case last == p.Operation+1:
		return Committed, nil
	}
	return RolledBack, nil
}

// open writes the number of the transaction into a place, as its first write.
func (s *session) open(ctx context.Context) error {
	if s.receipt == nil {
		s.receipt = s.guard.receipts.Get()
	} else {
		s.receipt.Operation += 2
	}
	_, err := s.tx.ExecContext(ctx, s.receipt.Fill(s.guard.sql["begun"]))
	return s.guard.explain("begin", guardsql.WithCause(ctx, err))
}

// conclude writes the next number, as the last step before COMMIT, if the first one is
// still there, and the mark of each fence. After a deadlock MySQL has rolled back everything
// until then, and takes what follows for a new transaction.
func (s *session) conclude(ctx context.Context) error {
	var marked strings.Builder
	for _, f := range s.fences {
		marked.WriteString(inText(f, s.guard.sql["marked"]) + " ")
	}
	done := strings.Replace(s.receipt.Fill(s.guard.sql["done"]), ":marked", marked.String(), 1)
	result, err := s.tx.ExecContext(ctx, done)
	if err != nil {
		return s.guard.explain("commit", guardsql.OfFunction(ctx, err))
	}
	n, err := result.RowsAffected()
	if err == nil && n == 1 {
		return nil
	}
	if err := s.admit(ctx); err != nil {
		return err
	}
	return fmt.Errorf("sqlguard: commit: the database has rolled back a part of the transaction, as after a deadlock, and the function did not return that error; the rest is rolled back, too: %w", errors.Join(errRefused, err))
}
