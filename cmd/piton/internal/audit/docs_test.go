package audit

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/docpage"
)

func TestPageShowsTheChecklist(t *testing.T) {
	table := "| | | seen in |\n|---|---|---|\n"
	for _, c := range Checklist {
		table += fmt.Sprintf("| **%s** | **%s** | |\n", c.ID, c.Title)
		for _, i := range c.Items {
			var in []string
			for name, input := range map[string]inputs{"code": inCode, "servers": inCoordinator, "tables": inStorage} {
				if i.inputs&input != 0 {
					in = append(in, name)
				}
			}
			slices.Sort(in)
			table += fmt.Sprintf("| %s | %s | %s |\n", i.ID, i.Title, cmp.Or(strings.Join(in, ", "), "by hand"))
		}
	}
	docpage.Check(t, "../../../../docs/audit.md", "checklist", table, *write)
}

func TestPageShowsTheServerChecks(t *testing.T) {
	var page, links strings.Builder
	section := func(title string, rules []check.Rule[any]) {
		if len(rules) == 0 {
			return
		}
		fmt.Fprintf(&page, "\n## %s\n\n| Check | Item | Fails if | Setting | Privilege |\n|---|---|---|---|---|\n", title)
		for _, r := range rules {
			fmt.Fprintf(&page, "| [%s] | %s | %s | %s | %s |\n", r.ID, r.Item, r.Title, codeCell(r.Setting), codeCell(r.Privilege))
			fmt.Fprintf(&links, "[%s]: %s\n", r.ID, parseSource(r.Source).URL)
		}
	}
	for _, b := range connect.Backends() {
		section(b.Name, check.Rules(b.Name))
	}
	section("Tables", check.Describe(tableRules))
	docpage.Check(t, "../../../../docs/server-checks.md", "checks", page.String()+"\n"+links.String()+"\n", *write)
}

func codeCell(text string) string {
	if text == "" {
		return ""
	}
	return "`" + strings.ReplaceAll(text, "|", `\|`) + "`"
}

func allServerRules() []check.Rule[any] {
	rules := check.Describe(tableRules)
	for _, b := range connect.Backends() {
		rules = append(rules, check.Rules(b.Name)...)
	}
	return rules
}

func TestServerRulesAreComplete(t *testing.T) {
	items := New(Scope{}, nil, nil).items()
	seen := map[string]bool{}
	for _, r := range allServerRules() {
		if seen[r.ID] {
			t.Errorf("duplicate ID %s", r.ID)
		}
		seen[r.ID] = true
		if !slices.ContainsFunc(items, func(i Item) bool { return i.ID == r.Item }) {
			t.Errorf("%s: item %q is not in the checklist", r.ID, r.Item)
		}
		required := []string{r.Title, r.Impact, r.Fix, string(r.Severity)}
		if slices.Contains(required, "") || !strings.Contains(r.Source, ": https://") {
			t.Errorf("incomplete rule: %+v", r)
		}
	}
}

func TestEveryServerRuleIsTestedBothWays(t *testing.T) {
	var tests strings.Builder
	files, _ := filepath.Glob("../../../../*/checks_test.go")
	for _, file := range append(files, "tables_test.go", "servers_test.go") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests.Write(text)
	}
	for _, r := range allServerRules() {
		for _, state := range []string{"Pass", "Fail"} {
			if call := fmt.Sprintf("checktest.%s(%q", state, r.ID); !strings.Contains(tests.String(), call) {
				t.Errorf("no test calls %s, ...)", call)
			}
		}
	}
}
