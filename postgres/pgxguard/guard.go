package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// MaxHolderBytes is the longest holder id that piton_marks keeps.
const MaxHolderBytes = guardsql.MaxHolderBytes

const by = "pgxguard" // in front of errors

// Guard keeps the marks of one database. It is safe for concurrent use and does
// not close the pool. It implements [piton.Guard].
type Guard struct {
	// CommitTimeout is how long an answer to COMMIT or ROLLBACK is waited for, or a quarter
	// longer, and that to a transaction that is sent whole after its context has ended; 0
	// means 10 s. Set it before the first use.
	CommitTimeout time.Duration

	pool     *pgxpool.Pool
	traced   bool // by a tracer that is told of statements, and not of those in batches
	receipts guardsql.Receipts

	mu   sync.Mutex
	end  context.Context // see patient
	ends time.Time
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard over pool. It sends nothing: a database that is away or has
// no piton_marks shows at the first use.
func New(pool *pgxpool.Pool) (*Guard, error) {
	if pool == nil {
		return nil, errors.New("pgxguard: the pool is nil; want an open *pgxpool.Pool")
	}
	tracer := pool.Config().ConnConfig.Tracer
	_, batches := tracer.(pgx.BatchTracer)
	if several, ok := tracer.(*multitracer.Tracer); ok {
		batches = len(several.BatchTracers) == len(several.QueryTracers)
	}
	return &Guard{pool: pool, traced: tracer != nil && !batches}, nil
}

// DDL returns the statements that create piton_marks and piton_commits, for people who run their
// migrations themselves. The application's user needs SELECT, INSERT and UPDATE
// on both.
func (g *Guard) DDL() string {
	return guardsql.Postgres["create"] + ";\n" + guardsql.Postgres["create-commits"] + ";\n"
}

// Migrate creates piton_marks when it is missing. It may run at every start and
// in several processes at once; where the table is there already it needs no
// privilege beyond reading it. It refuses to make a second one beside that of another
// schema, see the comment of package sqlguard on search_path.
func (g *Guard) Migrate(ctx context.Context) error {
	return guardsql.MigratePostgres(by, func(statement string) error {
		_, err := g.pool.Exec(ctx, statement)
		return err
	})
}

// Mark returns the newest fence that the database has recorded for lock; ok is
// false when it has none.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Fence{}, false, err
	}
	mark, err = scanMark(g.pool.QueryRow(ctx, guardsql.Postgres["mark"], lock), lock)
	if err != nil {
		return piton.Fence{}, false, guardsql.Explain(by, fmt.Sprintf("mark of %q", lock), err)
	}
	return mark, mark.Token > 0, nil
}

// scanMark reads a mark; one without a token means that there is none.
func scanMark(row pgx.Row, lock string) (piton.Fence, error) {
	mark := piton.Fence{Lock: lock}
	if err := row.Scan(&mark.Token, &mark.Holder); err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return piton.Fence{}, err
	}
	return mark, nil
}

// Seal raises the mark of f.Lock to f in a short transaction of its own, in one
// round trip. It is nil when the mark is f when it returns, also when it was f
// before, and a *[piton.StaleError] with the mark when that is newer or another
// holder's. Anything else is unknown; sealing again with the same fence is safe.
//
// Seal waits for open transactions of earlier holders, no longer than ctx and
// its lease allow, and never for those of f itself.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := guardsql.Validate(by, f); err != nil {
		return err
	}
	action := fmt.Sprintf("seal of %q with token %d", f.Lock, f.Token)
	mark, err := g.raise(ctx, f)
	switch {
	case err != nil:
		return guardsql.Explain(by, action, guardsql.WithCause(ctx, err))
	case mark == f:
		return nil
	case mark.Token < f.Token:
		return fmt.Errorf("pgxguard: %s: the database shows %d instead; is this a replica?", action, mark.Token)
	}
	return &piton.StaleError{Fence: f, Mark: mark}
}

// raise moves the mark up to f if it may, and returns the mark as it is then.
func (g *Guard) raise(ctx context.Context, f piton.Fence) (mark piton.Fence, err error) {
	conn, err := g.pool.Acquire(ctx)
	if err != nil {
		return mark, err
	}
	defer g.giveBack(ctx, conn)
	bounds, err := guardsql.BoundsOf(ctx) // of what the pool has left
	if err != nil {
		return mark, err
	}
	b := &pgx.Batch{} // COMMIT included, so its answer is waited for beyond the end of ctx
	b.Queue("begin isolation level read committed")
	b.Queue(guardsql.Postgres["seal"], f.Lock, int64(f.Token), f.Holder, guardsql.Millis(bounds.Wait), guardsql.Millis(bounds.Idle), guardsql.Key(f.Lock))
	// What the mark is shows in a statement of its own, which sees what was committed
	// while the one before waited.
	b.Queue(guardsql.Postgres["mark"], f.Lock).QueryRow(func(row pgx.Row) error {
		mark, err = scanMark(row, f.Lock)
		return err
	})
	b.Queue("commit")
	defer g.attend(ctx, conn)()
	err = conn.SendBatch(context.WithoutCancel(ctx), b).Close()
	return mark, err
}

// Admit checks f inside of the caller's own transaction and locks the mark until
// that transaction ends, so that a newer seal waits for it. It has to be the
// first statement of tx, which may be one of a pool or of a single connection, and
// it never moves the mark.
//
// A mark that is newer, or has the same token of another holder, is a
// *[piton.StaleError]. A mark that is older or missing is an error that wraps
// [piton.ErrNotSealed]: the program writes under a fence that it did not seal, or the
// database has lost its newest commits.
// After any error the transaction must be rolled back; the server carries out nothing else
// in it, also when the error came before anything was sent.
//
// Isolation: under REPEATABLE READ a transaction reads the state of its first
// read. PostgreSQL refuses by itself (SQLSTATE 40001) when that was before the
// seal. READ COMMITTED, which [Guard.Tx] uses, has no such trap.
//
// COMMIT is the caller's: its lost answer means unknown, and cancelling its
// context makes the answer get lost. When ctx belongs to a lease, PostgreSQL is
// told to end the transaction by itself as described in the package comment.
func (g *Guard) Admit(ctx context.Context, tx pgx.Tx, f piton.Fence) error {
	return g.AdmitAll(ctx, tx, []piton.Fence{f})
}

// AdmitAll is [Guard.Admit] for writes that need several locks, in the order of
// their names.
func (g *Guard) AdmitAll(ctx context.Context, tx pgx.Tx, fences []piton.Fence) error {
	if tx == nil {
		return errors.New("pgxguard: admit: the transaction is nil")
	}
	err := admitAll(ctx, tx, fences)
	if err != nil {
		g.fail(ctx, tx)
	}
	return err
}

func admitAll(ctx context.Context, tx pgx.Tx, fences []piton.Fence) error {
	fences, err := guardsql.InOrder(by, fences)
	if err != nil {
		return err
	}
	for _, f := range fences {
		statement, args := guardsql.Admission(f, guardsql.LeaseBounds(ctx))
		if _, err := admission(ctx, tx.QueryRow(ctx, statement, args...), f); err != nil {
			return err
		}
	}
	return nil
}

// fail has the server refuse whatever a program goes on with in tx, as it does after an error
// of its own: it has not heard of a context that was over, or of a fence that is none.
func (g *Guard) fail(ctx context.Context, tx pgx.Tx) {
	ctx, cancel := g.limited(ctx)
	defer cancel()
	_, err := tx.Exec(ctx, "SELECT 'piton: not admitted'::bigint")
	var answer *pgconn.PgError
	if errors.As(err, &answer) || errors.Is(err, pgx.ErrTxClosed) {
		return
	}
	if conn := tx.Conn(); conn != nil { // busy with an answer that nobody has read
		_ = conn.Close(ctx)
	}
}

// admission reads what the server answered to one: the server's id of the transaction, or why
// f is refused.
func admission(ctx context.Context, row pgx.Row, f piton.Fence) (id int64, err error) {
	if err = row.Scan(&id); err == nil {
		return id, nil
	}
	action := fmt.Sprintf("admit to %q with token %d", f.Lock, f.Token)
	if mark, refused := guardsql.Refusal(f.Lock, err); refused {
		return 0, guardsql.Judge(by, action, f, mark)
	}
	return 0, guardsql.Explain(by, action, guardsql.WithCause(ctx, err))
}

func (g *Guard) limit() time.Duration {
	if g.CommitTimeout > 0 {
		return g.CommitTimeout
	}
	return 10 * time.Second
}

// limited is a context for what must be waited for though ctx may be over.
func (g *Guard) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), g.limit())
}

// giveBack rolls back what is left of a transaction and returns the connection to
// the pool, which closes it unless it is idle and in step.
func (g *Guard) giveBack(ctx context.Context, conn *pgxpool.Conn) {
	if c := conn.Conn(); !c.IsClosed() && c.PgConn().TxStatus() != 'I' {
		ctx, cancel := g.limited(ctx)
		defer cancel()
		_, _ = c.Exec(ctx, "rollback") // the server rolls back what it does not hear of
	}
	conn.Release()
}
