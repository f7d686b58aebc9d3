package cli

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/pitonlock/piton/internal/docpage"
)

var writeReference = flag.Bool("write", false, "regenerate docs/cli.md")

// TestCLIReference checks that docs/cli.md matches the grammar. With -write it updates the page.
func TestCLIReference(t *testing.T) {
	t.Setenv("COLUMNS", "96")
	commands := newParser(new(grammar)).Model.Leaves(true)
	index := "| Command | Purpose |\n|---|---|\n"
	var pages string
	for _, c := range commands {
		anchor := strings.ReplaceAll(c.FullPath(), " ", "-")
		index += fmt.Sprintf("| [`%s`](#%s) | %s |\n", c.Path(), anchor, c.Help)
		pages += fmt.Sprintf("### %s\n\n```text\n%s```\n\n", c.FullPath(), helpPage(c.Path()))
	}
	for name, text := range map[string]string{
		"index":       index,
		"commands":    pages,
		"exit codes":  exitCodeTable(),
		"environment": environmentTable(commands),
	} {
		docpage.Check(t, "../../../../docs/cli.md", name, text, *writeReference)
	}
}

func helpPage(command string) string {
	var page strings.Builder
	parser := newParser(new(grammar))
	parser.Stdout, parser.Exit = &page, func(int) {}
	_, _ = parser.Parse(strings.Fields(command + " --help")) // fails later, since Exit returns
	return page.String()
}

func exitCodeTable() string {
	meanings := map[int]string{
		0:                "Success.",
		exitFailure:      "A statement, request or check failed, or `audit` has findings.",
		exitInconclusive: "`verify` lacks the records to decide, or `audit` could not run.",
		exitUsage:        "Invalid flag, value or URL, including a read-only or wrong kind of server.",
		exitUnavailable:  "A server is unreachable, busy or denies access.",
		exitUnknown:      "A write may have been applied. Check the data before retrying.",
		exitHeld:         "Another holder has the lock.",
		exitLost:         "The lease was lost while the command ran.",
		exitRejected:     "Storage rejected the fence: there is a newer holder.",
		exitNotRunnable:  "The command cannot be executed.",
		exitNotFound:     "The command was not found.",
	}
	table := "| Code | Meaning |\n|---|---|\n"
	for _, code := range slices.Sorted(maps.Keys(meanings)) {
		table += fmt.Sprintf("| %d | %s |\n", code, meanings[code])
	}
	return table + fmt.Sprintf("| %d+n | Signal n ended `piton` or its command. |\n", exitSignal)
}

func environmentTable(commands []*kong.Node) string {
	users := map[string][]string{} // by the first two columns
	for _, c := range commands {
		values := slices.Clone(c.Positional)
		for _, f := range c.Flags {
			if !f.Hidden {
				values = append(values, f.Value)
			}
		}
		for _, v := range values {
			for _, name := range v.Tag.Envs {
				key := fmt.Sprintf("`%s` | `%s`", name, v.ShortSummary())
				users[key] = append(users[key], c.Path())
			}
		}
	}
	table := "| Variable | Sets | Commands |\n|---|---|---|\n"
	for _, key := range slices.Sorted(maps.Keys(users)) {
		table += fmt.Sprintf("| %s | %s |\n", key, strings.Join(users[key], ", "))
	}
	return table
}
