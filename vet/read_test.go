package vet

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pitonlock/piton/vet/rule"
	"golang.org/x/tools/go/analysis"
)

// The test binary is the tool that go vet runs.
func TestMain(m *testing.M) {
	Tool()
	os.Exit(m.Run())
}

// module makes one of these files, and goes there.
func module(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", "")
	t.Setenv("GOPROXY", "off")
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	files["go.mod"] = "module worker\n\ngo 1.26\n"
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

const nightly = `package worker

type Redis interface {
	SetNX(key, value string, seconds int) (bool, error)
	Del(keys ...string) error
}

func Nightly(rdb Redis, holder string, work func()) error {
	taken, err := rdb.SetNX("lock:nightly", holder, 30)
	if err != nil || !taken {
		return err
	}
	defer rdb.Del("lock:nightly")
	work()
	return nil
}
`

func (t *Tree) String() string {
	var b strings.Builder
	for _, f := range t.Findings {
		fmt.Fprintf(&b, "%s:%d %s\n", f.File, f.Line, f.Rule)
	}
	for _, l := range t.Locks {
		fmt.Fprintf(&b, "%s:%d %s\n", l.File, l.Line, l.Key)
	}
	fmt.Fprintln(&b, t.Packages)
	for _, p := range t.Problems {
		fmt.Fprintf(&b, "%s: %s\n", p.Package, p.Reason)
	}
	return b.String()
}

// A package that does not compile has findings all the same, and is a problem.
func TestReadWhatDoesNotCompile(t *testing.T) {
	module(t, map[string]string{
		"sound/a.go":      nightly,
		"sound/a_test.go": "package worker_test\n",
		"broken/a.go":     strings.Replace(nightly, "work()\n", "work()\n\tforgotten()\n", 1),
		"unclosed/a.go":   "package unclosed\n\nfunc F( {}\n",
		"missing/a.go":    "package missing\n\nimport _ \"example.org/gone\"\n",
		"tests/a.go":      "package tests\n",
		"tests/a_test.go": "package tests\n\nimport _ \"example.org/gone\"\n",
	})
	tree, err := Read(t.Context(), "", "./...", "./nowhere")
	if err != nil {
		t.Fatal(err)
	}
	want := `broken/a.go:13 1b
sound/a.go:13 1b
broken/a.go:9 lock:nightly
sound/a.go:9 lock:nightly
[worker/broken worker/missing worker/sound worker/tests worker/unclosed]
./nowhere: stat ` + wd(t) + `/nowhere: directory not found
worker/broken: broken/a.go:15:2: undefined: forgotten
worker/missing: no required module provides package example.org/gone
worker/tests: no required module provides package example.org/gone
worker/unclosed: unclosed/a.go:3:9: expected ')', found '{'
`
	if tree.String() != want {
		t.Errorf("read\n%s\nwant\n%s", tree, want)
	}
}

func wd(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// Types that are missing surprise rules. One that panics is named, and the others go on.
func TestARuleThatPanics(t *testing.T) {
	module(t, map[string]string{"a.go": strings.Replace(nightly, "work()\n", "work()\n\tforgotten()\n", 1)})
	old := Rules
	defer func() { Rules = old }()
	Rules = append(slices.Clone(old), &rule.Rule{Name: "surprised", Code: "9z", Analyzer: &analysis.Analyzer{
		Name: "surprised", Doc: "panics", Run: func(*analysis.Pass) (any, error) { panic("no type") },
	}})
	tree, err := Read(t.Context(), "", "./...")
	if err != nil {
		t.Fatal(err)
	}
	want := `a.go:13 1b
a.go:9 lock:nightly
[worker]
worker: a.go:15:2: undefined: forgotten
worker: the rule surprised failed: no type
`
	if tree.String() != want {
		t.Errorf("read\n%s\nwant\n%s", tree, want)
	}
}

func TestNothingToRead(t *testing.T) {
	module(t, map[string]string{"doc/readme.md": "text\n"})
	for _, c := range []struct{ pattern, want string }{
		{"./...", "there are no Go files in ./..."},
		{"./doc", "no Go files in " + wd(t) + "/doc"},
		{"./nowhere", "directory not found"},
	} {
		if _, err := Read(t.Context(), "", c.pattern); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("Read(%s): %v; want %q in one line", c.pattern, err, c.want)
		}
	}
	if err := os.WriteFile("go.mod", []byte("modul worker\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(t.Context(), "", "./..."); err == nil || !strings.Contains(err.Error(), "go.mod:1: unknown") || strings.Contains(err.Error(), "\n") {
		t.Errorf("with a broken go.mod: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Read(ctx, "", "./..."); err == nil {
		t.Error("read despite the cancelled context")
	}
}

// Who takes turns by an interface has a lock if a package that he does not know has one behind
// such methods, whatever they are called.
func TestLongALockWithoutAName(t *testing.T) {
	files := map[string]string{
		"port/a.go": `package port

import "context"

type Sections interface {
	Begin(ctx context.Context, name string) (bool, error)
	Finish(ctx context.Context, name string) error
}
`,
		"billing/a.go": `package billing

import (
	"context"

	"worker/port"
)

func Run(ctx context.Context, s port.Sections, work func() error) error {
	first, err := s.Begin(ctx, "invoices")
	if err != nil || !first {
		return err
	}
	defer s.Finish(ctx, "invoices")
	return work()
}
`,
		"store/a.go": `package store

import "context"

type Redis interface {
	SetNX(ctx context.Context, key, value string, seconds int) (bool, error)
	Del(ctx context.Context, keys ...string) error
}

type Store struct{ Redis Redis }

func (s *Store) Begin(ctx context.Context, name string) (bool, error) {
	return s.Redis.SetNX(ctx, "app:"+name, "1", 30)
}

func (s *Store) Finish(ctx context.Context, name string) error {
	return s.Redis.Del(ctx, "app:"+name)
}
`,
	}
	module(t, files)
	tree, err := Read(t.Context(), "", "./...")
	if err != nil {
		t.Fatal(err)
	}
	want := "billing/a.go:14 7a\nstore/a.go:13 8a\nstore/a.go:17 1b\n[worker/billing worker/port worker/store]\n"
	if tree.String() != want {
		t.Errorf("read\n%s\nwant\n%s", tree, want)
	}

	// Greeting whoever comes first excludes nobody.
	files["billing/a.go"] = strings.Replace(files["billing/a.go"], "err != nil || !first", "err != nil", 1)
	module(t, files)
	if tree, err = Read(t.Context(), "", "./..."); err != nil || len(tree.Findings) > 0 {
		t.Errorf("without a lock: %v\n%s", err, tree)
	}
}
