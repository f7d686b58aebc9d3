package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

type queryer interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// Exec carries out one statement under f in a transaction of its own, in one round
// trip: the check and the statement are sent together, and when f is not the mark
// nothing of it takes effect. Everything that [Guard.Batch] says holds.
func (g *Guard) Exec(ctx context.Context, f piton.Fence, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	word := verb(sql)
	if word == "" || !values(args) {
		err = g.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
			tag, err = tx.Exec(ctx, sql, args...)
			return err
		})
		return tag, err
	}
	b := &pgx.Batch{}
	b.Queue(sql, args...)
	silent := (word == "update" || word == "insert" || word == "delete") && !strings.Contains(strings.ToLower(sql), "returning")
	return g.whole(ctx, f, b, !silent)
}

// verb is the word that sql begins with if it can be sent whole, and "" otherwise: a procedure
// and DO may end the transaction in between and go on without having been admitted, and a batch
// takes no copy, for example.
func verb(sql string) string {
	sql = strings.Trim(sql, "; \t\r\n")
	for strings.HasPrefix(sql, "--") {
		_, sql, _ = strings.Cut(sql, "\n")
		sql = strings.TrimSpace(sql)
	}
	end := strings.IndexAny(sql, " \t\r\n")
	if end < 0 || strings.Contains(sql, ";") { // a name of something prepared, or perhaps several statements
		return ""
	}
	switch word := strings.ToLower(sql[:end]); word {
	case "select", "values", "with", "insert", "update", "delete", "merge":
		return word
	}
	return ""
}

// Batch carries out all statements of b under f in one transaction and in one round
// trip. It is committed when none of them fails; when f is not the mark, or one of
// them fails, nothing takes effect. Refusals are those of [Guard.Admit]. b is sent
// once and ends no transaction and begins none. The isolation level is the
// database's default.
//
// That is for SELECT, VALUES, INSERT, UPDATE, DELETE and MERGE, also behind WITH, with values or
// [pgx.NamedArgs]. Where there is anything else, such as CALL and DO, which could commit half of
// it, all goes through [Guard.Tx], in one round trip more, or two for a batch.
//
// The functions that b has for its answers are called before the outcome is known,
// and what they return cannot undo anything, since COMMIT has been sent by then: an
// error of theirs is returned with the word "committed" when the transaction is.
//
// When ctx, or its lease, ends before there is an answer, the server is asked to
// cancel what it does, and its answer says whether it came to that: an error whose
// cause errors.Is finds when nothing was committed, nil when everything was.
//
// A lost answer is a *[CommitError], which is [piton.ErrUnknown]. [Guard.Outcome]
// can tell what became of it if only the end of the answer was lost. If that is not
// enough, put a statement into b that records what is done, under a key of yours.
func (g *Guard) Batch(ctx context.Context, f piton.Fence, b *pgx.Batch) error {
	if b == nil {
		return errors.New("pgxguard: batch: the batch is nil")
	}
	for _, q := range b.QueuedQueries {
		if verb(q.SQL) == "" || !values(q.Arguments) {
			return g.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error { return tx.SendBatch(ctx, b).Close() })
		}
	}
	_, err := g.whole(ctx, f, b, true)
	return err
}

// whole carries out b, which answers rows or does not. The tag is that of its last statement.
func (g *Guard) whole(ctx context.Context, f piton.Fence, b *pgx.Batch, rows bool) (tag pgconn.CommandTag, err error) {
	if err := guardsql.Validate(by, f); err != nil {
		return tag, err
	}
	action := func() string { return fmt.Sprintf("statements under %q with token %d", f.Lock, f.Token) }
	conn, err := g.pool.Acquire(ctx)
	if err != nil {
		return tag, guardsql.Explain(by, action(), guardsql.WithCause(ctx, err))
	}
	defer g.giveBack(ctx, conn)
	bounds, err := guardsql.BoundsOf(ctx) // of what the pool has left
	if err != nil {
		return tag, guardsql.Explain(by, action(), err)
	}
	bounds.Idle = 0 // the server does not wait for the next statement
	if !rows {
		bounds.Unread = 0 // there is always room for a few bytes
	}
	limits, err := limitsOf(ctx, conn.Conn())
	if err != nil {
		return tag, guardsql.Explain(by, action(), guardsql.WithCause(ctx, err))
	}
	defer g.attend(ctx, conn)()
	own := context.WithoutCancel(ctx)
	receipt := g.receipts.Get()
	defer func() { g.recycle(receipt, conn, err) }()
	admission, args := receipt.Attach(limits.First(f, bounds))
	w := send(own, conn.Conn(), admission, args, b)
	w.receipt = receipt
	if w.err == nil && w.callback == nil {
		return w.tag, nil
	}
	return tag, w.verdict(ctx, own, f, action())
}

// attend has the end of ctx ask the server to cancel what it does for conn, and leaves it a
// while for the answer. What is sent meanwhile has a context that does not end: pgx would
// break the connection at once, and to watch over it a second time costs as much again.
func (g *Guard) attend(ctx context.Context, conn *pgxpool.Conn) (answered func()) {
	over := make(chan struct{})
	server := conn.Conn().PgConn()
	stop := context.AfterFunc(ctx, func() {
		_ = server.Conn().SetDeadline(time.Now().Add(g.limit()))
		limited, forget := g.limited(ctx)
		defer forget()
		again := time.NewTicker(g.limit() / 50) // one that comes while a statement is prepared cancels nothing
		defer again.Stop()
		for {
			// Not cut short by the answer: PgBouncer 1.18 ends when such a client is gone.
			_ = server.CancelRequest(limited)
			select {
			case <-over:
				return
			case <-again.C:
			}
		}
	})
	return func() {
		if stop() {
			return
		}
		over <- struct{}{}
		// The request may reach the server late and hit somebody else's statement.
		limited, forget := g.limited(ctx)
		defer forget()
		_ = conn.Conn().Close(limited)
	}
}

// whole is a transaction that was sent whole, as far as it was answered.
type whole struct {
	conn     *pgx.Conn
	receipt  *guardsql.Receipt
	id       int64             // the server's, 0 unless admitted
	tag      pgconn.CommandTag // of the last statement without a function of its own
	err      error             // of the connection or the server
	callback error             // of a function of the batch
}

// send sends the admission and b and reads all answers. Without BEGIN and COMMIT the
// server makes them one transaction, which ends where the client waits for the
// answer, and which nothing can be left open of.
func send(ctx context.Context, conn *pgx.Conn, admission string, args []any, b *pgx.Batch) whole {
	fenced := &pgx.Batch{}
	fenced.Queue(admission, args...)
	for _, q := range b.QueuedQueries {
		fenced.Queue(q.SQL, q.Arguments...) // without its function, which Close would call after a refusal, too
	}
	w := whole{conn: conn}
	answers := conn.SendBatch(ctx, fenced)
	w.err = answers.QueryRow().Scan(&w.id)
	for _, q := range b.QueuedQueries {
		if w.err != nil {
			break
		}
		if q.Fn != nil && w.callback == nil {
			w.callback = q.Fn(answers) // an answer that it cannot read is an error of all that follow
		} else {
			w.tag, w.err = answers.Exec()
		}
	}
	if err := answers.Close(); w.err == nil {
		w.err = err
	}
	return w
}

// verdict says what became of w. ctx is the caller's, own lasts until the answer.
func (w whole) verdict(ctx, own context.Context, f piton.Fence, action string) error {
	server := w.conn.PgConn()
	inStep := !server.IsClosed() && !server.IsBusy()
	failed := func() error { return guardsql.Explain(by, action, guardsql.WithCause(ctx, w.err)) }
	mark, refused := guardsql.Refusal(f.Lock, w.err)
	var answer *pgconn.PgError
	switch {
	case refused:
		return guardsql.Judge(by, action, f, mark)
	case w.neverBegun():
		return failed()
	case !inStep || guardsql.InDoubt(w.err):
		return &CommitError{Fence: f, Err: guardsql.WithCause(ctx, w.err), transaction: w.id, receipt: w.receipt}
	case w.err == nil:
		return committedBut(action, w.callback)
	case errors.As(w.err, &answer), // the server's, so all is rolled back
		w.id == 0: // an argument that cannot be sent
		return failed()
	}
	// A function could not read its answer, and pgx has skipped those that follow.
	switch outcome, err := status(own, w.conn, w.receipt, w.id); {
	case err != nil || outcome == Undecided:
		return &CommitError{Fence: f, Err: errors.Join(w.err, err), transaction: w.id, receipt: w.receipt}
	case outcome == Committed:
		return committedBut(action, errors.Join(w.callback, w.err))
	}
	return failed()
}

// neverBegun tells whether it is certain that the server carried nothing out: the
// statements could not be prepared, PostgreSQL ended the session before the check, or
// got too many or too few arguments (08P01).
// A pooler that ends one does not say where in its code. [pgconn.SafeToRetry] is no
// help: pgx says so of a connection that was lost while it read the answer, too.
func (w whole) neverBegun() bool {
	var unprepared pgx.ErrPreprocessingBatch
	var answer *pgconn.PgError
	return errors.As(w.err, &unprepared) ||
		errors.As(w.err, &answer) && answer.Routine != "" && (w.id == 0 || answer.Code == "08P01")
}

func committedBut(action string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("pgxguard: %s: committed, but a function of the batch failed: %w", action, err)
}
