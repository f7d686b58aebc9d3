package sqlguard

import (
	"context"
	"database/sql"
	"errors"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// Admit checks f in a transaction that you manage, and blocks newer seals until that transaction
// ends. It must be the first statement of tx. Prefer [Guard.Tx] where you can.
//
// It returns a *[piton.StaleError] if another holder has sealed the database. It returns an error
// wrapping [piton.ErrNotSealed] if f was never sealed or the database has lost the seal. After any
// error, including cancellation, Admit rolls back tx.
//
// Under REPEATABLE READ, a snapshot that predates the seal is rejected: with a serialization
// failure on PostgreSQL, and with [piton.ErrNotSealed] on MySQL and MariaDB.
//
// Compared with Tx:
//
//   - [Guard.Outcome] cannot resolve an interrupted COMMIT.
//   - Server-side timeouts are set only on PostgreSQL, and only if ctx belongs to a lease.
//   - On MySQL and MariaDB, writes after an implicit commit are not rejected.
//   - On SQLite, the transaction cannot write to tables protected by package sqlfence.
func (g *Guard) Admit(ctx context.Context, tx *sql.Tx, f piton.Fence) error {
	return g.AdmitAll(ctx, tx, []piton.Fence{f})
}

// AdmitAll is like [Guard.Admit] for several locks. It checks the fences in order of lock name.
func (g *Guard) AdmitAll(ctx context.Context, tx *sql.Tx, fences []piton.Fence) error {
	if tx == nil {
		return errors.New("sqlguard: admit: the transaction is nil")
	}
	err := g.admitAll(ctx, tx, fences)
	if err != nil {
		_ = tx.Rollback() // a caller that ignores the error must not be able to write
	}
	return err
}

func (g *Guard) admitAll(ctx context.Context, tx *sql.Tx, fences []piton.Fence) error {
	fences, err := pkg.SortFences(fences)
	if err != nil {
		return err
	}
	for _, f := range fences {
		if _, err := g.admit(ctx, tx, f, guardsql.LeaseTimeouts(ctx), nil); err != nil {
			return err
		}
	}
	if g.dialect == MySQL {
		return announceMySQL(ctx, tx, fences)
	}
	return nil
}

// admit locks the high-water mark and compares it with f. On PostgreSQL the same statement sets
// the timeouts, writes receipt unless it is nil, and returns the transaction ID.
func (g *Guard) admit(
	ctx context.Context, tx *sql.Tx, f piton.Fence, t guardsql.Timeouts, receipt *guardsql.Receipt,
) (txID int64, err error) {
	op := pkg.Op("admit", f)
	if g.dialect == Postgres {
		statement, args := guardsql.Admission(f, t)
		if receipt != nil {
			statement, args = receipt.Attach(statement, args)
		}
		return op.ScanAdmission(ctx, tx.QueryRowContext(ctx, statement, args...))
	}

	mark := piton.Fence{Lock: f.Lock}
	snapshotHasSeal := true
	if g.dialect == MySQL {
		row := tx.QueryRowContext(ctx, fillFence(f, g.sql["check"]))
		err = row.Scan(&mark.Token, &mark.Holder, &snapshotHasSeal)
	} else {
		err = tx.QueryRowContext(ctx, g.sql["check"], f.Lock).Scan(&mark.Token, &mark.Holder)
	}
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return 0, op.Wrap(ctx, err)
	}
	if err := op.CheckAdmitted(mark); err != nil {
		return 0, err
	}
	if !snapshotHasSeal {
		return 0, op.Errorf("the snapshot predates the seal; call Admit first or use READ COMMITTED: %w",
			piton.ErrNotSealed)
	}
	return 0, nil
}
