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
		Postgres: {"admit", "admitted", "another", "begin", "create", "create-commits", "limits", "locked", "mark", "migrate", "outcome", "probe", "receipt", "script", "seal", "sweep-commits"},
		MySQL:    {"admitted", "begun", "bind-mariadb", "bind-mysql", "check", "close", "create", "create-commits", "done", "mark", "marked", "old-commits", "open", "outcome", "probe", "probe-commits", "script", "seal", "sweep-commits", "transaction", "unbind-mariadb", "unbind-mysql", "version"},
		SQLite:   {"admitted", "check", "create", "fenced", "leave", "mark", "probe", "script", "seal"},
	}
	for d, names := range want {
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
