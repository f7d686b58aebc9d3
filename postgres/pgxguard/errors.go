package pgxguard

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/sqlguard"
)

// CommitError is what [Guard.Tx], [Guard.Exec] and [Guard.Batch] return when COMMIT
// was sent and its answer did not arrive: the transaction may be committed or not.
// errors.Is finds [piton.ErrUnknown] and the driver's error. [Guard.Outcome] may
// find out.
type CommitError struct {
	Fence piton.Fence
	Err   error // the driver's

	transaction int64 // the server's id of it, 0 when that was lost with the answer
	receipt     *guardsql.Receipt
}

func (e *CommitError) Error() string {
	return fmt.Sprintf("pgxguard: COMMIT under lock %q with token %d was not answered, so it may or may not have been carried out; look at the data before repeating it: %v",
		e.Fence.Lock, e.Fence.Token, e.Err)
}

// Unwrap makes errors.Is find piton.ErrUnknown and the driver's error.
func (e *CommitError) Unwrap() []error { return []error{piton.ErrUnknown, e.Err} }

// Outcome is what became of a transaction, the same as in package sqlguard.
type Outcome = sqlguard.Outcome

// The outcomes. Undecided is an answer too: the COMMIT may still be on its way.
const (
	Undecided  = sqlguard.Undecided  // not ended yet, or the server no longer knows
	Committed  = sqlguard.Committed  // the transaction is committed
	RolledBack = sqlguard.RolledBack // the transaction is not committed and never will be
)

// Conflict is how a transaction has lost against another one, the same as in package
// sqlguard.
type Conflict = sqlguard.Conflict

// The conflicts.
const (
	NoConflict    = sqlguard.NoConflict    // no error, or one of another kind
	Deadlock      = sqlguard.Deadlock      // both have waited for what the other one had locked
	Serialization = sqlguard.Serialization // it relies on what the other one has changed since
	LockTimeout   = sqlguard.LockTimeout   // it has waited for a lock as long as it may
)

// ConflictOf is [sqlguard.ConflictOf].
func ConflictOf(err error) Conflict { return sqlguard.ConflictOf(err) }

// Outcome asks the server what became of the transaction that err, a *[CommitError],
// is about. It reports Committed only if it finds the receipt that the transaction wrote to
// piton_commits. After a crash or a failover the result describes the current primary.
//
// If the whole response to [Guard.Exec] or [Guard.Batch] was lost and there is no receipt, the
// request may still arrive, and the error wraps [errors.ErrUnsupported]. The data is final
// once the lock has been sealed with a newer fence.
func (g *Guard) Outcome(ctx context.Context, err error) (Outcome, error) {
	var lost *CommitError
	if !errors.As(err, &lost) {
		return Undecided, fmt.Errorf("pgxguard: outcome: want the *CommitError that Tx, Exec or Batch returned, got: %w", err)
	}
	outcome, err := status(ctx, g.pool, lost.receipt, lost.transaction)
	if err == nil && outcome == Undecided && lost.transaction == 0 {
		return Undecided, fmt.Errorf("pgxguard: outcome: the id of the transaction was lost with the answer; the data has to tell: %w", errors.ErrUnsupported)
	}
	return outcome, guardsql.Explain(by, "outcome", err)
}

func status(ctx context.Context, q queryer, receipt *guardsql.Receipt, transaction int64) (Outcome, error) {
	var committed, ended bool
	query, args := receipt.Lookup(transaction)
	switch err := q.QueryRow(ctx, query, args...).Scan(&committed, &ended); {
	case err != nil:
		return Undecided, err
	case committed:
		return Committed, nil
	case ended:
		return RolledBack, nil
	}
	return Undecided, nil
}

// recycle reuses receipt if the server has ended its transaction and err leaves no doubt.
func (g *Guard) recycle(receipt *guardsql.Receipt, conn *pgxpool.Conn, err error) {
	server := conn.Conn().PgConn()
	idle := !server.IsClosed() && !server.IsBusy() && server.TxStatus() == 'I'
	if idle && !errors.Is(err, piton.ErrUnknown) {
		g.receipts.Put(receipt)
	}
}
