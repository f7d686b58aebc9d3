package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

var pitonTable = regexp.MustCompile(`(?i)^piton_(admitted|commits|fences|floor|ledger|locks|marks|recording|refusals|transaction)$`)

// Install adds or replaces a table's fence and creates Piton's tables if they are missing. The
// database user must be allowed to create triggers on the table. Concurrent calls are safe.
//
// Install first scans the table, and fails if the lock expression is invalid, or is NULL, empty or
// longer than 512 bytes for any row. It then locks the table briefly, giving up after 2 seconds
// (SQLite: the busy timeout) so that writers do not queue behind it.
//
// On PostgreSQL and SQLite the change is atomic. On MySQL and MariaDB a failed installation is
// reverted statement by statement; if that fails too, the error says so.
func (f *Fences) Install(ctx context.Context, fence Fence) error {
	t, err := f.validate(ctx, fence)
	if err != nil {
		return err
	}
	if err := f.install(ctx, t, fence); err != nil {
		return fmt.Errorf("sqlfence: install on %s: %w", t.key, withInstallHint(err))
	}
	return nil
}

func (f *Fences) install(ctx context.Context, t target, fence Fence) error {
	d := f.dialect
	guardTables, err := f.missingGuardTables(ctx)
	if err != nil {
		return err
	}
	if d == mysqlDialect {
		// MySQL cannot roll back DDL, so first test with a harmless trigger that the user has the
		// privilege and the table is not busy. The dropFence statements below remove it.
		trial := d.render(t, fence, "drop-trial-trigger", "trial-trigger")
		if err := f.apply(ctx, change{statements: trial}); err != nil {
			return err
		}
	}
	return f.applyPlan(ctx, func(q querier) (c change, err error) {
		shared := d.createShared
		if d == mysqlDialect {
			if c.undo, err = f.undoInstall(ctx, q, t); err != nil {
				return change{}, err
			}
			// MySQL cannot replace a procedure atomically, so leave working ones alone.
			if mysqlRoutinesAreCurrent(ctx, q) {
				shared = mysqlTables
			}
		}
		c.statements = append(guardTables, d.render(t, fence, slices.Concat(shared, d.dropFence, d.createFence)...)...)
		return c, nil
	})
}

// undoInstall returns the statements that restore the current schema after a failed installation.
func (f *Fences) undoInstall(ctx context.Context, q querier, t target) ([]string, error) {
	d := f.dialect
	undo := d.render(t, Fence{}, d.dropFence...)
	var old Fence
	query := "SELECT lock_expression, mode FROM piton_fences WHERE fence = " + quoteString(t.key)
	switch err := q.QueryRowContext(ctx, query).Scan(&old.Lock, &old.Mode); {
	case err == nil:
		undo = append(undo, d.render(t, old, d.createFence...)...)
	case errors.Is(err, sql.ErrNoRows):
		undo = append(undo, unregisterSQL(t))
	case sqlerr.MissingTable(err):
		undo = append(undo, d.dropShared(t)...)
	default:
		return nil, err
	}
	_, err := q.ExecContext(ctx, "SELECT 1 FROM piton_marks WHERE 1 = 0")
	if sqlerr.MissingTable(err) {
		return append(undo, "DROP TABLE IF EXISTS piton_commits", "DROP TABLE IF EXISTS piton_marks"), nil
	}
	return undo, err
}

// missingGuardTables returns the DDL for the guard's tables if piton_marks does not exist, so that
// they are created and reverted with the fence. Otherwise it lets the guard check its setup.
func (f *Fences) missingGuardTables(ctx context.Context) ([]string, error) {
	_, _, err := f.guard.Mark(ctx, "piton")
	if sqlerr.MissingTable(err) {
		return f.guardDDL(), nil
	}
	if err == nil {
		err = f.guard.Migrate(ctx)
	}
	if cause := errors.Unwrap(err); cause != nil {
		return nil, cause // the guard's own advice does not apply here
	}
	return nil, err
}

func (f *Fences) guardDDL() []string {
	if f.dialect == postgresDialect { // also detects tables in another schema
		return []string{guardsql.Postgres["migrate"]}
	}
	return strings.Split(strings.TrimSuffix(f.guard.DDL(), ";\n"), ";\n")
}

// Script returns the SQL that [Fences.Install] would run, for use with a migration tool. It performs
// the same validation and changes nothing.
func (f *Fences) Script(ctx context.Context, fence Fence) (string, error) {
	t, err := f.validate(ctx, fence)
	if err != nil {
		return "", err
	}
	d := f.dialect
	begin, end, separator := "BEGIN;\n\n", "COMMIT;\n", ";\n\n"
	if d == mysqlDialect {
		begin, end, separator = "DELIMITER //\n\n", "DELIMITER ;\n", "\n//\n\n"
	}
	names := slices.Concat(d.createShared, d.dropFence, d.createFence)
	statements := append(f.guardDDL(), d.render(t, fence, names...)...)
	return begin + strings.Join(statements, separator) + separator + end, nil
}

// validate resolves the fence's table and runs every check that needs no schema change.
func (f *Fences) validate(ctx context.Context, fence Fence) (target, error) {
	if err := f.dialect.checkMode(fence.Mode); err != nil {
		return target{}, err
	}
	if err := checkExpression(fence.Lock); err != nil {
		return target{}, err
	}
	t, err := f.dialect.findTable(ctx, f.db, fence.Table)
	if err == nil {
		t.pitonSchema, err = f.dialect.pitonSchema(ctx, f.db)
	}
	if err != nil {
		return target{}, fmt.Errorf("sqlfence: %w", err)
	}
	if pitonTable.MatchString(t.table) {
		return target{}, fmt.Errorf("sqlfence: %s belongs to Piton and cannot be fenced", t.key)
	}
	if err := f.dialect.probeLock(ctx, f.db, t, fence.Lock); err != nil {
		return target{}, fmt.Errorf("sqlfence: lock expression %s: %w", fence.Lock, err)
	}
	return t, nil
}

// SetMode changes the mode of a table's fence, or returns [ErrNoFence]. The new mode applies to
// later statements, except in REPEATABLE READ transactions that already have a snapshot.
func (f *Fences) SetMode(ctx context.Context, table string, m Mode) error {
	if err := f.dialect.checkMode(m); err != nil {
		return err
	}
	t, err := f.findFence(ctx, table)
	if err != nil {
		return err
	}
	update := "UPDATE piton_fences SET mode = " + quoteString(string(m)) + " WHERE fence = " + quoteString(t.key)
	if err := f.apply(ctx, change{statements: []string{update}}); err != nil {
		return fmt.Errorf("sqlfence: set mode of %s: %w", t.key, withHint(err))
	}
	return nil
}

// Uninstall removes a table's fence, even if the table is gone, or returns [ErrNoFence]. Removing
// the last fence also drops this package's tables and routines, unless the ledger is on.
// High-water marks are always kept.
func (f *Fences) Uninstall(ctx context.Context, table string) error {
	t, err := f.findFence(ctx, table)
	if err != nil {
		return err
	}
	d, key := f.dialect, quoteString(t.key)
	err = f.applyPlan(ctx, func(q querier) (change, error) {
		// SQLite waits for other writers only if the transaction starts with a write.
		if _, err := q.ExecContext(ctx, "UPDATE piton_fences SET mode = mode WHERE fence = "+key); err != nil {
			return change{}, err
		}
		var sharedInUse bool
		query := "SELECT (SELECT COUNT(*) FROM piton_fences WHERE fence <> " + key + ")" +
			" + (SELECT COUNT(*) FROM piton_recording) > 0"
		if err := q.QueryRowContext(ctx, query).Scan(&sharedInUse); err != nil {
			return change{}, err
		}
		statements := append(d.render(t, Fence{}, d.dropFence...), unregisterSQL(t))
		if !sharedInUse {
			statements = append(statements, d.dropShared(t)...)
		}
		return change{statements: statements}, nil
	})
	if err != nil {
		return fmt.Errorf("sqlfence: uninstall from %s: %w", t.key, withHint(err))
	}
	return nil
}

func unregisterSQL(t target) string {
	return "DELETE FROM piton_fences WHERE fence = " + quoteString(t.key)
}
