package sqlfence

import (
	"slices"
	"testing"

	"github.com/pitonlock/piton/sqlguard"
)

func TestSplitTableName(t *testing.T) {
	for name, want := range map[string][]string{
		`t`:            {"t"},
		`s.t`:          {"s", "t"},
		`"a.b"."c""d"`: {"a.b", `c"d`},
		"`a`.b":        {"a", "b"},
		`Odd name`:     {"Odd name"},
		``:             nil,
		`a.`:           nil,
		`.a`:           nil,
		`a.b.c`:        nil,
		`"a`:           nil,
		`"a"b`:         nil,
		`""`:           nil,
		`a\b`:          nil,
	} {
		got, err := splitTableName(name)
		if !slices.Equal(got, want) && err == nil || (want == nil) != (err != nil) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

// An accepted expression cannot escape its enclosing parentheses.
func FuzzExpressionsStayInside(f *testing.F) {
	for _, seed := range []string{"'a' || b", "f(a, 'x)')", "a) || (b", "'", "a -- b", `"a""b"`, "/*", "a;b", "$1", "a, b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if checkExpression(text) != nil {
			return
		}
		depth, quote := 0, rune(0)
		for _, r := range text {
			switch {
			case quote != 0:
				if r == quote {
					quote = 0
				}
			case r == '\'' || r == '"' || r == '`':
				quote = r
			case r == '(':
				depth++
			case r == ')':
				depth--
			case r == ';' || r == ',' && depth == 0:
				t.Errorf("%q was accepted", text)
			}
			if depth < 0 {
				t.Fatalf("%q was accepted", text)
			}
		}
		if depth != 0 || quote != 0 {
			t.Errorf("%q was accepted", text)
		}
	})
}

func TestNewRejectsNilDB(t *testing.T) {
	if _, err := New(nil, sqlguard.Postgres); err == nil {
		t.Error("a nil database was accepted")
	}
}
