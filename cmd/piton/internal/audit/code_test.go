package audit

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/owenrumney/go-sarif/v3/pkg/report/v210/sarif"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/vet"
	"github.com/xeipuuv/gojsonschema"
)

// treeWithAllFindings returns one finding for every rule, located in this package.
func treeWithAllFindings() *vet.Tree {
	tree := &vet.Tree{Packages: []string{"example.org/a"}, Locks: []vet.Lock{{Key: "lock:a", File: "code.go", Line: 1, Column: 1, Renewed: true, Released: true}}}
	for _, r := range vet.Rules {
		tree.Findings = append(tree.Findings, vet.Finding{
			Rule: r.Code, File: "code.go", Line: 1, Column: 9, Item: r.Item(), Severity: r.Severity(), Confidence: "sure", Sentence: r.Title,
			Interleaving: strings.Split(r.Fails, "\n"), Instead: r.Instead, URL: r.URL(),
		})
	}
	return tree
}

func TestEveryRuleHasAnItem(t *testing.T) {
	r := New(Scope{Patterns: []string{"."}}, Code(treeWithAllFindings()), nil)
	if n := len(r.Findings()); n != len(vet.Rules) {
		t.Errorf("%d findings in the report; want one for each of %d rules: some have an item that is not in the checklist", n, len(vet.Rules))
	}
	if f := r.Findings()[0]; f.Text != "package audit" {
		t.Errorf("the text of line 1 is %q", f.Text)
	}
}

func TestSARIFIsValid(t *testing.T) {
	schema, err := gojsonschema.NewSchema(gojsonschema.NewStringLoader(publishedSchema(t)))
	if err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]*Report{
		"empty":  New(Scope{}, nil, nil),
		"sample": sample(),
		"rules":  New(Scope{Patterns: []string{"."}}, Code(treeWithAllFindings()), nil),
	} {
		var b bytes.Buffer
		if err := r.SARIF(&b); err != nil {
			t.Fatal(err)
		}
		result, err := schema.Validate(gojsonschema.NewBytesLoader(b.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range result.Errors() {
			t.Errorf("%s: %s", name, e)
		}
	}
}

// publishedSchema extracts the OASIS schema from an unexported constant of go-sarif.
func publishedSchema(t *testing.T) string {
	t.Helper()
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", reflect.TypeFor[sarif.Report]().PkgPath()).Output()
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(strings.TrimSpace(string(dir)), "schema.go"), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	text, err := strconv.Unquote(file.Scope.Lookup("schema").Decl.(*ast.ValueSpec).Values[0].(*ast.BasicLit).Value)
	if err != nil || !strings.Contains(text, "SARIF) Version 2.1.0") {
		t.Fatalf("cannot find the schema: %v, %.100s", err, text)
	}
	return text
}

func TestItemWithoutEvidenceIsNotChecked(t *testing.T) {
	state := func(tree *vet.Tree, id string) (check.State, string) {
		for _, c := range New(Scope{Patterns: []string{"."}}, Code(tree), nil).Chapters {
			for _, i := range c.Items {
				if i.ID == id {
					return i.State, i.Reason
				}
			}
		}
		return "", ""
	}
	none := &vet.Tree{Packages: []string{"a"}}
	taken := &vet.Tree{Packages: []string{"a"}, Locks: []vet.Lock{{Key: "a"}}}
	held := &vet.Tree{Packages: []string{"a"}, Locks: []vet.Lock{{Key: "a", Released: true}, {Key: "b", Renewed: true}}}
	for _, c := range []struct {
		tree   *vet.Tree
		item   string
		state  check.State
		reason string
	}{
		{none, "B1", check.NotChecked, "no lock was recognized in the code"},
		{taken, "B1", check.Pass, ""},
		{taken, "B2", check.NotChecked, "no lock is released in the code"},
		{taken, "D1", check.NotChecked, "no lock is renewed in the code"},
		{held, "B2", check.Pass, ""},
		{held, "D1", check.Pass, ""},
		{held, "E1", check.NotChecked, "needs --coordinator URL"},
	} {
		if s, reason := state(c.tree, c.item); s != c.state || reason != c.reason {
			t.Errorf("%s with %v: %s (%s); want %s (%s)", c.item, c.tree.Locks, s, reason, c.state, c.reason)
		}
	}
}
