package pgxguard

import (
	"context"

	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/sqlguard"
)

// CommitError reports that a transaction may or may not have committed. Pass it to
// [Guard.Outcome]. See [sqlguard.CommitError].
type CommitError = sqlguard.CommitError

// Outcome is the result of a transaction, as reported by [Guard.Outcome].
type Outcome = sqlguard.Outcome

// The possible outcomes.
const (
	Undecided  = sqlguard.Undecided  // still in progress, or the server cannot tell
	Committed  = sqlguard.Committed  // committed
	RolledBack = sqlguard.RolledBack // not committed, and never will be
)

// Conflict classifies a retryable failure caused by a concurrent transaction.
type Conflict = sqlguard.Conflict

// The kinds of conflict. See [sqlguard.Conflict].
const (
	NoConflict    = sqlguard.NoConflict
	Deadlock      = sqlguard.Deadlock
	Serialization = sqlguard.Serialization
	LockTimeout   = sqlguard.LockTimeout
)

// ConflictOf classifies the driver error in err. See [sqlguard.ConflictOf].
func ConflictOf(err error) Conflict { return sqlguard.ConflictOf(err) }

// Outcome reports whether a transaction committed, given its *[CommitError]. Call it within
// 12 hours, and again if the result is Undecided. It reports Committed only if it finds the receipt
// that the transaction wrote to piton_commits. After a crash or a failover, the result describes
// the current primary.
//
// If the whole response to [Guard.Exec] or [Guard.Batch] was lost and there is no receipt, the
// request may still arrive, and the error wraps [errors.ErrUnsupported]. The data is final
// once the lock has been sealed with a newer fence.
func (g *Guard) Outcome(ctx context.Context, err error) (Outcome, error) {
	evidence, err := pkg.EvidenceOf(err)
	if err != nil {
		return Undecided, err
	}
	return pkg.PostgresOutcome(evidence, func(query string, args []any) guardsql.Row {
		return g.pool.QueryRow(ctx, query, args...)
	})
}
