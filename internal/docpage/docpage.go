// Package docpage keeps generated sections of Markdown pages current. A section lies between two
// comments. The first names it and may give the command that regenerates it:
//
//	<!-- name: go test ./pkg -write -->
//	...
//	<!-- end -->
package docpage

import (
	"os"
	"strings"
	"testing"
)

// Check fails the test if the named section of page differs from want. If write is set, it
// updates the page instead.
func Check(tb testing.TB, page, name, want string, write bool) {
	tb.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		tb.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), "<!-- "+name)
	command, rest, begun := strings.Cut(rest, " -->\n")
	got, after, ended := strings.Cut(rest, "<!-- end -->\n")
	switch {
	case !found || !begun || !ended:
		tb.Fatalf("%s has no section %s: want a line <!-- %s --> and then <!-- end -->", page, name, name)
	case got == want:
	case !write:
		tb.Errorf("%s: section %s is out of date; run%s", page, name, command)
	default:
		text := before + "<!-- " + name + command + " -->\n" + want + "<!-- end -->\n" + after
		if err := os.WriteFile(page, []byte(text), 0o666); err != nil {
			tb.Fatal(err)
		}
	}
}
