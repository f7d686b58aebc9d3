// Package store holds the data that the lab's workers compete for. Each write appends to a
// journal in the same transaction, so the journal shows what committed and in what order.
package store

import (
	"cmp"
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlfile"
	"github.com/pitonlock/piton/sqlguard"
)

//go:embed store.sql
var storeSQL string

// A Store is the tables of one lab run in a SQL database.
type Store struct {
	DB      *sql.DB
	Guard   *sqlguard.Guard
	Dialect sqlguard.Dialect

	prefix string
	sql    map[string]string
}

// Open connects to the database at url. Table names start with prefix.
func Open(ctx context.Context, url, prefix string) (*Store, error) {
	db, dialect, err := backend.OpenStorage(ctx, url)
	if err != nil {
		return nil, err
	}
	guard, err := sqlguard.New(db, dialect)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &Store{
		DB: db, Guard: guard, Dialect: dialect,
		prefix: prefix, sql: Statements(storeSQL, prefix, dialect),
	}, nil
}

// Close closes the database.
func (s *Store) Close() error { return s.DB.Close() }

// Statements returns the named statements of a SQL file, with {} replaced by prefix and with the
// placeholders of dialect d.
func Statements(file, prefix string, d sqlguard.Dialect) map[string]string {
	byName := sqlfile.Named(file)
	for name, text := range byName {
		text = strings.ReplaceAll(text, "{}", prefix)
		for n := 1; d == sqlguard.Postgres && strings.Contains(text, "?"); n++ {
			text = strings.Replace(text, "?", "$"+strconv.Itoa(n), 1)
		}
		byName[name] = text
	}
	return byName
}

func (s *Store) exec(ctx context.Context, statement string, args ...any) error {
	_, err := s.DB.ExecContext(ctx, s.sql[statement], args...)
	return err
}

// MigrateGuard creates the guard's tables and reports whether they were missing.
func (s *Store) MigrateGuard(ctx context.Context) (created bool, err error) {
	_, _, err = s.Guard.Mark(ctx, s.prefix) // treat a failed read as missing tables
	return err != nil, s.Guard.Migrate(ctx)
}

// Create creates the lab's own tables.
func (s *Store) Create(ctx context.Context) error {
	for _, name := range []string{"create-entries", "create-journal-" + s.Dialect.String()} {
		if err := s.exec(ctx, name); err != nil {
			return fmt.Errorf("creating the lab's tables: %w", err)
		}
	}
	// This mark keeps a concurrent run from dropping the guard's tables as unused.
	return s.Guard.Seal(ctx, piton.Fence{Lock: s.prefix, Token: 1, Holder: "prove"})
}

// Drop removes the lab's tables and the high-water marks of locks. It returns the first error.
func (s *Store) Drop(ctx context.Context, locks []string) error {
	err := cmp.Or(s.exec(ctx, "drop-entries"), s.exec(ctx, "drop-journal"))
	deleteMark := "delete-mark"
	if s.Dialect == sqlguard.MySQL {
		deleteMark = "delete-mark-mysql"
	}
	for _, lock := range append(locks, s.prefix) {
		err = cmp.Or(err, s.exec(ctx, deleteMark, lock))
	}
	return err
}

// DropGuardIfUnused drops the guard's tables unless they contain a high-water mark.
func (s *Store) DropGuardIfUnused(ctx context.Context) error {
	tables := []string{"piton_marks"}
	if s.Dialect != sqlguard.SQLite {
		tables = append(tables, "piton_commits")
	}
	return connect.DropUnused(ctx, s.DB, s.Dialect, "SELECT count(*) > 0 FROM piton_marks", tables...)
}

// UnguardedTx runs work in a transaction that bypasses the guard.
func (s *Store) UnguardedTx(ctx context.Context, work func(context.Context, *sql.Tx) error) error {
	tx, err := s.DB.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := work(ctx, tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}
