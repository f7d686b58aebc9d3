package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// MaxHolderBytes is the longest holder ID that piton_marks can store.
const MaxHolderBytes = guardsql.MaxHolderBytes

const pkg = guardsql.Package("pgxguard")

// Guard fences transactions on one database. It implements [piton.Guard] and is safe for
// concurrent use.
type Guard struct {
	// CommitTimeout limits the wait for a response to COMMIT or ROLLBACK, which may take up to 25%
	// longer. It also limits how long Seal, Exec and Batch wait after their context ends.
	// The default is 10 s. Set it before first use.
	CommitTimeout time.Duration

	pool       *pgxpool.Pool
	noPipeline bool // the pool's tracer would miss a statement that Tx sent in a batch
	receipts   guardsql.Receipts
	timer      sharedTimer
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard for pool. It does not contact the database, and the guard never closes pool.
func New(pool *pgxpool.Pool) (*Guard, error) {
	if pool == nil {
		return nil, errors.New("pgxguard: the pool is nil; want an open *pgxpool.Pool")
	}
	tracer := pool.Config().ConnConfig.Tracer
	_, tracesBatches := tracer.(pgx.BatchTracer)
	if multi, ok := tracer.(*multitracer.Tracer); ok {
		tracesBatches = len(multi.BatchTracers) == len(multi.QueryTracers)
	}
	return &Guard{pool: pool, noPipeline: tracer != nil && !tracesBatches}, nil
}

// DDL returns the statements that create piton_marks and piton_commits, for use with your own
// migration tool. The application needs SELECT, INSERT and UPDATE on both tables.
func (g *Guard) DDL() string { return guardsql.DDL(guardsql.Postgres) }

// Migrate creates the guard's tables if they are missing. It is safe to call at every start and
// from several processes at once. See [sqlguard.Guard.Migrate] for privileges and errors.
func (g *Guard) Migrate(ctx context.Context) error {
	return pkg.MigratePostgres(func(statement string) error {
		_, err := g.pool.Exec(ctx, statement)
		return err
	})
}

// Mark returns the high-water mark of lock. If lock was never sealed, ok is false.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Fence{}, false, err
	}
	mark, err = scanMark(g.pool.QueryRow(ctx, guardsql.Postgres["mark"], lock), lock)
	if err != nil {
		return piton.Fence{}, false, pkg.Explain(fmt.Sprintf("mark of %q", lock), err)
	}
	return mark, mark.Token > 0, nil
}

// scanMark returns the high-water mark in row, with token 0 if there is none.
func scanMark(row pgx.Row, lock string) (piton.Fence, error) {
	mark := piton.Fence{Lock: lock}
	if err := row.Scan(&mark.Token, &mark.Holder); err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return piton.Fence{}, err
	}
	return mark, nil
}

// Seal raises the high-water mark of f.Lock to f in a transaction of its own. A Locker calls it
// on acquisition. It waits for earlier holders' open transactions until ctx or its lease ends.
//
// It returns a *[piton.StaleError] if the database has a newer token, or the same token from
// another holder. After any other error the seal may have been recorded, and a retry is safe.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := pkg.Validate(f); err != nil {
		return err
	}
	op := pkg.Op("seal", f)
	mark, err := g.raiseMark(ctx, f)
	if err != nil {
		return op.Wrap(ctx, err)
	}
	return op.CheckSealed(mark)
}

// raiseMark sets the high-water mark to f if f is newer, and returns the resulting mark.
func (g *Guard) raiseMark(ctx context.Context, f piton.Fence) (mark piton.Fence, err error) {
	conn, err := g.pool.Acquire(ctx)
	if err != nil {
		return mark, err
	}
	defer g.release(ctx, conn)
	timeouts, err := guardsql.TimeoutsFor(ctx) // after Acquire, which may have taken a while
	if err != nil {
		return mark, err
	}
	b := &pgx.Batch{}
	b.Queue("begin isolation level read committed")
	b.Queue(guardsql.Postgres["seal"], f.Lock, int64(f.Token), f.Holder,
		guardsql.Millis(timeouts.LockWait), guardsql.Millis(timeouts.Idle), guardsql.AdvisoryKey(f.Lock))
	// A separate statement gets a new snapshot, which includes seals committed during the wait.
	b.Queue(guardsql.Postgres["mark"], f.Lock).QueryRow(func(row pgx.Row) error {
		mark, err = scanMark(row, f.Lock)
		return err
	})
	b.Queue("commit")
	defer g.forwardCancel(ctx, conn)()
	err = conn.SendBatch(context.WithoutCancel(ctx), b).Close()
	return mark, err
}

// Admit checks f in a transaction that you manage, and blocks newer seals until that transaction
// ends. It must be the first statement of tx, which need not come from the guard's pool.
//
// It returns a *[piton.StaleError] if another holder has sealed the database. It returns an error
// wrapping [piton.ErrNotSealed] if f was never sealed or the database has lost the seal. Under
// REPEATABLE READ, a snapshot that predates the seal causes a serialization failure. After any
// error, including cancellation, tx is aborted and you must roll it back.
//
// Admit sets server-side timeouts only if ctx belongs to a lease. [Guard.Outcome] cannot resolve
// an interrupted COMMIT of tx, so prefer [Guard.Tx] where you can.
func (g *Guard) Admit(ctx context.Context, tx pgx.Tx, f piton.Fence) error {
	return g.AdmitAll(ctx, tx, []piton.Fence{f})
}

// AdmitAll is like [Guard.Admit] for several locks. It checks the fences in order of lock name.
func (g *Guard) AdmitAll(ctx context.Context, tx pgx.Tx, fences []piton.Fence) error {
	if tx == nil {
		return errors.New("pgxguard: admit: the transaction is nil")
	}
	err := admitAll(ctx, tx, fences)
	if err != nil {
		g.abort(ctx, tx)
	}
	return err
}

func admitAll(ctx context.Context, tx pgx.Tx, fences []piton.Fence) error {
	fences, err := pkg.SortFences(fences)
	if err != nil {
		return err
	}
	for _, f := range fences {
		statement, args := guardsql.Admission(f, guardsql.LeaseTimeouts(ctx))
		row := tx.QueryRow(ctx, statement, args...)
		if _, err := pkg.Op("admit", f).ScanAdmission(ctx, row); err != nil {
			return err
		}
	}
	return nil
}

// abort runs a failing statement, so that a caller who ignores Admit's error cannot write. The
// server does not know about client-side errors such as an invalid fence.
func (g *Guard) abort(ctx context.Context, tx pgx.Tx) {
	ctx, cancel := g.cleanupContext(ctx)
	defer cancel()
	_, err := tx.Exec(ctx, "SELECT 'piton: not admitted'::bigint")
	var pgErr *pgconn.PgError
	if errors.As(err, &pgErr) || errors.Is(err, pgx.ErrTxClosed) {
		return
	}
	if conn := tx.Conn(); conn != nil { // probably busy with unread rows
		_ = conn.Close(ctx)
	}
}
