package sqlguard

import (
	"context"
	"database/sql"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/guardsql"
)

// Tx runs fn once in a transaction admitted under f, and commits if fn returns nil. The callback
// must use the context it is given, return the errors of its statements, and leave COMMIT and
// ROLLBACK to Tx. The isolation level is READ COMMITTED; SQLite behaves as after BEGIN IMMEDIATE.
//
// Tx rolls back if fn fails or panics, or if ctx ends before COMMIT is sent. Cancellation does not
// interrupt COMMIT, since that would only hide its outcome. The possible errors are:
//
//   - a *[piton.StaleError] or [piton.ErrNotSealed], as for [Guard.Admit];
//   - a *[CommitError], which wraps [piton.ErrUnknown], if the transaction may have committed;
//   - the error of fn or the driver, or the cancellation cause of ctx. See also [ConflictOf].
//
// On MySQL and MariaDB, a statement that commits implicitly, such as TRUNCATE, commits the earlier
// writes and then fails, as do later writes; see [Guard.Outside]. The callback must not change
// autocommit or continue after a deadlock, because either can let an unfenced write commit.
func (g *Guard) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	return g.TxAll(ctx, []piton.Fence{f}, fn)
}

// TxAll is like [Guard.Tx] for several locks. It checks the fences in order of lock name, to avoid
// deadlocks, and returns the first rejection.
func (g *Guard) TxAll(ctx context.Context, fences []piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	fences, err := pkg.SortFences(fences)
	if err != nil {
		return err
	}
	return g.run(ctx, fences, pkg.Op("transaction", fences[0]), func(s *session) error {
		if err := s.admit(ctx); err != nil {
			return err
		}
		fnCtx := ctx
		if g.dialect == MySQL {
			if err := s.openReceipt(ctx); err != nil {
				return err
			}
			fnCtx = context.WithValue(ctx, sessionKey{g}, s)
		}
		if err := fn(fnCtx, s.tx); err != nil {
			return guardsql.ExplainCallback(ctx, err)
		}
		return s.beforeCommit(ctx)
	})
}

// admit admits the transaction under each fence.
func (s *session) admit(ctx context.Context) (err error) {
	g := s.guard
	for _, f := range s.fences {
		var receipt *guardsql.Receipt
		if g.dialect == Postgres && s.receipt == nil {
			receipt = g.receipts.Get()
			s.receipt = receipt
		}
		if s.txID, err = g.admit(ctx, s.tx, f, s.timeouts, receipt); err != nil {
			return err
		}
	}
	if g.dialect == SQLite {
		return s.announceSQLite(ctx)
	}
	return nil
}

// announceSQLite tells sqlfence's triggers, if there are any, which fences are admitted. On
// PostgreSQL the admission does this, and on MySQL configure does.
func (s *session) announceSQLite(ctx context.Context) error {
	g := s.guard
	if err := s.tx.QueryRowContext(ctx, g.sql["has-triggers"]).Scan(&s.hasTriggers); err != nil || !s.hasTriggers {
		return err
	}
	for _, f := range s.fences {
		if _, err := s.tx.ExecContext(ctx, g.sql["admitted"], f.Lock, int64(f.Token), f.Holder); err != nil {
			return pkg.Op("admit", f).Wrap(ctx, err)
		}
	}
	return nil
}

func (s *session) beforeCommit(ctx context.Context) error {
	switch {
	case s.guard.dialect == MySQL:
		return s.finishReceipt(ctx)
	case s.hasTriggers:
		_, err := s.tx.ExecContext(ctx, s.guard.sql["clear-admitted"])
		return ctxutil.WithCause(ctx, err)
	}
	return nil
}
