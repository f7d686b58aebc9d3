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

// Tx runs fn in a transaction that is admitted under f and commits when fn
// returns nil. fn uses tx with the ctx that it is given, returns every error of
// its statements, and neither commits nor rolls back. The transaction is READ
// COMMITTED on PostgreSQL and MySQL; on SQLite it has the write lock from the
// beginning, as after BEGIN IMMEDIATE.
//
// On MySQL and MariaDB a statement that commits by itself, such as TRUNCATE or CREATE
// TABLE, commits what fn has written until then and is refused, like every write after it:
// write DELETE for TRUNCATE, or see [Guard.Outside]. Two things are for fn to see to. It leaves
// autocommit as it is: SET autocommit = 1 lets one more statement write. And after a deadlock,
// which rolls everything back, it returns: what it writes then has no admission, and is rolled back
// in the end, unless a statement that commits by itself comes before that. Tables with a
// fence in the schema (see package sqlfence) refuse a stale holder there, too.
//
// An error of fn rolls back and is returned; a panic of fn rolls back and goes
// on. So does the end of ctx, or of its lease, before COMMIT was sent; errors.Is
// finds its cause. COMMIT itself is not cancelled by ctx: the mark is locked, so
// it is safe however late, and cancelling it could only make its outcome unknown.
// When its answer is lost, the error is a *[CommitError], which is
// [piton.ErrUnknown]. Refusals are those of [Guard.Admit].
func (g *Guard) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	return g.TxAll(ctx, []piton.Fence{f}, fn)
}

// TxAll is [Guard.Tx] for writes that need several locks: the transaction is admitted
// under each of the fences, in the order of their locks' names, so that two of them
// never wait for one another. The error is that of the first one that is refused.
func (g *Guard) TxAll(ctx context.Context, fences []piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	fences, err := guardsql.InOrder("sqlguard", fences)
	if err != nil {
		return err
	}
	action := fmt.Sprintf("transaction under %q with token %d", fences[0].Lock, fences[0].Token)
	return g.run(ctx, fences, action, func(s *session) error {
		if err := s.admit(ctx); err != nil {
			return err
		}
		inside := ctx
		if g.dialect == MySQL {
			if err := s.open(ctx); err != nil {
				return err
			}
			inside = context.WithValue(ctx, sessionOf{g}, s)
		}
		if err := fn(inside, s.tx); err != nil {
			return guardsql.OfFunction(ctx, err)
		}
		return s.leave(ctx)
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
		if s.transaction, err = g.admit(ctx, s.tx, f, s.bounds, receipt); err != nil {
			return err
		}
	}
	if g.dialect != SQLite {
		return nil // PostgreSQL: the check has shown it to fences in the schema; MySQL: bind
	}
	if err := s.tx.QueryRowContext(ctx, g.sql["fenced"]).Scan(&s.fenced); err != nil || !s.fenced {
		return err
	}
	for _, f := range s.fences {
		if _, err := s.tx.ExecContext(ctx, g.sql["admitted"], f.Lock, int64(f.Token), f.Holder); err != nil {
			return g.explain(fmt.Sprintf("admit to %q", f.Lock), guardsql.WithCause(ctx, err))
		}
	}
	return nil
}

// leave is the last step before COMMIT.
func (s *session) leave(ctx context.Context) error {
	g := s.guard
	switch {
	case g.dialect == MySQL:
		return s.conclude(ctx)
	case s.fenced:
		if _, err := s.tx.ExecContext(ctx, g.sql["leave"]); err != nil {
			return guardsql.WithCause(ctx, err)
		}
	}
	return nil
}

// session is one transaction on one connection of the pool.
type session struct {
	guard       *Guard
	fences      []piton.Fence
	ctx         context.Context // the caller's values without its end
	conn        *sql.Conn
	tx          *sql.Tx
	cancel      context.CancelFunc // ends the context that tx was begun with
	unbind      func(context.Context) error
	bounds      guardsql.Bounds
	transaction int64
	fenced      bool // SQLite: the schema has fences
	receipt     *guardsql.Receipt
	unconfirmed bool        // the server may not have seen the rollback, and still lock the receipt
	placed      atomic.Bool // the place is given back, or never will be
}

// run begins a transaction, hands it to work and commits if work returns nil.
func (g *Guard) run(ctx context.Context, fences []piton.Fence, action string, work func(*session) error) (err error) {
	s, stop, err := g.begin(ctx, fences)
	if err != nil {
		return g.explain(action, guardsql.WithCause(ctx, err))
	}
	committing := false
	defer func() { // also when work panics
		if !committing {
			stop()
			_ = s.end(s.rollback) // the server rolls back what it does not hear of
		}
	}()
	if err := work(s); err != nil {
		return err
	}
	if !stop() {
		return fmt.Errorf("sqlguard: %s: rolled back, because the context ended before COMMIT: %w", action, context.Cause(ctx))
	}
	committing = true
	err = s.end(s.commit)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errRefused):
		return fmt.Errorf("sqlguard: %s: the database refused COMMIT and rolled back: %w", action, err)
	}
	return &CommitError{Fence: fences[0], Err: err, transaction: s.transaction, receipt: s.receipt}
}

// begin starts a transaction that ends with ctx until stop has returned true.
// database/sql would hand the context of BeginTx to COMMIT as well; that one must
// not be the lease's.
func (g *Guard) begin(ctx context.Context, fences []piton.Fence) (s *session, stop func() bool, err error) {
	b, err := guardsql.BoundsOf(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn, err := g.db.Conn(ctx)
	if err != nil {
		return nil, nil, err
	}
	unbind, err := g.bind(ctx, conn, b, fences)
	if err != nil {
		discard(conn)
		return nil, nil, err
	}
	own := context.WithoutCancel(ctx)
	txCtx, cancel := context.WithCancel(own)
	stop = context.AfterFunc(ctx, cancel)
	level := sql.LevelDefault
	if g.dialect == Postgres { // MySQL: bind has set it
		level = sql.LevelReadCommitted
	}
	tx, err := conn.BeginTx(txCtx, &sql.TxOptions{Isolation: level})
	if err != nil {
		stop()
		cancel()
		discard(conn)
		return nil, nil, err
	}
	return &session{guard: g, fences: fences, ctx: own, conn: conn, tx: tx, cancel: cancel, unbind: unbind, bounds: b}, stop, nil
}

var (
	errRefused  = errors.New("not committed")
	errNoAnswer = errors.New("sqlguard: the driver did not return in time")
)

// end runs finish and gives the connection back. Both are given the time limit
// in a goroutine of their own, because there are drivers that wait for an answer
// whatever their context says; it then ends when the driver gives up.
func (s *session) end(finish func(context.Context) error) error {
	limit := s.guard.limit()
	result := make(chan error, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(s.ctx, limit)
		defer cancel()
		defer context.AfterFunc(ctx, s.cancel)()
		err := finish(ctx)
		result <- err
		s.giveBack(ctx, err)
	}()
	const grace = time.Second // for a driver to notice the end of its context
	timer := time.NewTimer(limit + grace)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	if s.placed.CompareAndSwap(false, true) || s.receipt == nil { // from here on a late answer changes nothing
		select {
		case err := <-result:
			return err
		default:
			return errNoAnswer
		}
	}
	return <-result
}

func (g *Guard) limit() time.Duration {
	if g.CommitTimeout > 0 {
		return g.CommitTimeout
	}
	return 10 * time.Second
}

// commit returns nil, an error that wraps errRefused when the transaction is
// certainly not committed, or any other error when that is not known.
func (s *session) commit(ctx context.Context) error {
	var err error
	if s.guard.dialect == MySQL {
		// Its driver obeys no context in Tx.Commit, but does in Exec.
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
		return fmt.Errorf("the function ended the transaction by itself: %w", err)
	case guardsql.InDoubt(err):
		return err
	case refusedCommit(err):
		return fmt.Errorf("%w: %w", errRefused, err)
	case s.guard.dialect == Postgres && s.conn.PingContext(ctx) == nil:
		// The connection is in step, so the server has answered, and its answer
		// was not COMMIT: a statement had failed and fn did not say so.
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

// rollback returns nil when the connection can be used again.
func (s *session) rollback(ctx context.Context) error {
	if s.guard.dialect == MySQL {
		// Its driver obeys no context in Tx.Rollback, but does in Exec. sql.ErrTxDone
		// is an error here: whoever ended the transaction, most likely database/sql at
		// the end of the lease, may not have said so to the server yet, and what puts
		// the session's settings back would commit it (SET autocommit).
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

// giveBack returns the connection to the pool as it was, or closes it.
func (s *session) giveBack(ctx context.Context, err error) {
	defer s.cancel()
	if err != nil {
		_ = s.tx.Rollback() // ends the *sql.Tx, which holds the connection
		discard(s.conn)
		return
	}
	if s.receipt != nil && !s.unconfirmed && s.placed.CompareAndSwap(false, true) {
		s.guard.receipts.Put(s.receipt)
	}
	if err := s.unbind(ctx); err != nil {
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
