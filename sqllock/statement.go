package sqllock

import (
	"context"
	"database/sql"
	_ "embed"
	"regexp"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/sqlfile"
)

var (
	//go:embed postgres.sql
	postgresSQL string
	//go:embed mysql.sql
	mysqlSQL string
	//go:embed sqlite.sql
	sqliteSQL string

	includePattern     = regexp.MustCompile(`\{\{[a-z-]+\}\}`)
	placeholderPattern = regexp.MustCompile(`:[1-9]`)
)

// querier is the part of *sql.DB that the coordinator uses.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// statement is SQL text in the driver's placeholder syntax.
type statement struct {
	text     string
	argIndex []int // the argument for each "?"; unused on PostgreSQL
}

// loadStatements parses a dialect's SQL file. The MySQL and SQLite files number their placeholders
// (:1, :2) so that an argument can be used twice; drivers need "?".
func loadStatements(d Dialect, strict bool) map[string]statement {
	files := map[Dialect]string{Postgres: postgresSQL, MySQL: mysqlSQL, SQLite: sqliteSQL}
	texts := sqlfile.Named(files[d])
	if strict {
		rewriteForStrictExpiry(d, texts)
	}
	statements := map[string]statement{}
	for name, text := range texts {
		text = includePattern.ReplaceAllStringFunc(text, func(include string) string {
			return texts[strings.Trim(include, "{}")]
		})
		var argIndex []int
		text = placeholderPattern.ReplaceAllStringFunc(text, func(placeholder string) string {
			argIndex = append(argIndex, int(placeholder[1]-'1'))
			return "?"
		})
		statements[name] = statement{text, argIndex}
	}
	return statements
}

// bind returns the named statement and its arguments in placeholder order.
func (c *Coordinator) bind(name string, args []any) (string, []any) {
	s := c.statements[name]
	if c.dialect == Postgres {
		return s.text, args
	}
	if c.dialect == SQLite {
		args = append(slices.Clip(args), c.clock.Now(), c.clock.BootID)
	}
	bound := make([]any, len(s.argIndex))
	for i, n := range s.argIndex {
		bound[i] = args[n]
		if text, ok := args[n].(string); ok && c.dialect == MySQL {
			bound[i] = []byte(text) // compare bytes, whatever the connection's character set
		}
	}
	return s.text, bound
}

func (c *Coordinator) queryRow(ctx context.Context, name string, args ...any) *sql.Row {
	text, args := c.bind(name, args)
	return c.db.QueryRowContext(ctx, text, args...)
}

func (c *Coordinator) query(ctx context.Context, name string, args ...any) (*sql.Rows, error) {
	text, args := c.bind(name, args)
	return c.db.QueryContext(ctx, text, args...)
}

// exec runs the named statement and returns the number of rows affected.
func (c *Coordinator) exec(ctx context.Context, name string, args ...any) (int64, error) {
	text, args := c.bind(name, args)
	result, err := c.db.ExecContext(ctx, text, args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}
