package pgxguard

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// Tx runs fn once in a READ COMMITTED transaction admitted under f, and commits if fn returns nil.
// The callback must use the context it is given, return the errors of its statements, and leave
// COMMIT and ROLLBACK to Tx.
//
// BEGIN and the fence check are sent together with the first statement. So fn also starts for a
// stale holder, and all of its statements fail. Run a statement before any other side effect.
//
// Tx rolls back if fn fails or panics. If ctx ends before COMMIT is sent, Tx closes the connection
// at once to unblock the next holder. Cancellation does not interrupt COMMIT, since that would
// only hide its outcome. The possible errors are:
//
//   - a *[piton.StaleError] or [piton.ErrNotSealed], as for [Guard.Admit];
//   - a *[CommitError], which wraps [piton.ErrUnknown], if the transaction may have committed;
//   - the error of fn or pgx, or the cancellation cause of ctx. See also [ConflictOf].
func (g *Guard) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx pgx.Tx) error) error {
	return g.TxAll(ctx, []piton.Fence{f}, fn)
}

// TxAll is like [Guard.Tx] for several locks. It checks the fences in order of lock name, to avoid
// deadlocks, and returns the first rejection.
func (g *Guard) TxAll(ctx context.Context, fences []piton.Fence, fn func(ctx context.Context, tx pgx.Tx) error) (err error) {
	fences, err = pkg.SortFences(fences)
	if err != nil {
		return err
	}
	op := pkg.Op("transaction", fences[0])
	t := &lazyTx{ctx: ctx, op: op, fences: fences, noPipeline: g.noPipeline}
	// Fail before taking a connection. lazyTx computes the timeouts again when it sends BEGIN.
	if _, err := guardsql.TimeoutsFor(ctx); err != nil {
		return op.Wrap(ctx, err)
	}
	t.conn, err = g.pool.Acquire(ctx)
	if err != nil {
		return op.Wrap(ctx, err)
	}
	t.receipt = g.receipts.Get()
	defer func() { // also when fn panics
		t.end(g.commitContext(ctx))
		g.recycle(t.receipt, t.conn, err)
		t.conn.Release()
	}()
	detach := g.closeOnCancel(ctx, t.conn)
	defer detach()
	err = fn(ctx, t)
	if err == nil {
		err = t.ensureBegun(ctx) // fn may have sent nothing
	}
	switch {
	case t.err != nil && !errors.Is(err, t.err): // fn replaced the admission error
		return t.err
	case err != nil:
		return guardsql.ExplainCallback(ctx, err)
	case !detach():
		return op.Canceled(ctx)
	}
	err = g.commit(ctx, t.Tx)
	return op.CommitResult(err, guardsql.Evidence{Receipt: t.receipt, TxID: t.txID})
}

// commit sends COMMIT. An error means that the outcome is unknown, unless it wraps
// guardsql.ErrNotCommitted.
func (g *Guard) commit(ctx context.Context, tx pgx.Tx) error {
	pgConn := tx.Conn().PgConn()
	switch {
	case !isReady(pgConn):
		return fmt.Errorf("%w: the callback lost the connection or left rows unread",
			guardsql.ErrNotCommitted)
	case isIdle(pgConn):
		return guardsql.ErrEndedByCallback
	}
	err := tx.Commit(g.commitContext(ctx))
	var pgErr *pgconn.PgError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, pgx.ErrTxClosed):
		return fmt.Errorf("%w: %w", guardsql.ErrEndedByCallback, err)
	case guardsql.InDoubt(err):
		return err
	case errors.Is(err, pgx.ErrTxCommitRollback), // the callback ignored a failed statement
		guardsql.IsCommitRejected(err),
		errors.As(err, &pgErr) && isIdle(pgConn): // the server rolled back and kept the session
		return fmt.Errorf("%w: %w", guardsql.ErrNotCommitted, err)
	}
	return err
}
