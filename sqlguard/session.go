package sqlguard

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// session is a transaction that the guard runs on a dedicated connection.
type session struct {
	guard       *Guard
	fences      []piton.Fence
	ctx         context.Context // the caller's context without its cancellation
	conn        *sql.Conn
	tx          *sql.Tx
	cancel      context.CancelFunc // aborts tx
	restore     restoreFunc
	timeouts    guardsql.Timeouts
	txID        int64 // PostgreSQL only
	hasTriggers bool  // SQLite only: sqlfence is installed

	receipt        *guardsql.Receipt
	unconfirmed    bool        // a pending rollback may still lock the receipt
	receiptClaimed atomic.Bool // by release for reuse, or by end as evidence
}

// run calls work in a new transaction and commits if it returns nil.
func (g *Guard) run(ctx context.Context, fences []piton.Fence, op guardsql.Op, work func(*session) error) error {
	s, detach, err := g.begin(ctx, fences)
	if err != nil {
		return op.Wrap(ctx, err)
	}
	committing := false
	defer func() { // also when work panics
		if !committing {
			detach()
			_ = s.end(s.rollback) // on failure the connection is closed, which also rolls back
		}
	}()
	if err := work(s); err != nil {
		return err
	}
	if !detach() {
		return op.Canceled(ctx)
	}
	committing = true
	err = s.end(s.commit)
	return op.CommitResult(err, guardsql.Evidence{Receipt: s.receipt, TxID: s.txID})
}

// begin starts a transaction that is aborted if ctx ends. Calling detach breaks that link and
// reports whether it did so in time. Passing ctx to BeginTx directly would let it interrupt COMMIT.
func (g *Guard) begin(ctx context.Context, fences []piton.Fence) (s *session, detach func() bool, err error) {
	timeouts, err := guardsql.TimeoutsFor(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn, err := g.db.Conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	restore, err := g.configure(ctx, conn, timeouts, fences)
	if err != nil {
		discard(conn)
		return nil, nil, err
	}
	uncanceled := context.WithoutCancel(ctx)
	txCtx, cancel := context.WithCancel(uncanceled)
	detach = context.AfterFunc(ctx, cancel)
	level := sql.LevelDefault
	if g.dialect == Postgres { // on MySQL, configure has set the level
		level = sql.LevelReadCommitted
	}
	tx, err := conn.BeginTx(txCtx, &sql.TxOptions{Isolation: level})
	if err != nil {
		detach()
		cancel()
		discard(conn)
		return nil, nil, err
	}
	return &session{
		guard: g, fences: fences, ctx: uncanceled, conn: conn, tx: tx,
		cancel: cancel, restore: restore, timeouts: timeouts,
	}, detach, nil
}

var errDriverTimeout = errors.New("sqlguard: the driver did not return in time")

// end runs finish, which commits or rolls back, and releases the connection. Some drivers ignore
// their context, so this happens in a goroutine that end abandons after CommitTimeout.
func (s *session) end(finish func(context.Context) error) error {
	timeout := guardsql.CommitTimeout(s.guard.CommitTimeout)
	result := make(chan error, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(s.ctx, timeout)
		defer cancel()
		defer context.AfterFunc(ctx, s.cancel)()
		err := finish(ctx)
		result <- err
		s.release(ctx, err)
	}()
	const grace = time.Second // lets the driver react to cancellation
	timer := time.NewTimer(timeout + grace)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	// From here on, a late response cannot recycle a receipt that Outcome may need. If release
	// claimed it first, the result is already in the channel.
	s.receiptClaimed.Store(true)
	select {
	case err := <-result:
		return err
	default:
		return errDriverTimeout
	}
}

// commit sends COMMIT. An error means that the outcome is unknown, unless it wraps
// guardsql.ErrNotCommitted.
func (s *session) commit(ctx context.Context) error {
	var err error
	if s.guard.dialect == MySQL {
		// The driver honors the context in Exec but not in Commit.
		if _, err = s.tx.ExecContext(ctx, "COMMIT"); err == nil {
			_ = s.tx.Commit() // nothing is left to commit; ends the *sql.Tx
			return nil
		}
	} else {
		err = s.tx.Commit()
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sql.ErrTxDone):
		return fmt.Errorf("%w: %w", guardsql.ErrEndedByCallback, err)
	case guardsql.InDoubt(err):
		return err
	case guardsql.IsCommitRejected(err):
		return fmt.Errorf("%w: %w", guardsql.ErrNotCommitted, err)
	case s.guard.dialect == Postgres && s.conn.PingContext(ctx) == nil:
		// The connection still works, so no response was lost. The server rolled back, typically
		// because the callback ignored a failed statement.
		return fmt.Errorf("%w: %w", guardsql.ErrNotCommitted, err)
	}
	return err
}

// rollback returns nil when the connection can be used again.
func (s *session) rollback(ctx context.Context) error {
	if s.guard.dialect == MySQL {
		// The driver honors the context in Exec but not in Rollback. Even sql.ErrTxDone is an error
		// here: database/sql may still be about to send its own ROLLBACK, and restoring autocommit
		// before that would commit the transaction.
		if _, err := s.tx.ExecContext(ctx, "ROLLBACK"); err != nil {
			return err
		}
	}
	err := s.tx.Rollback()
	if errors.Is(err, sql.ErrTxDone) {
		s.unconfirmed = true
		return nil
	}
	return err
}

// release restores the connection and returns it to the pool. If err is not nil, it closes it.
func (s *session) release(ctx context.Context, err error) {
	defer s.cancel()
	if err != nil {
		_ = s.tx.Rollback() // ends the *sql.Tx, which holds the connection
		discard(s.conn)
		return
	}
	if s.receipt != nil && !s.unconfirmed && s.receiptClaimed.CompareAndSwap(false, true) {
		s.guard.receipts.Put(s.receipt)
	}
	if err := s.restore(ctx); err != nil {
		discard(s.conn)
		return
	}
	_ = s.conn.Close()
}

// discard closes a connection whose state is not known.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	_ = conn.Close()
}
