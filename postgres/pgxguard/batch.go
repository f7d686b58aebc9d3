package pgxguard

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/guardsql"
)

// Exec runs one statement under f in its own transaction, in one round trip. See [Guard.Batch]
// for errors and cancellation.
func (g *Guard) Exec(ctx context.Context, f piton.Fence, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	keyword := dmlKeyword(sql)
	if keyword == "" || !arePlainArgs(args) {
		err = g.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
			tag, err = tx.Exec(ctx, sql, args...)
			return err
		})
		return tag, err
	}
	b := &pgx.Batch{}
	b.Queue(sql, args...)
	isWrite := keyword == "update" || keyword == "insert" || keyword == "delete"
	returnsRows := !isWrite || strings.Contains(strings.ToLower(sql), "returning")
	return g.runImplicitTx(ctx, f, b, returnsRows)
}

// dmlKeyword returns the first keyword of sql if it is a single query or DML statement, or else
// "". Only these are safe without BEGIN: CALL and DO could commit and then continue unfenced.
func dmlKeyword(sql string) string {
	sql = strings.Trim(sql, "; \t\r\n")
	for strings.HasPrefix(sql, "--") {
		_, sql, _ = strings.Cut(sql, "\n")
		sql = strings.TrimSpace(sql)
	}
	end := strings.IndexAny(sql, " \t\r\n")
	if end < 0 || strings.Contains(sql, ";") { // a prepared statement's name, or several statements
		return ""
	}
	switch keyword := strings.ToLower(sql[:end]); keyword {
	case "select", "values", "with", "insert", "update", "delete", "merge":
		return keyword
	}
	return ""
}

// Batch runs the statements of b under f in one transaction and one round trip, at the database's
// default isolation level. If f is rejected or a statement fails, nothing is written. The batch
// must not begin or end a transaction. The errors are as for [Guard.Tx].
//
// The single round trip applies to SELECT, VALUES, WITH, INSERT, UPDATE, DELETE and MERGE with
// positional or named arguments. Anything else goes through Tx. Use Tx yourself for batches of
// many megabytes, because no timeout covers a client that freezes while sending one.
//
// Result callbacks run before the outcome is known and cannot cause a rollback. If one fails but
// the transaction commits, the error says "committed".
//
// If ctx ends, Batch asks the server to cancel and waits up to CommitTimeout for the response. It
// returns nil if the transaction committed anyway.
func (g *Guard) Batch(ctx context.Context, f piton.Fence, b *pgx.Batch) error {
	if b == nil {
		return errors.New("pgxguard: batch: the batch is nil")
	}
	for _, q := range b.QueuedQueries {
		if dmlKeyword(q.SQL) == "" || !arePlainArgs(q.Arguments) {
			return g.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
				return tx.SendBatch(ctx, b).Close()
			})
		}
	}
	_, err := g.runImplicitTx(ctx, f, b, true)
	return err
}

// runImplicitTx sends an admission and b without BEGIN or COMMIT. PostgreSQL runs such a pipeline
// as one implicit transaction. The returned tag belongs to the last statement.
func (g *Guard) runImplicitTx(
	ctx context.Context, f piton.Fence, b *pgx.Batch, returnsRows bool,
) (tag pgconn.CommandTag, err error) {
	if err := pkg.Validate(f); err != nil {
		return tag, err
	}
	op := pkg.Op("batch", f)
	conn, err := g.pool.Acquire(ctx)
	if err != nil {
		return tag, op.Wrap(ctx, err)
	}
	defer g.release(ctx, conn)
	timeouts, err := guardsql.TimeoutsFor(ctx) // after Acquire, which may have taken a while
	if err != nil {
		return tag, op.Wrap(ctx, err)
	}
	timeouts.Idle = 0 // the server never waits for another statement
	if !returnsRows {
		timeouts.Network = 0 // the response fits in the socket buffer
	}
	session, err := sessionTimeouts(ctx, conn.Conn())
	if err != nil {
		return tag, op.Wrap(ctx, err)
	}
	defer g.forwardCancel(ctx, conn)()
	receipt := g.receipts.Get()
	defer func() { g.recycle(receipt, conn, err) }()

	t := implicitTx{conn: conn.Conn(), evidence: guardsql.Evidence{Receipt: receipt}}
	// The admission is the statement that checks f. It also writes the receipt, a row in
	// piton_commits that shows whether the transaction committed if the response is lost.
	admission, args := receipt.Attach(session.FirstAdmission(f, timeouts))
	t.send(context.WithoutCancel(ctx), admission, args, b)
	if t.err == nil && t.callbackErr == nil {
		return t.tag, nil
	}
	if mark, rejected := guardsql.ParseRejection(f.Lock, t.err); rejected {
		return tag, op.CheckAdmitted(mark)
	}
	return tag, t.classifyFailure(ctx, op)
}

// implicitTx collects the results of an implicit transaction.
type implicitTx struct {
	conn        *pgx.Conn
	evidence    guardsql.Evidence // TxID is 0 until the admission's result arrives
	tag         pgconn.CommandTag // from the last statement without a callback
	err         error             // from pgx or the server
	callbackErr error             // from the first result callback that failed
}

// send sends the admission and b, and reads all results.
func (t *implicitTx) send(ctx context.Context, admission string, args []any, b *pgx.Batch) {
	fenced := &pgx.Batch{}
	fenced.Queue(admission, args...)
	for _, q := range b.QueuedQueries {
		fenced.Queue(q.SQL, q.Arguments...) // no q.Fn: Close would call it after a rejection
	}
	results := t.conn.SendBatch(ctx, fenced)
	t.err = results.QueryRow().Scan(&t.evidence.TxID)
	for _, q := range b.QueuedQueries {
		if t.err != nil {
			break
		}
		if q.Fn != nil && t.callbackErr == nil {
			t.callbackErr = q.Fn(results) // pgx repeats a scan error for all later results
		} else {
			t.tag, t.err = results.Exec()
		}
	}
	if err := results.Close(); t.err == nil {
		t.err = err
	}
}

// classifyFailure returns an error that says whether t rolled back, committed or is in doubt.
func (t *implicitTx) classifyFailure(ctx context.Context, op guardsql.Op) error {
	const committed = "committed, but a result callback failed: %w"
	var pgErr *pgconn.PgError
	switch {
	case t.neverRan():
		return op.Wrap(ctx, t.err)
	case !isReady(t.conn.PgConn()) || guardsql.InDoubt(t.err):
		return op.CommitResult(ctxutil.WithCause(ctx, cmp.Or(t.err, t.callbackErr)), t.evidence)
	case t.err == nil:
		return op.Errorf(committed, t.callbackErr)
	case errors.As(t.err, &pgErr), // the server rolled back
		t.evidence.TxID == 0: // pgx could not encode an argument
		return op.Wrap(ctx, t.err)
	}

	// After a scan error pgx discards the remaining results, including any server error.
	outcome, err := pkg.PostgresOutcome(t.evidence, func(query string, args []any) guardsql.Row {
		return t.conn.QueryRow(context.WithoutCancel(ctx), query, args...)
	})
	switch outcome {
	case Committed:
		return op.Errorf(committed, errors.Join(t.callbackErr, t.err))
	case RolledBack:
		return op.Wrap(ctx, t.err)
	}
	return op.CommitResult(errors.Join(t.err, err), t.evidence)
}

// neverRan reports whether the batch certainly had no effect, even if the connection is now lost.
// [pgconn.SafeToRetry] cannot tell: it is also true for some failures while reading the response.
func (t *implicitTx) neverRan() bool {
	var prepareErr pgx.ErrPreprocessingBatch
	if errors.As(t.err, &prepareErr) {
		return true
	}
	var pgErr *pgconn.PgError
	fromPostgres := errors.As(t.err, &pgErr) && pgErr.Routine != "" // poolers leave Routine empty
	const wrongArgumentCount = "08P01"
	return fromPostgres && (t.evidence.TxID == 0 || pgErr.Code == wrongArgumentCount)
}
