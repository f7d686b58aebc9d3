package check

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/pitonlock/piton/internal/connect"
)

// Database returns a Func that opens a SQL database, loads its settings and applies the rules.
func Database[S any](rules []Rule[S], load func(context.Context, *sql.DB) (S, error)) Func {
	return func(ctx context.Context, t connect.Target) (results []Result, problems []error) {
		db, _, err := connect.OpenDB(ctx, t)
		if err != nil {
			return Abort(rules, t, err)
		}
		defer db.Close()
		server, err := load(ctx, db)
		if err != nil {
			problems = append(problems, fmt.Errorf("%s %s: %w", t.Role, Where(t), err))
		}
		return Apply(ctx, rules, Subject[S]{Where(t), server, err}), problems
	}
}

// ScanPairs calls f for each row of a query that returns two text columns.
func ScanPairs(ctx context.Context, db *sql.DB, query string, f func(first, second string)) error {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var first, second string
		if err := rows.Scan(&first, &second); err != nil {
			return err
		}
		f(first, second)
	}
	return rows.Err()
}
