package vet

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/packages"
)

// A line is one of a file of testdata.
type line struct {
	file string
	n    int
}

func (l line) String() string { return fmt.Sprintf("%s:%d", l.file, l.n) }

// findings are those of all rules on all of testdata: no rule may speak where another's
// examples are. Everything is read and checked once.
var findings = sync.OnceValues(func() (map[line][]string, error) {
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	var path, patterns []string
	dirs, _ := filepath.Glob("*/testdata")
	for _, dir := range append(dirs, "testdata") {
		path = append(path, filepath.Join(here, dir))
	}
	for _, p := range path {
		names, _ := filepath.Glob(filepath.Join(p, "src", "*", "*", "*.go"))
		for _, name := range names {
			pkg, _ := filepath.Rel(filepath.Join(p, "src"), filepath.Dir(name))
			patterns = append(patterns, filepath.ToSlash(pkg))
		}
	}
	pkgs, err := packages.Load(&packages.Config{
		Mode: packages.LoadAllSyntax, Dir: here, //nolint:staticcheck // what checker.Analyze asks for
		Env: append(os.Environ(), "GOPATH="+strings.Join(path, string(os.PathListSeparator)), "GO111MODULE=off", "GOWORK=off", "GOFLAGS="),
	}, patterns...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(pkgs) > 0 {
		return nil, fmt.Errorf("testdata does not compile")
	}
	graph, err := checker.Analyze(Analyzers(), pkgs, nil)
	if err != nil {
		return nil, err
	}
	all := map[line][]string{}
	for _, act := range graph.Roots {
		if act.Err != nil {
			return nil, act.Err
		}
		for _, d := range act.Diagnostics {
			pos := act.Package.Fset.Position(d.Pos)
			at := line{pos.Filename, pos.Line}
			all[at] = append(all[at], d.Message)
		}
	}
	return all, nil
})

var (
	wants   = regexp.MustCompile("// want (.*)")
	quoteds = regexp.MustCompile("`[^`]*`")
)

// Each example says by "// want `REGEXP`" what is found in its line, by any rule.
func TestLongExamples(t *testing.T) {
	found, err := findings()
	if err != nil {
		t.Fatal(err)
	}
	here, _ := os.Getwd()
	files, _ := filepath.Glob(filepath.Join(here, "*/testdata/src/*/*/*.go"))
	own, _ := filepath.Glob(filepath.Join(here, "testdata/src/*/*/*.go"))
	for _, file := range append(files, own...) {
		name, _ := filepath.Rel(here, file)
		t.Run(strings.ReplaceAll(strings.TrimSuffix(name, ".go"), "/testdata/src", ""), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for i, l := range strings.Split(string(text), "\n") {
				at := line{file, i + 1}
				want := []string{}
				if m := wants.FindStringSubmatch(l); m != nil {
					want = quoteds.FindAllString(m[1], -1)
				}
				compare(t, at, found[at], want)
			}
		})
	}
}

func compare(t *testing.T, at line, found, want []string) {
	t.Helper()
	rest := append([]string(nil), found...)
	for _, w := range want {
		pattern, _ := strconv.Unquote(w)
		hit := false
		for i, f := range rest {
			if regexp.MustCompile(pattern).MatchString(f) {
				rest, hit = append(rest[:i], rest[i+1:]...), true
				break
			}
		}
		if !hit {
			t.Errorf("%s:%d: want %s; found %q", filepath.Base(at.file), at.n, w, found)
		}
	}
	for _, f := range rest {
		t.Errorf("%s:%d: not wanted: %s", filepath.Base(at.file), at.n, f)
	}
}
