package sqllock

import (
	"context"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/internal/machine"
	"github.com/pitonlock/piton/internal/sqlerr"
)

const (
	sqliteSchemaVersion = 1
	stateMisconfigured  = "PIT02" // SQLSTATE raised by "migrate" in postgres.sql
)

// schemaStatements are idempotent and run in this order. A dialect defines those it needs.
var schemaStatements = []string{
	"create-locks", "create-index", "create-floor",
	"create-insert-trigger", "create-delete-trigger", "insert-floor",
}

// DDL returns the statements that create the tables, for use with a migration tool. The application
// needs SELECT, INSERT, UPDATE and DELETE on piton_locks, and SELECT and UPDATE on piton_floor.
func (c *Coordinator) DDL() string {
	var ddl strings.Builder
	for _, name := range schemaStatements {
		if s, ok := c.statements[name]; ok {
			ddl.WriteString(s.text + ";\n")
		}
	}
	return ddl.String()
}

// Migrate creates the tables if they are missing. It is safe to call at every start and from
// several processes at once. If the tables exist, it only needs the privilege to read them.
//
// Migrate also rejects setups in which two clients could hold the same lock, so call it as every
// database role. On PostgreSQL these are a search_path that misses the existing tables or contains
// two sets, and a client_encoding other than UTF8. On SQLite under Linux they are a file on a
// network file system and a file mounted without its directory.
func (c *Coordinator) Migrate(ctx context.Context) error {
	migrate := c.ensureTables
	if c.dialect == SQLite {
		migrate = c.migrateSQLite
	}
	switch err := migrate(ctx); {
	case sqlerr.Forbidden(err):
		return fmt.Errorf("sqllock: migrate: the database user may not create tables; have an administrator run the output of DDL: %w", err)
	case err != nil:
		return fmt.Errorf("sqllock: migrate: %w", err)
	}
	return nil
}

func (c *Coordinator) migrateSQLite(ctx context.Context) error {
	var path string
	if err := c.queryRow(ctx, "path").Scan(&path); err != nil {
		return err
	}
	if err := machine.CheckLocalFile(path); err != nil {
		return err
	}
	if err := c.ensureTables(ctx); err != nil {
		return err
	}
	var version int
	if err := c.queryRow(ctx, "version").Scan(&version); err != nil {
		return err
	}
	if version != sqliteSchemaVersion {
		return fmt.Errorf("the file has schema version %d, want %d; upgrade piton or use another file",
			version, sqliteSchemaVersion)
	}
	return nil
}

func (c *Coordinator) ensureTables(ctx context.Context) error {
	// On PostgreSQL, createTables also validates the session, so it always runs.
	if c.dialect != Postgres && c.hasTables(ctx) {
		return nil
	}
	err := c.createTables(ctx)
	if err != nil && sqlerr.State(err) != stateMisconfigured && c.hasTables(ctx) {
		return nil // another process created them
	}
	return err
}

func (c *Coordinator) createTables(ctx context.Context) error {
	names := schemaStatements
	if c.dialect == Postgres {
		names = []string{"migrate"}
	}
	for _, name := range names {
		if s, ok := c.statements[name]; ok {
			if _, err := c.db.ExecContext(ctx, s.text); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasTables reports whether both tables are readable and piton_floor has its row.
func (c *Coordinator) hasTables(ctx context.Context) bool {
	rows, err := c.query(ctx, "probe")
	if err != nil {
		return false
	}
	rows.Close()
	var floor int64
	return c.queryRow(ctx, "floor").Scan(&floor) == nil
}
