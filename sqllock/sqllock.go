// Package sqllock implements a [piton.Coordinator] on PostgreSQL, MySQL, MariaDB or SQLite, using
// any database/sql driver.
//
//	coordinator, err := sqllock.New(db, sqllock.Postgres)
//	err = coordinator.Migrate(ctx)
//	locker, err := piton.New(coordinator)
//
// Each lock is a row in piton_locks that stores its last token. Rows that have been free for ten
// minutes are deleted, and piton_floor remembers their highest token, so tokens may jump but never
// decrease. Waiters poll; package pgxlock adds notifications on PostgreSQL.
//
// # Expiry
//
// The database server's clock expires leases. Setting it forward expires them early, and holders
// only find out at their next renewal. Attach a guard, or use [WithStrictExpiry].
//
// # Connection poolers
//
// Leases use no session state. Behind a transaction pooler such as PgBouncer, turn off prepared
// statements: default_query_exec_mode=exec for pgx, binary_parameters=yes for lib/pq.
//
// # SQLite
//
// Prefer package sqlitelock, which opens and configures the file and documents the limitations.
// With your own driver, set a busy timeout and synchronous=FULL.
//
// # Errors
//
// Any error other than [piton.ErrHeld] and [piton.ErrLost] means the outcome is unknown; retrying
// with the same holder is safe. Calls honor cancellation as far as the driver does.
package sqllock

import (
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/machine"
	"github.com/pitonlock/piton/internal/sqlerr"
)

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

// Dialect identifies a database's SQL dialect. The zero value is invalid.
type Dialect int

// Supported dialects.
const (
	Postgres Dialect = iota + 1 // PostgreSQL 10 or newer
	MySQL                       // MySQL 5.7 or newer, MariaDB 10.3 or newer
	SQLite                      // SQLite 3.38 or newer, on Unix
)

// String returns "postgres", "mysql" or "sqlite".
func (d Dialect) String() string {
	switch d {
	case Postgres:
		return "postgres"
	case MySQL:
		return "mysql"
	case SQLite:
		return "sqlite"
	}
	return fmt.Sprintf("Dialect(%d)", int(d))
}

// Channel is the PostgreSQL NOTIFY channel that carries the names of released and broken locks.
const Channel = "piton_end"

// Coordinator grants leases from one database. It is safe for concurrent use.
type Coordinator struct {
	db         querier
	dialect    Dialect
	statements map[string]statement
	clock      machine.Clock // SQLite only
	strict     *observations // nil without WithStrictExpiry

	acquisitions      atomic.Int64
	autocommitChecked atomic.Bool
}

// Option configures a [Coordinator].
type Option func(*Coordinator)

// New returns a coordinator that uses db, which the caller remains responsible for closing.
// It does not contact the database. It fails if db's driver is known to use another dialect.
func New(db *sql.DB, d Dialect, opts ...Option) (*Coordinator, error) {
	if db == nil {
		return nil, errors.New("sqllock: the database is nil; want an open *sql.DB")
	}
	c := &Coordinator{db: db, dialect: d}
	for _, o := range opts {
		o(c)
	}
	switch d {
	case Postgres, MySQL:
	case SQLite:
		if c.strict != nil {
			return nil, errors.New("sqllock: strict expiry requires PostgreSQL or MySQL")
		}
		var err error
		if c.clock, err = machine.SystemClock(); err != nil {
			return nil, fmt.Errorf("sqllock: %w", err)
		}
	default:
		return nil, fmt.Errorf("sqllock: unknown dialect %d; want sqllock.Postgres, sqllock.MySQL or sqllock.SQLite", d)
	}
	if err := sqlerr.CheckDriver(db, d.String()); err != nil {
		return nil, fmt.Errorf("sqllock: %w", err)
	}
	c.statements = loadStatements(d, c.strict != nil)
	return c, nil
}

// NewEmbedded returns a SQLite coordinator on a connection managed by package sqlitelock.
// Applications call [New] or sqlitelock.Open instead.
func NewEmbedded(conn querier, clock machine.Clock) *Coordinator {
	return &Coordinator{db: conn, dialect: SQLite, clock: clock, statements: loadStatements(SQLite, false)}
}

// opError wraps a database error with the operation and, for setup mistakes, the fix.
func opError(op, lock string, err error) error {
	switch {
	case sqlerr.MissingTable(err):
		err = fmt.Errorf("table piton_locks does not exist; call Migrate once: %w", err)
	case sqlerr.Forbidden(err):
		err = fmt.Errorf("read-only database or missing privilege; grant SELECT, INSERT, UPDATE and DELETE on piton_locks: %w", err)
	}
	return fmt.Errorf("sqllock: %s %q: %w", op, lock, err)
}
