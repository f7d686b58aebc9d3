package sqlguard

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// Every dialect has the statements that the code looks up by name.
func TestStatements(t *testing.T) {
	want := map[Dialect][]string{
		Postgres: {"admit", "admitted", "admit-untimed", "admit-first", "create", "session-timeouts", "lock-mark", "mark", "migrate", "probe", "script", "seal", "create-commits", "outcome", "receipt", "sweep-commits"},
		MySQL:    {"admitted", "open-receipt", "configure-mariadb", "configure-mysql", "check", "read-only", "create", "create-commits", "finish-receipt", "mark", "and-admitted", "old-commits", "read-write", "outcome", "probe", "probe-commits", "script", "seal", "sweep-commits", "transaction", "restore-mariadb", "restore-mysql", "version"},
		SQLite:   {"admitted", "check", "create", "has-triggers", "clear-admitted", "mark", "probe", "script", "seal"},
	}
	for d, names := range want {
		slices.Sort(names)
		if got := slices.Sorted(maps.Keys(statements[d])); !slices.Equal(got, names) {
			t.Errorf("%v has the statements %q; want %q", d, got, names)
		}
		for name, statement := range statements[d] {
			if statement == "" || strings.Contains(statement, "--") {
				t.Errorf("%v %s: %q; want a statement without comments", d, name, statement)
			}
		}
	}
}
