//go:build linux

package lab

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
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlfile"
	"github.com/pitonlock/piton/sqlguard"
)

//go:embed storage.sql
var storageSQL string

// errRefused is the storage's answer to a write that its rule does not admit.
var errRefused = errors.New("the storage refused the write")

// storage is the laboratory's part of a database: entries for each lock, and a
// journal, appended to in the same transaction as the write, that says what was
// really accepted and in which order.
type storage struct {
	db      *sql.DB
	guard   *sqlguard.Guard
	dialect sqlguard.Dialect
	prefix  string
	sql     map[string]string
}

func newStorage(db *sql.DB, guard *sqlguard.Guard, d sqlguard.Dialect, prefix string) *storage {
	return &storage{db: db, guard: guard, dialect: d, prefix: prefix, sql: prepared(storageSQL, prefix, d == sqlguard.Postgres)}
}

// prepared are the statements of a file with the prefix filled in and, where the
// database wants it, the placeholders numbered.
func prepared(file, prefix string, numbered bool) map[string]string {
	byName := sqlfile.Named(file)
	for name, text := range byName {
		text = strings.ReplaceAll(text, "{}", prefix)
		for n := 1; numbered && strings.Contains(text, "?"); n++ {
			text = strings.Replace(text, "?", "$"+strconv.Itoa(n), 1)
		}
		byName[name] = text
	}
	return byName
}

// migrate makes piton_marks where it is missing, and reports whether it was.
func (s *storage) migrate(ctx context.Context) (newMarks bool, err error) {
	_, _, err = s.guard.Mark(ctx, s.prefix)
	newMarks = err != nil // no such table yet; Migrate tells if it is anything else
	return newMarks, s.guard.Migrate(ctx)
}

// create makes the laboratory's own tables.
func (s *storage) create(ctx context.Context) error {
	for _, name := range []string{"create-entries", "create-journal-" + s.dialect.String()} {
		if _, err := s.db.ExecContext(ctx, s.sql[name]); err != nil {
			return fmt.Errorf("creating the laboratory's table: %w", err)
		}
	}
	// This mark keeps another run of the laboratory from dropping the table.
	return s.guard.Seal(ctx, piton.Fence{Lock: s.prefix, Token: 1, Holder: "prove"})
}

// drop removes the tables and the marks of locks; the guard's own tables only when
// the laboratory made them and nobody else has recorded a mark there since.
func (s *storage) drop(ctx context.Context, locks []string, dropMarks bool) error {
	var errs []error
	for _, name := range []string{"drop-entries", "drop-journal"} {
		_, err := s.db.ExecContext(ctx, s.sql[name])
		errs = append(errs, err)
	}
	forget := s.sql["forget-mark"]
	if s.dialect == sqlguard.MySQL {
		forget = s.sql["forget-mark-mysql"]
	}
	for _, lock := range append(locks, s.prefix) {
		_, err := s.db.ExecContext(ctx, forget, lock)
		errs = append(errs, err)
	}
	if dropMarks {
		tables := []string{"piton_marks"}
		if s.dialect != sqlguard.SQLite {
			tables = append(tables, "piton_commits")
		}
		errs = append(errs, connect.DropUnused(ctx, s.db, s.dialect, "SELECT count(*) > 0 FROM piton_marks", tables...))
	}
	return cmp.Or(errs...) // the others mostly say the same
}

func (s *storage) inTx(ctx context.Context, work func(*sql.Tx) error) error {
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err := work(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}
