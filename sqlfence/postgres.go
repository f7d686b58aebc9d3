package sqlfence

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/pitonlock/piton/internal/sqlfile"
)

//go:embed postgres.sql
var postgresSQL string

var postgresTemplates = sqlfile.Named(postgresSQL)

var postgresDialect = &dialect{
	engine:       postgres{},
	templates:    postgresTemplates,
	modes:        []Mode{Observe, Warn, Enforce},
	now:          "(extract(epoch FROM clock_timestamp()) * 1000000)::bigint",
	triggerCount: 2,

	createShared: []string{
		"fences", "refusals", "recording", "ledger",
		"record", "record-write", "require", "refuse", "function-truncate",
	},
	createFence:          []string{"function", "trigger", "trigger-truncate", "register"},
	dropFence:            []string{"drop-triggers", "drop-truncate-triggers"},
	createLedgerTriggers: []string{"record-mark", "trigger-mark"},
	dropLedgerTriggers:   []string{"drop-ledger-triggers"},
}

// postgres creates all objects in the schema where the search_path finds piton_marks.
type postgres struct{}

func (postgres) findTable(ctx context.Context, q querier, table string) (target, error) {
	parts, err := splitTableName(table)
	if err != nil {
		return target{}, err
	}
	exact, folded := make([]string, len(parts)), make([]string, len(parts))
	for i, p := range parts {
		exact[i], folded[i] = doubleQuote(p), doubleQuote(p)
		if !strings.Contains(table, exact[i]) { // PostgreSQL folds unquoted names to lower case
			folded[i] = strings.ToLower(exact[i])
		}
	}
	var t target
	var kind string
	row := q.QueryRowContext(ctx, postgresTemplates["find"], strings.Join(folded, "."), strings.Join(exact, "."))
	err = row.Scan(&t.schema, &t.table, &kind, &t.quoted, &t.searchPath)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return target{}, fmt.Errorf("there is no table %s in this database", table)
	case err != nil:
		return target{}, err
	case kind != "r" && kind != "p": // ordinary or partitioned table
		what := map[string]string{
			"v": "a view", "m": "a materialized view", "f": "a foreign table",
			"i": "an index", "S": "a sequence", "c": "a type",
		}[kind]
		return target{}, fmt.Errorf("%s is %s; only tables can be fenced", table, what)
	case strings.ContainsAny(t.schema+t.table, "\\"):
		return target{}, errors.New("a table name with a backslash is not supported")
	}
	t.key = t.schema + "." + t.table
	return t, nil
}

func (postgres) pitonSchema(ctx context.Context, q querier) (string, error) {
	var schema string
	err := q.QueryRowContext(ctx, postgresTemplates["marks-schema"]).Scan(&schema)
	return doubleQuote(schema), err
}

func (postgres) rowSource(t target, _ string) string {
	return "(SELECT * FROM " + t.quoted + ") AS " + doubleQuote(t.table)
}

func (p postgres) probeLock(ctx context.Context, db *sql.DB, t target, lock string) error {
	rows := p.rowSource(t, lock)
	query := fmt.Sprintf("SELECT (%s\n)::text AS piton_lock FROM %s", lock, rows)
	if err := checkLockValues(ctx, db, lock, query, "octet_length(piton_lock)"); err != nil {
		return err
	}
	// If two sessions format a row's lock name differently, they use different locks.
	queries := postgresDialect.render(t, Fence{Lock: lock}, "unstable-type", "unstable-value")
	types, err := queryStrings(ctx, db, queries[0])
	if err != nil {
		return err
	}
	if len(types) > 0 {
		return fmt.Errorf("it is of type %s, whose format depends on session settings; want text or an integer", types[0])
	}
	return failIfAnyRow(ctx, db, queries[1],
		"its value depends on session settings; format dates with to_char, after AT TIME ZONE 'UTC' for a timestamptz")
}

// columnsOnly matches an expression, stripped of quoted text, that only concatenates columns.
var columnsOnly = regexp.MustCompile(`^[\w\s.|]*$`)

func (postgres) placeholders(t target, f Fence, _ string) []string {
	// The search_path is pinned so that a writer's session cannot change a row's lock name.
	security := "SET search_path = " + t.searchPath
	// Running as the installer spares writers any privileges on Piton's objects. That is safe only
	// if the expression calls no function that another user could replace.
	if columnsOnly.MatchString(stripQuoted(f.Lock)) {
		security = "SECURITY DEFINER SET search_path = pg_catalog, pg_temp"
	}
	return []string{"{{security}}", security, "{{alias}}", doubleQuote(t.table)}
}
