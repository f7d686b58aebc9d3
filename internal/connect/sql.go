package connect

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqllock"
)

// OpenDB connects to the SQL database at t.
func OpenDB(ctx context.Context, t Target) (*sql.DB, sqlguard.Dialect, error) {
	b, err := Lookup(t)
	if err != nil {
		return nil, 0, err
	}
	db, err := b.OpenDB(ctx, t)
	return db, b.Dialect, redact.Error(err, t.URL)
}

// SQLCoordinator returns a coordinator on a PostgreSQL or MySQL database, and creates its tables
// unless t.Inspect is set. It takes ownership of db, and closes it on failure.
func SQLCoordinator(ctx context.Context, t Target, db *sql.DB, dialect sqlguard.Dialect) (conn Conn, err error) {
	defer func() {
		if err != nil {
			_ = db.Close()
		}
	}()
	lockDialect, column := sqllock.Postgres, `"lock"`
	if dialect == sqlguard.MySQL {
		lockDialect, column = sqllock.MySQL, "`lock`"
	}
	c, err := sqllock.New(db, lockDialect)
	if err != nil {
		return Conn{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	_, _, err = c.Get(ctx, "piton")
	tablesMissing := sqlerr.MissingTable(err)
	if !t.Inspect {
		err = c.Migrate(ctx)
	} else if tablesMissing {
		return Conn{}, t.Errorf("the database has no table piton_locks; use the URL given to piton run")
	}
	if err != nil {
		return Conn{}, MigrationError(db, t.Role, t.URL, err)
	}

	conn = Conn{Coordinator: c, Close: db.Close}
	conn.Purge = func(ctx context.Context, prefix string) error {
		_, err := db.ExecContext(ctx, PurgeStatement(column, prefix))
		return err
	}
	if tablesMissing {
		// The conformance tests take one-byte names, which cannot carry a prefix.
		inUse := "SELECT count(*) > 0 FROM piton_locks WHERE length(" + column + ") > 1"
		conn.DropCreatedTables = func(ctx context.Context) error {
			return DropUnused(ctx, db, dialect, inUse, "piton_locks", "piton_floor")
		}
	}
	return conn, nil
}

// PurgeStatement returns the SQL for [Conn.Purge]. column is the quoted name of the lock column.
func PurgeStatement(column, prefix string) string {
	pattern := strings.ReplaceAll(prefix, "_", "!_") + "%" // the only wildcard a prefix may contain
	return fmt.Sprintf("DELETE FROM piton_locks WHERE %s LIKE '%s' ESCAPE '!'", column, pattern)
}

// MigrationError explains err, a failure to create the tables that role needs in db.
func MigrationError(db *sql.DB, role Role, url string, err error) error {
	if readOnly := ReadOnlyError(role, url, err); readOnly != nil {
		return readOnly
	}
	table, grants := "piton_marks", "SELECT, INSERT and UPDATE on piton_marks and piton_commits"
	if role == Coordinator {
		table = "piton_locks"
		grants = "SELECT, INSERT, UPDATE and DELETE on piton_locks and SELECT and UPDATE on piton_floor"
	}
	switch t := (Target{Role: role, URL: url}); {
	case !sqlerr.Forbidden(err):
		err = fmt.Errorf("%s: %w", t, err)
	case existsButForbidden(db, table):
		err = Unavailable(err, "%s: no access to Piton's tables; grant this user %s", t, grants)
	default:
		err = Unavailable(err, "%s: cannot create Piton's tables: %v; connect once as a user who can, then grant this user %s",
			t, RootCause(err), grants)
	}
	return redact.Error(err, url)
}

// existsButForbidden reports whether table exists but may not be read. It is always false on
// MySQL, which returns the same error for a missing table.
func existsButForbidden(db *sql.DB, table string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	_, err := db.ExecContext(ctx, "SELECT 1 FROM "+table+" WHERE 1 = 0")
	return sqlerr.State(err) == "42501" // insufficient_privilege
}

// ReadOnlyError returns a [*URLError] if err says that the database is read-only, or else nil.
func ReadOnlyError(role Role, url string, err error) error {
	const postgresReadOnly, mysqlReadOnly = "25006", 1290
	if sqlerr.State(err) != postgresReadOnly && sqlerr.MySQL(err) != mysqlReadOnly {
		return nil
	}
	t := Target{Role: role, URL: url}
	return t.Errorf("the database is read-only: %v; use the primary and a user who can write", RootCause(err))
}

// DropUnused drops tables unless inUseQuery returns true. It locks them first, so that no client
// can start using them in between.
func DropUnused(ctx context.Context, db *sql.DB, d sqlguard.Dialect, inUseQuery string, tables ...string) (err error) {
	defer func() {
		if sqlerr.MissingTable(err) { // another process dropped them first
			err = nil
		}
	}()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	list := strings.Join(tables, ", ")
	begin, end := "BEGIN", "COMMIT"
	switch d {
	case sqlguard.MySQL: // DROP TABLE would commit a transaction
		begin, end = "LOCK TABLES "+strings.Join(tables, " WRITE, ")+" WRITE", "UNLOCK TABLES"
	case sqlguard.SQLite:
		begin = "BEGIN IMMEDIATE"
	}
	if _, err := conn.ExecContext(ctx, begin); err != nil {
		return err
	}
	defer func() {
		_, endErr := conn.ExecContext(ctx, end)
		err = errors.Join(err, endErr)
	}()
	if d == sqlguard.Postgres {
		if _, err := conn.ExecContext(ctx, "LOCK TABLE "+list+" IN ACCESS EXCLUSIVE MODE"); err != nil {
			return err
		}
	}
	var inUse bool
	if err := conn.QueryRowContext(ctx, inUseQuery).Scan(&inUse); err != nil || inUse {
		return err
	}
	_, err = conn.ExecContext(ctx, "DROP TABLE "+list)
	return err
}
