package pgxguard

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// lazyTx begins with its first statement: BEGIN, the admissions and that statement are one
// round trip. The server carries out nothing behind an admission that it refuses, and
// whatever is done with the transaction afterwards has that refusal for an answer.
type lazyTx struct {
	pgx.Tx // nil before

	ctx     context.Context // of the whole transaction
	conn    *pgxpool.Conn
	fences  []piton.Fence
	receipt *guardsql.Receipt
	traced  bool // statement by statement

	mu     sync.Mutex // for a function with several goroutines, which pgx answers "conn busy"
	id     int64      // the server's, once admitted
	failed error      // why it did not begin
}

// alone matches what a batch does not take: a copy, and text without a statement, which may
// have no answer there.
var alone = regexp.MustCompile(`(?i)^(\s+|--.*(\n|$)|/\*([^*]|\*+[^*/])*\*+/)*(copy\b|$)`)

// first begins the transaction with a statement, whose answer is left to be read. It is nil when
// that cannot be: the transaction has begun already, or the statement has to be sent alone.
func (t *lazyTx) first(ctx context.Context, statement string, args []any) pgx.BatchResults {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Tx != nil || t.failed != nil || ctx.Err() != nil || t.traced ||
		strings.Contains(statement, ";") || alone.MatchString(statement) || !values(args) { // ; maybe several
		return nil
	}
	return t.begin(ctx, func(b *pgx.Batch) { b.Queue(statement, args...) })
}

// values tells whether args are values, by name or not, and nothing else.
func values(args []any) bool {
	for _, arg := range args {
		switch arg.(type) {
		case pgx.NamedArgs, pgx.StrictNamedArgs:
		case pgx.QueryRewriter, // which is given the connection before the transaction is admitted
			pgx.QueryExecMode, pgx.QueryResultFormats, pgx.QueryResultFormatsByOID: // which a batch does not take
			return false
		}
	}
	return true
}

// begun begins the transaction if no statement has.
func (t *lazyTx) begun(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() != nil && t.ctx.Err() == nil && t.Tx == nil && t.failed == nil {
		return guardsql.WithCause(ctx, ctx.Err()) // of this statement alone, which is not sent
	}
	if t.Tx == nil && t.failed == nil {
		if err := t.begin(ctx, nil).Close(); t.failed == nil {
			t.failed = err
		}
	}
	return t.failed
}

// begin sends BEGIN, the admissions and what more puts behind them, and reads the answers up
// to there. It returns nil when the server has begun nothing because of more.
func (t *lazyTx) begin(ctx context.Context, more func(*pgx.Batch)) pgx.BatchResults {
	b := &pgx.Batch{}
	b.BeginTx(pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	answers := t.send(ctx, b, more)
	_, err := answers.Exec()
	if server := t.conn.Conn().PgConn(); err != nil && more != nil && !server.IsClosed() && server.TxStatus() == 'I' {
		_ = answers.Close()
		return nil
	}
	t.Tx = answers.Tx()
	if err != nil {
		err = guardsql.Explain(by, t.action(), guardsql.WithCause(ctx, err))
	}
	for _, f := range t.fences {
		if err == nil {
			t.id, err = admission(ctx, answers.QueryRow(), f)
		}
	}
	if err != nil {
		t.failed = err
		_ = answers.Close()
		return refused(err)
	}
	return answers
}

func (t *lazyTx) send(ctx context.Context, b *pgx.Batch, more func(*pgx.Batch)) pgx.BatchResults {
	bounds, err := guardsql.BoundsOf(t.ctx)
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	limits, err := limitsOf(ctx, t.conn.Conn())
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	for i, f := range t.fences {
		statement, args := t.receipt.Attach(limits.First(f, bounds))
		if i > 0 { // the bounds are in force
			statement, args = guardsql.Admission(f, guardsql.Bounds{})
		}
		b.Queue(statement, args...)
	}
	if more != nil {
		more(b)
	}
	return t.conn.SendBatch(ctx, b)
}

// end rolls back what was not committed. Whatever comes
// later, as of a goroutine that the function has left behind, is refused: it would be carried out
// outside of the transaction, or in somebody else's.
func (t *lazyTx) end(ctx context.Context) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed == nil {
		t.failed = pgx.ErrTxClosed
	}
	if t.Tx != nil {
		_ = t.Tx.Rollback(ctx) // or closes the connection
	}
}

func (t *lazyTx) action() string {
	return fmt.Sprintf("transaction under %q with token %d", t.fences[0].Lock, t.fences[0].Token)
}

// refused answers everything with err.
func refused(err error) pgx.BatchResults { return pgx.FailedBatchResults(&pgx.Batch{}, err) }

// Exec implements [pgx.Tx].
func (t *lazyTx) Exec(ctx context.Context, statement string, args ...any) (pgconn.CommandTag, error) {
	if answers := t.first(ctx, statement, args); answers != nil {
		tag, err := answers.Exec()
		if over := answers.Close(); err == nil {
			err = over
		}
		return tag, err
	}
	if err := t.begun(ctx); err != nil {
		return pgconn.CommandTag{}, err
	}
	return t.Tx.Exec(ctx, statement, args...)
}

// Query implements [pgx.Tx].
func (t *lazyTx) Query(ctx context.Context, statement string, args ...any) (pgx.Rows, error) {
	if answers := t.first(ctx, statement, args); answers != nil {
		rows, err := answers.Query()
		first := &firstRows{Rows: rows, answers: answers}
		if err != nil { // after which nobody closes it
			first.Close()
		}
		return first, err
	}
	if err := t.begun(ctx); err != nil {
		return refused(err).Query()
	}
	return t.Tx.Query(ctx, statement, args...)
}

// QueryRow implements [pgx.Tx].
func (t *lazyTx) QueryRow(ctx context.Context, statement string, args ...any) pgx.Row {
	if answers := t.first(ctx, statement, args); answers != nil {
		return firstRow{answers.QueryRow(), answers}
	}
	if err := t.begun(ctx); err != nil {
		return refused(err).QueryRow()
	}
	return t.Tx.QueryRow(ctx, statement, args...)
}

// Begin implements [pgx.Tx].
func (t *lazyTx) Begin(ctx context.Context) (pgx.Tx, error) {
	if err := t.begun(ctx); err != nil {
		return nil, err
	}
	return t.Tx.Begin(ctx)
}

// Commit implements [pgx.Tx].
func (t *lazyTx) Commit(ctx context.Context) error {
	if err := t.begun(ctx); err != nil {
		return err
	}
	return t.Tx.Commit(ctx)
}

// Rollback implements [pgx.Tx].
func (t *lazyTx) Rollback(ctx context.Context) error {
	if err := t.begun(ctx); err != nil {
		return err
	}
	return t.Tx.Rollback(ctx)
}

// CopyFrom implements [pgx.Tx].
func (t *lazyTx) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, source pgx.CopyFromSource) (int64, error) {
	if err := t.begun(ctx); err != nil {
		return 0, err
	}
	return t.Tx.CopyFrom(ctx, table, columns, source)
}

// SendBatch implements [pgx.Tx].
func (t *lazyTx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	if err := t.begun(ctx); err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	return t.Tx.SendBatch(ctx, b)
}

// Prepare implements [pgx.Tx].
func (t *lazyTx) Prepare(ctx context.Context, name, statement string) (*pgconn.StatementDescription, error) {
	if err := t.begun(ctx); err != nil {
		return nil, err
	}
	return t.Tx.Prepare(ctx, name, statement)
}

// LargeObjects implements [pgx.Tx].
func (t *lazyTx) LargeObjects() pgx.LargeObjects {
	_ = t.begun(t.ctx) // a transaction that could not begin is closed, and says so
	return t.Tx.LargeObjects()
}

// Conn implements [pgx.Tx]. What is sent by the connection itself must be in the
// transaction, too, so that one which could not begin is closed.
func (t *lazyTx) Conn() *pgx.Conn {
	conn := t.conn.Conn()
	if t.begun(t.ctx) != nil {
		_ = conn.Close(t.ctx)
	}
	return conn
}

// firstRow and firstRows are answers behind which the end of the batch is still to be read.
type firstRow struct {
	pgx.Row
	answers pgx.BatchResults
}

func (r firstRow) Scan(dest ...any) error {
	err := r.Row.Scan(dest...)
	if over := r.answers.Close(); err == nil {
		err = over
	}
	return err
}

type firstRows struct {
	pgx.Rows
	answers pgx.BatchResults
	over    error
}

func (r *firstRows) Close() {
	r.Rows.Close()
	r.over = r.answers.Close()
}

func (r *firstRows) Err() error {
	if err := r.Rows.Err(); err != nil {
		return err
	}
	return r.over
}

func (r *firstRows) Next() bool {
	more := r.Rows.Next()
	if !more {
		r.Close()
	}
	return more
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
