package sqlguard

import (
	"context"

	"github.com/pitonlock/piton/internal/guardsql"
)

// CommitError reports that COMMIT was sent but not confirmed, so the transaction may or may not
// have committed. Pass it to [Guard.Outcome] to find out.
//
// Its Fence field is the transaction's fence and its Err field is the driver's error. It wraps
// both Err and piton.ErrUnknown.
type CommitError = guardsql.CommitError

// Outcome is the result of a transaction, as reported by [Guard.Outcome].
type Outcome = guardsql.Outcome

// The possible outcomes.
const (
	Undecided  = guardsql.Undecided  // still in progress, or the server cannot tell
	Committed  = guardsql.Committed  // committed
	RolledBack = guardsql.RolledBack // not committed, and never will be
)

// Outcome reports whether a transaction committed, given the *[CommitError] that [Guard.Tx]
// returned. Call it within 12 hours, and again if the result is Undecided. PostgreSQL responds at
// once. MySQL and MariaDB wait until the transaction ends, ctx is canceled or
// innodb_lock_wait_timeout expires.
//
// Each transaction writes a receipt to piton_commits, and Outcome reports Committed only if it
// finds that receipt. After a crash or a failover, the result describes the current primary.
// The guard must use the same database and schema as the transaction did.
// For a seal, which can simply be retried, and on SQLite, the error wraps [errors.ErrUnsupported].
func (g *Guard) Outcome(ctx context.Context, err error) (Outcome, error) {
	evidence, err := pkg.EvidenceOf(err)
	if err != nil {
		return Undecided, err
	}
	if g.dialect == MySQL {
		return g.mysqlOutcome(ctx, evidence.Receipt)
	}
	return pkg.PostgresOutcome(evidence, func(query string, args []any) guardsql.Row {
		return g.db.QueryRowContext(ctx, query, args...)
	})
}
