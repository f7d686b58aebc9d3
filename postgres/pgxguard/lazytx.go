package pgxguard

import (
	"context"
	"regexp"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/guardsql"
)

// lazyTx is a pgx.Tx that sends BEGIN, the admissions and its first statement in one batch. If an
// admission fails, the server skips the statement, and every later call returns the same error.
type lazyTx struct {
	pgx.Tx // nil until the transaction begins

	ctx        context.Context // the context given to Guard.Tx
	op         guardsql.Op
	conn       *pgxpool.Conn
	fences     []piton.Fence
	receipt    *guardsql.Receipt
	noPipeline bool // never batch the first statement

	mu   sync.Mutex // makes other goroutines of the callback wait for the admission
	txID int64      // set once admitted
	err  error      // why the transaction could not begin, or pgx.ErrTxClosed after it ended
}

// copyOrEmpty matches COPY and empty statements, after any leading comments.
var copyOrEmpty = regexp.MustCompile(`(?i)^(\s+|--.*(\n|$)|/\*([^*]|\*+[^*/])*\*+/)*(copy\b|$)`)

// beginWith begins the transaction together with statement, whose result the caller must read.
// If it returns nil, the statement has not run and must be sent separately.
func (t *lazyTx) beginWith(ctx context.Context, statement string, args []any) pgx.BatchResults {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hasStarted() || ctx.Err() != nil || t.noPipeline || !isBatchable(statement, args) {
		return nil
	}
	return t.begin(ctx, func(b *pgx.Batch) { b.Queue(statement, args...) })
}

func (t *lazyTx) hasStarted() bool { return t.Tx != nil || t.err != nil }

// isBatchable reports whether statement behaves the same in a batch as on its own.
func isBatchable(statement string, args []any) bool {
	maybeSeveral := strings.Contains(statement, ";")
	return !maybeSeveral && !copyOrEmpty.MatchString(statement) && arePlainArgs(args)
}

// arePlainArgs reports whether args holds only positional or named values, and no pgx options.
func arePlainArgs(args []any) bool {
	for _, arg := range args {
		switch arg.(type) {
		case pgx.NamedArgs, pgx.StrictNamedArgs:
		case pgx.QueryRewriter, // could use the connection before the admission
			pgx.QueryExecMode, pgx.QueryResultFormats, pgx.QueryResultFormatsByOID:
			return false
		}
	}
	return true
}

// ensureBegun begins the transaction if necessary, and returns an error if it is unusable.
func (t *lazyTx) ensureBegun(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hasStarted() {
		return t.err
	}
	if ctx.Err() != nil && t.ctx.Err() == nil {
		return ctxutil.WithCause(ctx, ctx.Err()) // only this statement was canceled
	}
	if err := t.begin(ctx, nil).Close(); t.err == nil {
		t.err = err
	}
	return t.err
}

// begin sends BEGIN, the admissions and whatever queueFirst adds, and reads the results up to the
// last admission. It returns nil if the added statement kept the batch from starting, for example
// with a syntax error. Sending that statement separately then reports the error as pgx would.
func (t *lazyTx) begin(ctx context.Context, queueFirst func(*pgx.Batch)) pgx.BatchResults {
	b := &pgx.Batch{}
	b.BeginTx(pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	results := t.send(ctx, b, queueFirst)
	_, err := results.Exec()
	pgConn := t.conn.Conn().PgConn()
	nothingBegan := err != nil && !pgConn.IsClosed() && pgConn.TxStatus() == txIdle
	if nothingBegan && queueFirst != nil {
		_ = results.Close()
		return nil
	}
	t.Tx = results.Tx()
	err = t.op.Wrap(ctx, err)
	for _, f := range t.fences {
		if err == nil {
			t.txID, err = pkg.Op("admit", f).ScanAdmission(ctx, results.QueryRow())
		}
	}
	if err != nil {
		t.err = err
		_ = results.Close()
		return failedResults(err)
	}
	return results
}

// send adds one admission (fence check) per fence to b, then the first statement if any, and sends
// b. The first admission also sets the timeouts and writes the receipt for [Guard.Outcome].
func (t *lazyTx) send(ctx context.Context, b *pgx.Batch, queueFirst func(*pgx.Batch)) pgx.BatchResults {
	timeouts, err := guardsql.TimeoutsFor(t.ctx)
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	session, err := sessionTimeouts(ctx, t.conn.Conn())
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	statement, args := t.receipt.Attach(session.FirstAdmission(t.fences[0], timeouts))
	b.Queue(statement, args...)
	for _, f := range t.fences[1:] {
		statement, args := guardsql.Admission(f, guardsql.Timeouts{}) // already set above
		b.Queue(statement, args...)
	}
	if queueFirst != nil {
		queueFirst(b)
	}
	return t.conn.SendBatch(ctx, b)
}

// end rolls back unless the transaction has committed, and makes later calls fail. A goroutine
// that outlives the callback must not use a connection that is back in the pool.
func (t *lazyTx) end(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = pgx.ErrTxClosed
	}
	if t.Tx != nil {
		_ = t.Tx.Rollback(ctx) // pgx closes the connection if this fails
	}
}

func failedResults(err error) pgx.BatchResults { return pgx.FailedBatchResults(&pgx.Batch{}, err) }

// Exec implements [pgx.Tx].
func (t *lazyTx) Exec(ctx context.Context, statement string, args ...any) (pgconn.CommandTag, error) {
	if results := t.beginWith(ctx, statement, args); results != nil {
		tag, err := results.Exec()
		if closeErr := results.Close(); err == nil {
			err = closeErr
		}
		return tag, err
	}
	if err := t.ensureBegun(ctx); err != nil {
		return pgconn.CommandTag{}, err
	}
	return t.Tx.Exec(ctx, statement, args...)
}

// Query implements [pgx.Tx].
func (t *lazyTx) Query(ctx context.Context, statement string, args ...any) (pgx.Rows, error) {
	if results := t.beginWith(ctx, statement, args); results != nil {
		rows, err := results.Query()
		first := &firstRows{Rows: rows, results: results}
		if err != nil { // callers do not close rows after an error
			first.Close()
		}
		return first, err
	}
	if err := t.ensureBegun(ctx); err != nil {
		return failedResults(err).Query()
	}
	return t.Tx.Query(ctx, statement, args...)
}

// QueryRow implements [pgx.Tx].
func (t *lazyTx) QueryRow(ctx context.Context, statement string, args ...any) pgx.Row {
	if results := t.beginWith(ctx, statement, args); results != nil {
		return firstRow{results.QueryRow(), results}
	}
	if err := t.ensureBegun(ctx); err != nil {
		return failedResults(err).QueryRow()
	}
	return t.Tx.QueryRow(ctx, statement, args...)
}

// Begin implements [pgx.Tx].
func (t *lazyTx) Begin(ctx context.Context) (pgx.Tx, error) {
	if err := t.ensureBegun(ctx); err != nil {
		return nil, err
	}
	return t.Tx.Begin(ctx)
}

// Commit implements [pgx.Tx].
func (t *lazyTx) Commit(ctx context.Context) error {
	if err := t.ensureBegun(ctx); err != nil {
		return err
	}
	return t.Tx.Commit(ctx)
}

// Rollback implements [pgx.Tx].
func (t *lazyTx) Rollback(ctx context.Context) error {
	if err := t.ensureBegun(ctx); err != nil {
		return err
	}
	return t.Tx.Rollback(ctx)
}

// CopyFrom implements [pgx.Tx].
func (t *lazyTx) CopyFrom(
	ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource,
) (int64, error) {
	if err := t.ensureBegun(ctx); err != nil {
		return 0, err
	}
	return t.Tx.CopyFrom(ctx, table, columns, source)
}

// SendBatch implements [pgx.Tx].
func (t *lazyTx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	if err := t.ensureBegun(ctx); err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	return t.Tx.SendBatch(ctx, b)
}

// Prepare implements [pgx.Tx].
func (t *lazyTx) Prepare(ctx context.Context, name, statement string) (*pgconn.StatementDescription, error) {
	if err := t.ensureBegun(ctx); err != nil {
		return nil, err
	}
	return t.Tx.Prepare(ctx, name, statement)
}

// LargeObjects implements [pgx.Tx].
func (t *lazyTx) LargeObjects() pgx.LargeObjects {
	_ = t.ensureBegun(t.ctx) // on failure t.Tx is closed, so the returned value fails on use
	return t.Tx.LargeObjects()
}

// Conn implements [pgx.Tx]. If the transaction was not admitted, Conn closes the connection so
// that it cannot be used to bypass the guard.
func (t *lazyTx) Conn() *pgx.Conn {
	conn := t.conn.Conn()
	if t.ensureBegun(t.ctx) != nil {
		_ = conn.Close(t.ctx)
	}
	return conn
}

// firstRow is the result of a first statement. Scanning it also closes the batch.
type firstRow struct {
	pgx.Row
	results pgx.BatchResults
}

func (r firstRow) Scan(dest ...any) error {
	err := r.Row.Scan(dest...)
	if closeErr := r.results.Close(); err == nil {
		err = closeErr
	}
	return err
}

// firstRows is the result of a first statement. It closes the batch whenever pgx closes the rows.
type firstRows struct {
	pgx.Rows
	results  pgx.BatchResults
	closeErr error
}

func (r *firstRows) Close() {
	r.Rows.Close()
	r.closeErr = r.results.Close()
}

func (r *firstRows) Err() error {
	if err := r.Rows.Err(); err != nil {
		return err
	}
	return r.closeErr
}

func (r *firstRows) Next() bool {
	ok := r.Rows.Next()
	if !ok {
		r.Close()
	}
	return ok
}

func (r *firstRows) Scan(dest ...any) error {
	err := r.Rows.Scan(dest...)
	if err != nil {
		r.Close()
	}
	return err
}

func (r *firstRows) Values() ([]any, error) {
	values, err := r.Rows.Values()
	if err != nil {
		r.Close()
	}
	return values, err
}
