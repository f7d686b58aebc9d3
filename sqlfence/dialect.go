package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton/sqlguard"
)

var dialects = map[sqlguard.Dialect]*dialect{
	sqlguard.Postgres: postgresDialect,
	sqlguard.MySQL:    mysqlDialect,
	sqlguard.SQLite:   sqliteDialect,
}

// dialect describes one kind of database. Its SQL is kept as named templates in a .sql file;
// postgres.sql documents those that every dialect defines.
type dialect struct {
	engine
	templates    map[string]string
	modes        []Mode
	now          string // SQL for the current time in microseconds
	triggerCount int    // per fence

	// Names of the templates that make up each change, in order.
	createShared         []string // tables and routines used by all fences
	createFence          []string
	dropFence            []string
	createLedgerTriggers []string
	dropLedgerTriggers   []string
}

// engine is the part of a dialect that needs code.
type engine interface {
	// pitonSchema returns the quoted schema of Piton's tables, or "" if there are no schemas.
	pitonSchema(ctx context.Context, q querier) (string, error)
	// findTable resolves a table name and checks that the table can be fenced.
	findTable(ctx context.Context, q querier, name string) (target, error)
	// probeLock evaluates a lock expression on the existing rows and rejects unusable results.
	probeLock(ctx context.Context, db *sql.DB, t target, lock string) error
	// rowSource returns a FROM item that exposes the same columns as the triggers do.
	rowSource(t target, lock string) string
	// placeholders returns extra placeholder and value pairs for render.
	placeholders(t target, f Fence, event string) []string
}

// render fills in the named templates. A name may be followed by a trigger event, as in
// "trigger INSERT". A template that starts with DROP may contain several statements.
func (d *dialect) render(t target, f Fence, names ...string) []string {
	var statements []string
	for _, name := range names {
		name, event, _ := strings.Cut(name, " ")
		replacer := strings.NewReplacer(append(d.placeholders(t, f, event),
			"{{schema}}", t.pitonSchema,
			"{{id}}", t.triggerPrefix(),
			"{{table}}", t.quoted,
			"{{key}}", quoteString(t.key),
			"{{lock}}", f.Lock,
			"{{lock-text}}", quoteString(f.Lock),
			"{{mode}}", quoteString(string(f.Mode)),
			"{{now}}", d.now,
		)...)
		templates := []string{d.templates[name]}
		if strings.HasPrefix(templates[0], "DROP ") {
			templates = strings.Split(templates[0], ";\n")
		}
		for _, template := range templates {
			statements = append(statements, replacer.Replace(template))
		}
	}
	return statements
}

// fenceQuery renders a query about the fence with the given key.
func (d *dialect) fenceQuery(name, key string) string {
	return d.render(target{key: key}, Fence{}, name)[0]
}

// dropShared returns the statements that remove everything but the guard's tables.
func (d *dialect) dropShared(t target) []string {
	return append(d.render(t, Fence{}, d.dropLedgerTriggers...), d.render(t, Fence{}, "drop-shared")...)
}

// isolation returns level, except on SQLite, whose transactions are always serializable.
func (d *dialect) isolation(level sql.IsolationLevel) sql.IsolationLevel {
	if d == sqliteDialect {
		return sql.LevelDefault
	}
	return level
}

func (d *dialect) checkMode(m Mode) error {
	if slices.Contains(d.modes, m) {
		return nil
	}
	var names []string
	for _, mode := range d.modes {
		names = append(names, string(mode))
	}
	return fmt.Errorf("sqlfence: unsupported mode %q; want %s", m, strings.Join(names, ", "))
}
