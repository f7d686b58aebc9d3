package vet

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var write = flag.Bool("write", false, "write docs/audit.md")

const page = "../docs/audit.md"

// docs/audit.md is made from the doc.go of each rule and from its examples, which
// TestLongExamples compiles and checks.
func TestThePageShowsTheRules(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	intro, _, ok := strings.Cut(string(text), "\n## The rules\n")
	if !ok {
		t.Fatalf("%s has no heading \"The rules\"", page)
	}
	want := intro + "\n" + rules(t)
	if *write {
		if err := os.WriteFile(page, []byte(want), 0o666); err != nil {
			t.Fatal(err)
		}
		return
	}
	if string(text) != want {
		t.Errorf("%s does not say what the rules do: go test ./vet -write", page)
	}
}

func rules(t *testing.T) string {
	var b bytes.Buffer
	found, all, silent := counts(t)
	fmt.Fprintf(&b, "## The rules\n\nOn the right, how many of the mistakes in `vet/testdata` a rule finds; what it misses there is marked with `missed`. In %d programs without one of these mistakes, no rule reports anything. `go test ./vet` counts again.\n\n", silent)
	b.WriteString("| | | | found |\n|---|---|---|---|\n")
	for _, r := range Rules {
		fmt.Fprintf(&b, "| [%s](#%s) | `%s` | %s | %d/%d |\n", r.Code, r.Code, r.Name, r.Title, found[r.Code], all[r.Code])
	}
	for _, r := range Rules {
		fmt.Fprintf(&b, "\n### <a id=\"%s\"></a>%s: %s\n\n%s\n\n```\n%s\n```\n\n", r.Code, r.Code, r.Title, r.Why, r.Fails)
		fmt.Fprintf(&b, "Wrong:\n\n```go\n%s\n```\n\nRight:\n\n```go\n%s\n```\n\nSource: %s\n", example(t, r.Name, "wrong"), example(t, r.Name, "right"), r.Source)
	}
	return b.String()
}

var (
	marks = regexp.MustCompile("// (want|missed) (.*)")
	codes = regexp.MustCompile("([0-9X][0-9a-z])(?:, [a-z]+.\\))?`")
)

// counts are those of the mistakes that are found, of all in the examples, and of the
// programs without one. TestLongExamples sees that this is so.
func counts(t *testing.T) (found, all map[string]int, silent int) {
	found, all = map[string]int{}, map[string]int{}
	var files []string
	for _, pattern := range []string{"*/testdata/src/*/*/*.go", "testdata/src/broken/*/*.go", "testdata/src/right/*/*.go", "testdata/src/silent/*/*.go"} {
		names, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, names...)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines := marks.FindAllStringSubmatch(string(text), -1)
		if len(lines) == 0 && !strings.Contains(name, "broken") {
			silent++
		}
		for _, line := range lines {
			for _, code := range codes.FindAllStringSubmatch(line[2], -1) {
				all[code[1]]++
				if line[1] == "want" {
					found[code[1]]++
				}
			}
		}
	}
	return found, all, silent
}

var (
	header = regexp.MustCompile(`(?s)^package \w+\n\n(import \(.*?\n\)\n\n)?`)
	want   = regexp.MustCompile(" +// want .*?([0-9X][0-9a-z])(?:, .*)?`.*")
)

// example is the file of an example without its header; of what is wanted, the codes
// are left.
func example(t *testing.T, rule, kind string) string {
	text, err := os.ReadFile(filepath.Join(rule, "testdata/src", rule, kind, kind+".go"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(want.ReplaceAllString(header.ReplaceAllString(string(text), ""), " // $1"))
}

// Each rule finds its own wrong example, and the right one is right.
func TestEachRuleHasExamples(t *testing.T) {
	for _, r := range Rules {
		if text := example(t, r.Name, "right"); strings.Contains(text, "want") {
			t.Errorf("the right example of %s has findings", r.Code)
		}
		file, err := os.ReadFile(filepath.Join(r.Name, "testdata/src", r.Name, "wrong/wrong.go"))
		if err != nil || !bytes.Contains(file, []byte(`\(`+r.Code+`, `)) {
			t.Errorf("the wrong example of %s does not want it: %v", r.Code, err)
		}
		if n := strings.Count(r.Fails, "\n") + 1; n != 3 {
			t.Errorf("%s fails in %d lines; want 3", r.Code, n)
		}
	}
}
