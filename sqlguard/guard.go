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

// MaxHolderBytes is the longest holder ID that piton_marks can store.
const MaxHolderBytes = guardsql.MaxHolderBytes

const pkg = guardsql.Package("sqlguard")

// Guard fences transactions on one database. It implements [piton.Guard] and is safe for
// concurrent use.
type Guard struct {
	// CommitTimeout limits the wait for a response to COMMIT or ROLLBACK. The default is 10 s.
	// Set it before first use.
	CommitTimeout time.Duration

	db       *sql.DB
	dialect  Dialect
	sql      map[string]string
	flavor   atomic.Value // "mysql" or "mariadb", known after the first connection
	receipts guardsql.Receipts
}

var _ piton.Guard = (*Guard)(nil)

// New returns a guard for db. It does not contact the database, and the guard never closes db.
// It fails if d is invalid or does not match a driver that it recognizes.
func New(db *sql.DB, d Dialect) (*Guard, error) {
	if db == nil {
		return nil, errors.New("sqlguard: the database is nil; want an open *sql.DB")
	}
	if err := d.validate(); err != nil {
		return nil, err
	}
	if err := sqlerr.CheckDriver(db, d.String()); err != nil {
		return nil, fmt.Errorf("sqlguard: %w", err)
	}
	return &Guard{db: db, dialect: d, sql: statements[d]}, nil
}

// Mark returns the high-water mark of lock. If lock was never sealed, ok is false.
func (g *Guard) Mark(ctx context.Context, lock string) (mark piton.Fence, ok bool, err error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Fence{}, false, err
	}
	mark, err = g.readMark(ctx, g.db, lock)
	if err != nil {
		return piton.Fence{}, false, pkg.Explain(fmt.Sprintf("mark of %q", lock), err)
	}
	return mark, mark.Token > 0, nil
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
	for attempt := 1; ; attempt++ {
		err := g.seal(ctx, f)
		conflict := ConflictOf(err)
		retryable := conflict == Deadlock || conflict == Serialization
		if !retryable || attempt == maxSealAttempts || ctx.Err() != nil {
			return err
		}
	}
}

// maxSealAttempts limits retries after conflicts. In InnoDB, seals that wait for an INSERT of the
// same key deadlock with each other if that INSERT rolls back.
const maxSealAttempts = 20

func (g *Guard) seal(ctx context.Context, f piton.Fence) error {
	op := pkg.Op("seal", f)
	return g.run(ctx, []piton.Fence{f}, op, func(s *session) error {
		mark, err := g.raiseMark(ctx, s, f)
		if err != nil {
			return op.Wrap(ctx, err)
		}
		return op.CheckSealed(mark)
	})
}

// raiseMark sets the high-water mark to f if f is newer, and returns the resulting mark.
func (g *Guard) raiseMark(ctx context.Context, s *session, f piton.Fence) (piton.Fence, error) {
	if g.dialect == MySQL {
		// Read first, so that a repeated or stale seal does not wait for open transactions.
		mark, err := g.readMark(ctx, s.tx, f.Lock)
		if err != nil || mark.Token >= f.Token {
			return mark, err
		}
		if _, err := s.tx.ExecContext(ctx, fillFence(f, g.sql["seal"])); err != nil {
			return piton.Fence{}, err
		}
		return g.readMark(ctx, s.tx, f.Lock)
	}
	args := []any{f.Lock, int64(f.Token), f.Holder}
	if g.dialect == Postgres {
		args = append(args,
			guardsql.Millis(s.timeouts.LockWait), guardsql.Millis(s.timeouts.Idle), guardsql.AdvisoryKey(f.Lock))
	}
	mark := piton.Fence{Lock: f.Lock}
	err := s.tx.QueryRowContext(ctx, g.sql["seal"], args...).Scan(&mark.Token, &mark.Holder)
	if errors.Is(err, sql.ErrNoRows) {
		return g.readMark(ctx, s.tx, f.Lock)
	}
	return mark, err
}

// readMark returns the high-water mark of lock, with token 0 if there is none.
func (g *Guard) readMark(ctx context.Context, q Querier, lock string) (piton.Fence, error) {
	mark := piton.Fence{Lock: lock}
	query, args := g.sql["mark"], []any{lock}
	if g.dialect == MySQL {
		query, args = fillFence(mark, query), nil
	}
	err := q.QueryRowContext(ctx, query, args...).Scan(&mark.Token, &mark.Holder)
	if errors.Is(err, sql.ErrNoRows) {
		return mark, nil
	}
	return mark, err
}
