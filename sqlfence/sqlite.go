package sqlfence

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/sqlfile"
)

//go:embed sqlite.sql
var sqliteSQL string

var sqliteTemplates = sqlfile.Named(sqliteSQL)

var sqliteDialect = &dialect{
	engine:       sqlite{},
	templates:    sqliteTemplates,
	modes:        []Mode{Observe, Enforce},
	now:          "CAST((julianday('now') - 2440587.5) * 86400000000 AS INTEGER)",
	triggerCount: 3,

	createShared:         []string{"write-lock", "fences", "refusals", "admitted", "recording", "ledger"},
	createFence:          []string{"trigger INSERT", "trigger UPDATE", "trigger DELETE", "register"},
	dropFence:            []string{"drop-triggers"},
	createLedgerTriggers: []string{"mark-insert", "mark-update", "mark-delete", "prune-trigger"},
	dropLedgerTriggers:   []string{"write-lock", "drop-ledger-triggers"},
}

type sqlite struct{}

func (sqlite) findTable(ctx context.Context, q querier, table string) (target, error) {
	parts, err := splitTableName(table)
	switch {
	case err != nil:
		return target{}, err
	case len(parts) == 2 && parts[0] != "main":
		return target{}, fmt.Errorf("%s: only tables in the main database can be fenced", table)
	}
	var t target
	var kind string
	err = q.QueryRowContext(ctx, sqliteTemplates["find"], parts[len(parts)-1]).Scan(&t.table, &kind)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return target{}, fmt.Errorf("there is no table %s in this database", table)
	case err != nil:
		return target{}, err
	case kind != "table":
		return target{}, fmt.Errorf("%s is a %s; only tables can be fenced", table, kind)
	}
	t.key, t.quoted = t.table, doubleQuote(t.table)
	t.columns, err = queryStrings(ctx, q, sqliteTemplates["columns"], t.table)
	return t, err
}

func (sqlite) pitonSchema(context.Context, querier) (string, error) { return "", nil }

func (sqlite) rowSource(t target, lock string) string {
	return fmt.Sprintf("(SELECT %s FROM %s) AS %s", t.selectList(t.quoted, lock, doubleQuote), t.quoted, t.quoted)
}

func (s sqlite) probeLock(ctx context.Context, db *sql.DB, t target, lock string) error {
	// SQLite silently treats an unknown double-quoted name as a string.
	for _, name := range quotedNames(lock) {
		matches := func(known string) bool { return strings.EqualFold(known, name) }
		if !matches(t.table) && !slices.ContainsFunc(t.columns, matches) {
			return fmt.Errorf("there is no column %s; write a string as '%s', and a column of another table as [%s]", doubleQuote(name), name, name)
		}
	}
	rows := s.rowSource(t, lock)
	query := fmt.Sprintf("SELECT CAST((%s\n) AS TEXT) AS piton_lock FROM %s", lock, rows)
	if err := checkLockValues(ctx, db, lock, query, "LENGTH(CAST(piton_lock AS BLOB))"); err != nil {
		return err
	}
	query = fmt.Sprintf("SELECT 1 FROM %s WHERE typeof(%s\n) = 'blob' LIMIT 1", rows, lock)
	return failIfAnyRow(ctx, db, query, binaryLockProblem)
}

func (sqlite) placeholders(t target, f Fence, event string) []string {
	lockOf := func(row string) string {
		return fmt.Sprintf("SELECT CAST((%s\n) AS TEXT) AS name FROM (SELECT %s) AS %s",
			f.Lock, t.selectList(row, f.Lock, doubleQuote), t.quoted)
	}
	var needed string // selects the locks that the written row requires
	switch event {
	case "INSERT":
		needed = lockOf("NEW")
	case "DELETE":
		needed = lockOf("OLD")
	case "UPDATE":
		needed = lockOf("OLD") + " UNION " + lockOf("NEW")
	}
	message := fmt.Sprintf("piton: %s of %s is not admitted under the row's lock (%s)", event, t.key, NotAdmittedState)
	return []string{"{{event}}", event, "{{needed}}", needed, "{{message}}", quoteString(message)}
}
