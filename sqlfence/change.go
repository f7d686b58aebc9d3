package sqlfence

import (
	"context"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/internal/sqlerr"
)

// A change is a list of statements that must take effect together or not at all.
type change struct {
	statements []string
	undo       []string // run after a failure on MySQL, which cannot roll back DDL
}

// A plan computes a change from the database's state while other changes are locked out.
type plan func(q querier) (change, error)

func (f *Fences) apply(ctx context.Context, c change) error {
	return f.applyPlan(ctx, func(querier) (change, error) { return c, nil })
}

// applyPlan waits for other changes to this database's fences, then computes and runs a change.
func (f *Fences) applyPlan(ctx context.Context, p plan) error {
	if f.dialect == mysqlDialect {
		return f.applyWithUndo(ctx, p)
	}
	tx, err := f.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if f.dialect == postgresDialect { // SQLite has only one writer anyway
		if _, err := tx.ExecContext(ctx, postgresTemplates["lock-changes"]); err != nil {
			return err
		}
	}
	c, err := p(tx)
	if err != nil {
		return err
	}
	if err := execAll(ctx, tx, c.statements); err != nil {
		return err
	}
	return tx.Commit()
}

// applyWithUndo is applyPlan for MySQL. It uses a session lock instead of a transaction, and runs
// the undo statements if the change fails partway.
func (f *Fences) applyWithUndo(ctx context.Context, p plan) error {
	conn, err := f.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discardConn(conn)
	if err := mysqlLockChanges(ctx, conn); err != nil {
		return err
	}
	c, err := p(conn)
	if err != nil {
		return err
	}
	if err := execAll(ctx, conn, c.statements[:1]); err != nil {
		return err // nothing to undo yet
	}
	if err := execAll(ctx, conn, c.statements[1:]); err != nil {
		if undoErr := revert(context.WithoutCancel(ctx), conn, c.undo); undoErr != nil {
			return fmt.Errorf("%w; %w", err, undoErr)
		}
		return err
	}
	return nil
}

// revert runs every undo statement, even if some fail.
func revert(ctx context.Context, q querier, undo []string) error {
	var failures []string
	for _, s := range undo {
		_, err := q.ExecContext(ctx, s)
		// A user who cannot drop triggers cannot have created any.
		harmless := sqlerr.Forbidden(err) && strings.HasPrefix(s, "DROP TRIGGER")
		if err != nil && !harmless {
			failures = append(failures, err.Error())
		}
	}
	if failures == nil {
		return nil
	}
	return fmt.Errorf("could not undo the partial change: %s", strings.Join(failures, "; "))
}
