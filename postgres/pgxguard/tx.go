package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// Tx runs fn in a transaction that is admitted under f and commits when fn
// returns nil. fn uses tx with the ctx that it is given, returns every error of its
// statements, and neither commits nor rolls back. The transaction is READ COMMITTED.
//
// BEGIN and the check are sent with the first statement of fn, in one round trip, so that a
// fenced transaction has one less than another. A refusal is therefore the answer to that
// statement, and to every later one, and is what Tx returns; fn has begun by then, so what
// it does outside of the database comes after its first statement.
//
// An error of fn rolls back and is returned; a panic of fn rolls back and goes
// on. So does the end of ctx, or of its lease, before COMMIT was sent; errors.Is
// finds its cause. The connection is then closed at once, whatever fn is doing, so
// that the next holder need not wait. COMMIT itself is not cancelled by ctx: the
// mark is locked, so it is safe however late, and cancelling it could only make its
// outcome unknown. When its answer is lost, the error is a *[CommitError], which is
// [piton.ErrUnknown]. Refusals are those of [Guard.Admit].
func (g *Guard) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx pgx.Tx) error) error {
	return g.TxAll(ctx, []piton.Fence{f}, fn)
}

// TxAll is [Guard.Tx] for writes that need several locks: the transaction is admitted
// under each of the fences, in the order of their locks' names, so that two of them
// never wait for one another. The error is that of the first one that is refused.
func (g *Guard) TxAll(ctx context.Context, fences []piton.Fence, fn func(ctx context.Context, tx pgx.Tx) error) (err error) {
	fences, err = guardsql.InOrder(by, fences)
	if err != nil {
		return err
	}
	t := &lazyTx{ctx: ctx, fences: fences, traced: g.traced}
	if _, err := guardsql.BoundsOf(ctx); err != nil {
		return guardsql.Explain(by, t.action(), err)
	}
	t.conn, err = g.pool.Acquire(ctx)
	if err != nil {
		return guardsql.Explain(by, t.action(), guardsql.WithCause(ctx, err))
	}
	t.receipt = g.receipts.Get()
	defer func() { // also when fn panics
		t.end(g.patient(ctx))
		g.recycle(t.receipt, t.conn, err)
		t.conn.Release()
	}()
	cut := g.cutBy(ctx, t.conn)
	defer cut()
	err = fn(ctx, t)
	if err == nil {
		err = t.begun(ctx) // fn may have sent nothing
	}
	switch {
	case t.failed != nil && !errors.Is(err, t.failed): // fn has put an error of its own in its place, or none
		return t.failed
	case err != nil:
		return guardsql.OfFunction(ctx, err)
	case cut():
		return fmt.Errorf("pgxguard: %s: rolled back, because the context ended before COMMIT: %w", t.action(), context.Cause(ctx))
	}
	err = g.commit(ctx, t.Tx)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errRefused):
		return fmt.Errorf("pgxguard: %s: the database refused COMMIT and rolled back: %w", t.action(), err)
	}
	return &CommitError{Fence: fences[0], Err: err, transaction: t.id, receipt: t.receipt}
}

// cutBy closes the connection when ctx ends, until cut is called, which tells whether it
// did. Such a connection does not come back to the pool, however late it was cut.
func (g *Guard) cutBy(ctx context.Context, conn *pgxpool.Conn) (cut func() bool) {
	socket, done := conn.Conn().PgConn().Conn(), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		_ = socket.Close()
	})
	return sync.OnceValue(func() bool {
		if stop() {
			return false
		}
		<-done
		ctx, cancel := g.limited(ctx)
		defer cancel()
		_ = conn.Conn().Close(ctx)
		return true
	})
}

var errRefused = errors.New("not committed")

// commit returns nil, an error that wraps errRefused when the transaction is
// certainly not committed, or any other error when that is not known.
func (g *Guard) commit(ctx context.Context, tx pgx.Tx) error {
	server := tx.Conn().PgConn()
	switch {
	case server.IsClosed() || server.IsBusy():
		return fmt.Errorf("%w: a statement of the function has lost the connection or left its answer unread", errRefused)
	case server.TxStatus() == 'I':
		return errors.New("the function ended the transaction by itself")
	}
	err := tx.Commit(g.patient(ctx))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, pgx.ErrTxClosed):
		return fmt.Errorf("the function ended the transaction by itself: %w", err)
	case guardsql.InDoubt(err):
		return err
	case errors.Is(err, pgx.ErrTxCommitRollback), // a statement had failed and fn did not say so
		guardsql.RefusedCommit(err),
		refusedBy(server, err):
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

// refusedBy tells whether err is the answer of a server with which the connection is
// in step and that has no transaction open any more.
func refusedBy(server *pgconn.PgConn, err error) bool {
	var answer *pgconn.PgError
	return errors.As(err, &answer) && !server.IsClosed() && !server.IsBusy() && server.TxStatus() == 'I'
}
