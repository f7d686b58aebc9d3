// Package guardsql holds the driver-independent parts of sqlguard and pgxguard: SQL statements,
// validation, server-side timeouts, errors and commit receipts.
package guardsql

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/internal/sqlfile"
)

//go:embed postgres.sql
var postgres string

//go:embed mysql.sql
var mysql string

//go:embed sqlite.sql
var sqlite string

// The statements of each dialect, by name.
var (
	Postgres = expandIncludes(sqlfile.Named(postgres))
	MySQL    = sqlfile.Named(mysql)
	SQLite   = sqlfile.Named(sqlite)
)

// expandIncludes replaces each {{name}} with the statement of that name.
func expandIncludes(named map[string]string) map[string]string {
	// "admitted" itself includes "lock-mark", so it is expanded first.
	for _, part := range []string{"create", "create-commits", "admitted", "lock-mark"} {
		for whole := range named {
			named[whole] = strings.ReplaceAll(named[whole], "{{"+part+"}}", named[part])
		}
	}
	return named
}

// DDL returns the CREATE TABLE statements among a dialect's statements.
func DDL(statements map[string]string) string {
	ddl := statements["create"] + ";\n"
	if commits, ok := statements["create-commits"]; ok {
		ddl += commits + ";\n"
	}
	return ddl
}

// Package is the name of the calling guard package. It prefixes error messages.
type Package string

// MigratePostgres creates the guard's tables if they are missing, running statements with exec.
func (p Package) MigratePostgres(exec func(statement string) error) error {
	const unsafeConfiguration = "PIT02" // raised by the migration, with its own explanation
	err := exec(Postgres["migrate"])
	if sqlerr.State(err) == unsafeConfiguration {
		return fmt.Errorf("%s: migrate: %w", p, err)
	}
	// A failed migration does not matter if another process has created the tables.
	if probeErr := exec(Postgres["probe"]); probeErr != nil {
		if err == nil {
			err = probeErr
		}
		return p.MigrateError("piton_marks and piton_commits", err)
	}
	_ = exec(Postgres["sweep-commits"]) // best effort: the next Migrate tries again
	return nil
}

// MigrateError explains a failure to create the named tables.
func (p Package) MigrateError(tables string, err error) error {
	if sqlerr.Forbidden(err) {
		return fmt.Errorf("%s: migrate: the user may not create or read %s; "+
			"have an administrator run Guard.DDL and grant SELECT, INSERT and UPDATE: %w", p, tables, err)
	}
	return fmt.Errorf("%s: migrate: creating %s: %w", p, tables, err)
}

// MaxHolderBytes is the longest holder ID that piton_marks can store.
const MaxHolderBytes = 512

// Validate returns an error if f cannot be stored in piton_marks.
func (p Package) Validate(f piton.Fence) error {
	if err := piton.ValidateLock(f.Lock); err != nil {
		return err
	}
	if f.Token < 1 || f.Token > piton.MaxToken {
		return fmt.Errorf("%s: token %d of lock %q is outside 1..%d", p, f.Token, f.Lock, piton.MaxToken)
	}
	if f.Holder == "" || len(f.Holder) > MaxHolderBytes || strings.ContainsRune(f.Holder, 0) {
		return fmt.Errorf("%s: the holder of lock %q has %d bytes; want 1 to %d without NUL",
			p, f.Lock, len(f.Holder), MaxHolderBytes)
	}
	return nil
}

// SortFences validates fences and returns them sorted by lock name, without duplicates. Locking
// high-water marks in a fixed order prevents deadlocks.
func (p Package) SortFences(fences []piton.Fence) ([]piton.Fence, error) {
	if len(fences) == 0 {
		return nil, fmt.Errorf("%s: at least one fence is required", p)
	}
	sorted := slices.Clone(fences)
	slices.SortFunc(sorted, func(a, b piton.Fence) int { return strings.Compare(a.Lock, b.Lock) })
	for i, f := range sorted {
		if err := p.Validate(f); err != nil {
			return nil, err
		}
		if i > 0 && f.Lock == sorted[i-1].Lock && f != sorted[i-1] {
			return nil, fmt.Errorf("%s: two different fences for lock %q (tokens %d and %d); pass only one",
				p, f.Lock, sorted[i-1].Token, f.Token)
		}
	}
	return slices.Compact(sorted), nil
}
