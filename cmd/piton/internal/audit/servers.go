package audit

import (
	"context"
	"fmt"
	"slices"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
)

// Targets are the servers and tables to check. An empty URL is skipped.
type Targets struct {
	Coordinator string
	Storage     string
	Tables      []string // in Storage, named as in SQL: accounts, billing.accounts
}

// Check runs the server and table checks. Its results are those of a [check.Func].
func (t Targets) Check(ctx context.Context) (results []check.Result, problems []error) {
	if t.Coordinator != "" && t.Coordinator != t.Storage {
		results, problems = check.Server(ctx, connect.Target{Role: connect.Coordinator, URL: t.Coordinator})
	}
	if t.Storage == "" {
		return results, problems
	}
	storageResults, storageProblems := check.Run(ctx, connect.Target{Role: connect.Storage, URL: t.Storage}, t.checkStorage)
	return append(results, storageResults...), append(problems, storageProblems...)
}

func (t Targets) checkStorage(ctx context.Context, storage connect.Target) ([]check.Result, []error) {
	if err := connect.RequireExisting(storage.Role, storage.URL); err != nil {
		return check.Abort(tableRules, storage, err)
	}
	db, dialect, err := connect.OpenDB(ctx, storage)
	if err != nil {
		b, _ := connect.Lookup(storage) // an unknown backend has no rules
		return check.Abort(slices.Concat(check.Rules(b.Name), check.Describe(tableRules)), storage, err)
	}
	defer db.Close()
	results, problems := check.Server(ctx, storage)
	if len(t.Tables) == 0 {
		return append(results, check.Skip(tableRules, "no table was named; pass --table")...), problems
	}
	tables := loadTables(ctx, db, dialect, t.Tables)
	for _, table := range tables {
		if table.Err != nil {
			problems = append(problems, fmt.Errorf("storage %s: %w", check.Where(storage), table.Err))
		}
	}
	return append(results, check.Apply(ctx, tableRules, tables...)...), problems
}
