package sqlguard

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// MaxHolderBytes is the longest holder id that piton_marks keeps.
const MaxHolderBytes = guardsql.MaxHolderBytes

// Guard keeps the marks of one database. It is safe for concurrent use and does
// not close the *sql.DB. It implements [piton.Guard].
type Guard struct {
	// CommitTimeout is how long [Guard.Tx] and [Guard.Seal] wait for the answer to
	// COMMIT or ROLLBACK; 0 means 10 s. Set it before the first use.
	CommitTimeout time.Duration

	db       *sql.DB
	dialect  Dialect
	sql      map[string]string
	flavour  atomic.Value // "mysql" or "mariadb", known after the first connection
	receipts guardsql.Receipts
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard over db. It sends nothing: a database that is away or has
// no piton_marks shows at the first use.
func New(db *sql.DB, d Dialect) (*Guard, error) {
	if db == nil {
		return nil, errors.New("sqlguard: the database is nil; want an open *sql.DB")
	}
	named, ok := statements[d]
	if !ok {
		return nil, fmt.Errorf("sqlguard: unknown dialect %v; want sqlguard.Postgres, sqlguard.MySQL or sqlguard.SQLite", d)
	}
	if err := sqlerr.CheckDriver(db, d.String()); err != nil {
		return nil, fmt.Errorf("sqlguard: %w", err)
	}
	return &Guard{db: db, dialect: d, sql: named}, nil
}

// DDL returns the statements that create the tables, for people who run their
// migrations themselves: piton_marks, and except on SQLite piton_commits. The
// application's user needs SELECT, INSERT and UPDATE on them.
func (g *Guard) DDL() string {
	ddl := g.sql["create"] + ";\n"
	if g.dialect != SQLite {
		ddl += g.sql["create-commits"] + ";\n"
	}
	return ddl
}

// Migrate creates the tables that are missing. It may run at every start and in several
// processes at once; where they are there already it needs no privilege beyond reading
// them. On PostgreSQL it refuses to make a second piton_marks beside that of another
// schema, see the package comment. It also removes, if it may, a thousand rows of
// piton_commits that nobody has written to for a day.
func (g *Guard) Migrate(ctx context.Context) error {
	if g.dialect == Postgres {
		return guardsql.MigratePostgres("sqlguard", func(statement string) error {
			_, err := g.db.ExecContext(ctx, statement)
			return err
		})
	}
	if err := g.create(ctx, "piton_marks", "probe", "create"); err != nil || g.dialect != MySQL {
		return err
	}
	if err := g.create(ctx, "piton_commits", "probe-commits", "create-commits"); err != nil {
		return err
	}
	if err := g.sweep(ctx); err != nil && !sqlerr.Forbidden(err) {
		return g.explain("migrate", err)
	}
	return nil
}

// sweep removes old rows one by one, so that it waits for nobody's transaction.
func (g *Guard) sweep(ctx context.Context) error {
	rows, err := g.db.QueryContext(ctx, g.sql["old-commits"])
	if err != nil {
		return err
	}
	defer rows.Close()
	var old []guardsql.Receipt
	for rows.Next() {
		var p guardsql.Receipt
		if err := rows.Scan(&p.Writer, &p.Place); err != nil {
			return err
		}
		old = append(old, p)
	}
	if err := rows.Err(); err != nil {
		return err
	}
	for _, p := range old {
		if _, err := g.db.ExecContext(ctx, p.Fill(g.sql["sweep-commits"])); err != nil {
			return err
		}
	}
	return nil
}

func (g *Guard) create(ctx context.Context, table, probe, create string) error {
	if g.probe(ctx, probe) == nil {
		return nil
	}
	_, err := g.db.ExecContext(ctx, g.sql[create])
	if err == nil {
		return nil
	}
	if g.probe(ctx, probe) == nil { // another process was faster
		return nil
	}
	if sqlerr.Forbidden(err) {
		return fmt.Errorf("sqlguard: migrate: the database user may not create the table %s; let an administrator run what DDL returns and grant SELECT, INSERT and UPDATE on it: %w", table, err)
	}
	return fmt.Errorf("sqlguard: migrate: creating %s: %w", table, err)
}

func (g *Guard) probe(ctx context.Context, name string) error {
	rows, err := g.db.QueryContext(ctx, g.sql[name])
	if err != nil {
		return err
	}
	defer rows.Close()
	rows.Next()
	return rows.Err()
}

// Mark returns the newest fence that the database has recorded for lock; ok is
// false when it has none.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Fence{}, false, err
	}
	mark, err = g.mark(ctx, g.db, lock)
	if err != nil {
		return piton.Fence{}, false, g.explain(fmt.Sprintf("mark of %q", lock), err)
	}
	return mark, mark.Token > 0, nil
}

// Seal raises the mark of f.Lock to f in a short transaction of its own. It is
// nil when the mark is f when it returns, also when it was f before, and a
// *[piton.StaleError] with the mark when that is newer or another holder's.
// Anything else is unknown; sealing again with the same fence is safe.
//
// Seal waits for open transactions of earlier holders, no longer than ctx and
// its lease allow, and never for those of f itself.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := validate(f); err != nil {
		return err
	}
	for tries := 1; ; tries++ {
		err := g.seal(ctx, f)
		lost := ConflictOf(err)
		if lost != Deadlock && lost != Serialization || tries == mostSeals || ctx.Err() != nil {
			return err
		}
	}
}

// mostSeals is how often a seal is tried that loses against others. InnoDB has those
// that wait for one which is then given up run into each other, and lets one win.
const mostSeals = 20

func (g *Guard) seal(ctx context.Context, f piton.Fence) error {
	action := fmt.Sprintf("seal of %q with token %d", f.Lock, f.Token)
	return g.run(ctx, []piton.Fence{f}, action, func(s *session) error {
		mark, err := g.raise(ctx, s, f)
		switch {
		case err != nil:
			return g.explain(action, guardsql.WithCause(ctx, err))
		case mark == f:
			return nil
		case mark.Token < f.Token:
			return fmt.Errorf("sqlguard: %s: the database shows %d instead; is this a replica?", action, mark.Token)
		}
		return &piton.StaleError{Fence: f, Mark: mark}
	})
}

// raise moves the mark up to f if it may, and returns the mark as it is then.
func (g *Guard) raise(ctx context.Context, s *session, f piton.Fence) (piton.Fence, error) {
	if g.dialect == MySQL {
		// Looking first keeps a repeated or a stale seal from waiting for the
		// transactions that have the mark locked.
		mark, err := g.mark(ctx, s.tx, f.Lock)
		if err != nil || mark.Token >= f.Token {
			return mark, err
		}
		if _, err := s.tx.ExecContext(ctx, inText(f, g.sql["seal"])); err != nil {
			return piton.Fence{}, err
		}
		return g.mark(ctx, s.tx, f.Lock)
	}
	args := []any{f.Lock, int64(f.Token), f.Holder}
	if g.dialect == Postgres {
		args = append(args, guardsql.Millis(s.bounds.Wait), guardsql.Millis(s.bounds.Idle), guardsql.Key(f.Lock))
	}
	mark := piton.Fence{Lock: f.Lock}
	err := s.tx.QueryRowContext(ctx, g.sql["seal"], args...).Scan(&mark.Token, &mark.Holder)
	if errors.Is(err, sql.ErrNoRows) {
		return g.mark(ctx, s.tx, f.Lock)
	}
	return mark, err
}

// Admit checks f inside of the caller's own transaction and locks the mark until
// that transaction ends, so that a newer seal waits for it. It has to be the
// first statement of tx, and it never moves the mark.
//
// A mark that is newer, or has the same token of another holder, is a
// *[piton.StaleError]. A mark that is older or missing is an error that wraps
// [piton.ErrNotSealed]: the program writes under a fence that it did not seal, or the
// database has lost its newest commits.
// After any error Admit has rolled tx back, so that a program that goes on writes nothing;
// Rollback returns [sql.ErrTxDone] then.
//
// Isolation: under REPEATABLE READ a transaction reads the state of its first
// read. PostgreSQL refuses by itself (SQLSTATE 40001) when that was before the
// seal; on MySQL and MariaDB Admit notices it and returns an error that wraps
// [piton.ErrNotSealed]. READ COMMITTED, which [Guard.Tx] uses, has no such trap.
//
// COMMIT is the caller's: its lost answer means unknown, and cancelling its
// context makes the answer get lost. When ctx belongs to a lease, PostgreSQL is
// told to end the transaction by itself as described in the package comment; on
// MySQL and MariaDB only [Guard.Tx] can do that, since it must be undone later; nor is what
// follows TRUNCATE, or another statement that commits by itself, refused there. On
// SQLite tables with a fence in the schema (see package sqlfence) take the writes of
// [Guard.Tx] only.
func (g *Guard) Admit(ctx context.Context, tx *sql.Tx, f piton.Fence) error {
	return g.AdmitAll(ctx, tx, []piton.Fence{f})
}

// AdmitAll is [Guard.Admit] for writes that need several locks, in the order of
// their names.
func (g *Guard) AdmitAll(ctx context.Context, tx *sql.Tx, fences []piton.Fence) error {
	if tx == nil {
		return errors.New("sqlguard: admit: the transaction is nil")
	}
	err := g.admitAll(ctx, tx, fences)
	if err != nil {
		_ = tx.Rollback() // whatever a program goes on with is refused then, also behind a savepoint
	}
	return err
}

func (g *Guard) admitAll(ctx context.Context, tx *sql.Tx, fences []piton.Fence) error {
	fences, err := guardsql.InOrder("sqlguard", fences)
	if err != nil {
		return err
	}
	for _, f := range fences {
		if _, err := g.admit(ctx, tx, f, guardsql.LeaseBounds(ctx), nil); err != nil {
			return err
		}
	}
	for _, f := range fences {
		if g.dialect != MySQL {
			break
		}
		_, err := tx.ExecContext(ctx, guardsql.AdmittedMySQL(f))
		if err != nil && !noView(err) {
			return g.explain(fmt.Sprintf("admit to %q with token %d", f.Lock, f.Token), guardsql.WithCause(ctx, err))
		}
	}
	return nil
}

// admit returns the server's id of the transaction where there is one. On PostgreSQL it also
// writes receipt, unless that is nil.
func (g *Guard) admit(ctx context.Context, tx *sql.Tx, f piton.Fence, b guardsql.Bounds, receipt *guardsql.Receipt) (transaction int64, err error) {
	if err := validate(f); err != nil {
		return 0, err
	}
	mark := piton.Fence{Lock: f.Lock}
	snapshot := int64(1)
	action := fmt.Sprintf("admit to %q with token %d", f.Lock, f.Token)
	switch g.dialect {
	case Postgres: // where the statement itself refuses
		statement, args := guardsql.Admission(f, b)
		if receipt != nil {
			statement, args = receipt.Attach(statement, args)
		}
		err = tx.QueryRowContext(ctx, statement, args...).Scan(&transaction)
		if err == nil {
			return transaction, nil
		}
		if found, refused := guardsql.Refusal(f.Lock, err); refused {
			mark, err = found, nil
		}
	case MySQL:
		err = tx.QueryRowContext(ctx, inText(f, g.sql["check"])).Scan(&mark.Token, &mark.Holder, &snapshot)
	case SQLite:
		err = tx.QueryRowContext(ctx, g.sql["check"], f.Lock).Scan(&mark.Token, &mark.Holder)
	}
	if err != nil && !errors.Is(err, sql.ErrNoRows) { // without a row there is no mark
		return 0, g.explain(action, guardsql.WithCause(ctx, err))
	}
	if err := guardsql.Judge("sqlguard", action, f, mark); err != nil {
		return 0, err
	}
	if snapshot == 0 {
		return 0, fmt.Errorf("sqlguard: %s: the transaction has read before it was admitted and sees a state older than the seal; make Admit its first statement or use READ COMMITTED: %w", action, piton.ErrNotSealed)
	}
	return transaction, nil
}

type queryer interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// mark reads the mark of lock; one without a token means that there is none.
func (g *Guard) mark(ctx context.Context, q queryer, lock string) (piton.Fence, error) {
	mark := piton.Fence{Lock: lock}
	query, args := g.sql["mark"], []any{lock}
	if g.dialect == MySQL {
		query, args = inText(mark, query), nil
	}
	err := q.QueryRowContext(ctx, query, args...).Scan(&mark.Token, &mark.Holder)
	if errors.Is(err, sql.ErrNoRows) {
		return mark, nil
	}
	return mark, err
}

func validate(f piton.Fence) error { return guardsql.Validate("sqlguard", f) }
