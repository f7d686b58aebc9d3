package rules

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	root   = "../.."
	module = "github.com/pitonlock/piton"
)

// source is one Go file of any module of the repository.
type source struct {
	path string // from the root, with slashes
	text []byte
	ast  *ast.File
}

func (s source) test() bool   { return strings.HasSuffix(s.path, "_test.go") }
func (s source) dir() string  { return filepath.ToSlash(filepath.Dir(s.path)) }
func (s source) lines() int   { return bytes.Count(s.text, []byte("\n")) }
func (s source) leaf() string { return leafOf(s.dir()) }

func (s source) imports() []string {
	var paths []string
	for _, i := range s.ast.Imports {
		path, _ := strconv.Unquote(i.Path.Value)
		paths = append(paths, path)
	}
	return paths
}

// leafOf names the module that a directory belongs to, "" for the root.
func leafOf(dir string) string {
	for ; dir != "." && dir != "/"; dir = filepath.ToSlash(filepath.Dir(dir)) {
		if _, err := os.Stat(filepath.Join(root, dir, "go.mod")); err == nil {
			return dir
		}
	}
	return ""
}

// readFiles returns the contents of all files with the given extensions, by path from the root.
func readFiles(t *testing.T, extensions ...string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata") {
			return filepath.SkipDir // testdata breaks the rules on purpose
		}
		if !slices.Contains(extensions, filepath.Ext(path)) {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		files[filepath.ToSlash(rel)] = string(text)
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("read %d files: %v", len(files), err)
	}
	return files
}

// parsed caches the result of sources. The tests run sequentially.
var parsed []source

func sources(t *testing.T) []source {
	t.Helper()
	if parsed != nil {
		return parsed
	}
	for path, text := range readFiles(t, ".go") {
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, source{path, []byte(text), file})
	}
	return parsed
}

func TestRootHasNoDependencies(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(text, []byte("require")) {
		t.Errorf("the root's go.mod has a require:\n%s", text)
	}
}

// Root <- leaves <- commands, examples, e2e and benchmarks. Leaves never import one another.
func TestImportsPointOneWay(t *testing.T) {
	tops := []string{"cmd/piton", "internal/e2e", "internal/bench", "examples", "lab", "lab/peers"}
	for _, s := range sources(t) {
		for _, path := range s.imports() {
			dir, ours := strings.CutPrefix(path, module)
			dir = strings.TrimPrefix(dir, "/")
			switch {
			case !ours && s.leaf() == "" && strings.Contains(strings.Split(path, "/")[0], "."):
				t.Errorf("%s, in the root module, imports %s", s.path, path)
			case !ours || leafOf(dir) == "" || leafOf(dir) == s.leaf():
			case leafOf(dir) == "lab" && (s.leaf() == "cmd/piton" || s.leaf() == "lab/peers"):
			case slices.Contains(tops, leafOf(dir)):
				t.Errorf("%s imports %s, which nothing may import", s.path, path)
			case !slices.Contains(tops, s.leaf()):
				t.Errorf("%s imports %s, another leaf", s.path, path)
			}
		}
	}
}

func TestFilesAreShort(t *testing.T) {
	for _, s := range sources(t) {
		most := 400
		if s.test() {
			most = 600
		}
		if s.lines() > most {
			t.Errorf("%s has %d lines; want at most %d", s.path, s.lines(), most)
		}
	}
}

// Sleeping makes tests flaky, except in a synctest bubble, where time is simulated.
func TestTestsDoNotSleep(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() && !slices.Contains(s.imports(), "testing/synctest") && calls(s.ast, "time", "Sleep") {
			t.Errorf("%s calls time.Sleep", s.path)
		}
	}
}

// NoSharedClock: a time that is never converted to a number cannot be compared across machines.
func TestNoWallClockReads(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() || strings.HasPrefix(s.path, "cmd/") || strings.HasPrefix(s.path, "lab/") || strings.HasPrefix(s.path, "internal/") {
			continue
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "Unix") {
				t.Errorf("%s uses %s", s.path, sel.Sel.Name)
			}
			return true
		})
	}
}

func calls(file *ast.File, pkg, name string) bool {
	found := false
	ast.Inspect(file, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == name {
			if id, ok := sel.X.(*ast.Ident); ok && id.Name == pkg {
				found = true
			}
		}
		return !found
	})
	return found
}

// A coordinator's tests call locktest.Run; a guard's call guardtest.Run, in its
// own package or, where that needs drivers, in internal/e2e.
func TestEveryDriverRunsConformanceSuite(t *testing.T) {
	all := sources(t)
	runs := func(dir, suite string) bool {
		return slices.ContainsFunc(all, func(s source) bool {
			near := s.dir() == dir || s.leaf() == "internal/e2e" && slices.Contains(s.imports(), module+"/"+dir)
			return s.test() && near && calls(s.ast, suite, "Run")
		})
	}
	drivers := map[string]bool{}
	for _, s := range all {
		dir := s.dir()
		suite := ""
		switch {
		case dir == "internal/clock":
			continue
		case strings.HasSuffix(dir, "lock"):
			suite = "locktest"
		case strings.HasSuffix(dir, "guard"):
			suite = "guardtest"
		default:
			continue
		}
		if !drivers[dir] && !runs(dir, suite) {
			t.Errorf("no test of %s calls %s.Run", dir, suite)
		}
		drivers[dir] = true
	}
	if len(drivers) < 4 {
		t.Errorf("found only the drivers %v", drivers)
	}
}

func TestRootAPIIsSmall(t *testing.T) {
	const most = 50
	var names []string
	for _, s := range sources(t) {
		if s.dir() != "." || s.test() {
			continue
		}
		names = append(names, exported(s.ast)...)
	}
	// The Event and Reason constants do not count separately from their types.
	names = slices.DeleteFunc(names, func(n string) bool {
		return strings.HasPrefix(n, "Event") && n != "Event" && n != "EventKind" || strings.HasPrefix(n, "Reason") && n != "Reason"
	})
	if len(names) >= most {
		slices.Sort(names)
		t.Errorf("the root exports %d names; want fewer than %d: %v", len(names), most, names)
	}
}

// exported lists the exported names that a file declares, without methods.
func exported(file *ast.File) []string {
	var names []string
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				names = append(names, d.Name.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					names = append(names, spec.Name.Name)
				case *ast.ValueSpec:
					for _, id := range spec.Names {
						names = append(names, id.Name)
					}
				}
			}
		}
	}
	return slices.DeleteFunc(names, func(n string) bool { return !ast.IsExported(n) })
}

func TestEveryExportedNameIsDocumented(t *testing.T) {
	for _, s := range sources(t) {
		if s.test() || strings.Contains(s.path, "cmd/") || strings.Contains(s.path, "examples/") {
			continue
		}
		for _, d := range s.ast.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && d.Doc == nil && !method(d) {
					t.Errorf("%s: %s has no doc comment", s.path, d.Name.Name)
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					ts, ok := spec.(*ast.TypeSpec)
					if ok && ts.Name.IsExported() && d.Doc == nil && ts.Doc == nil {
						t.Errorf("%s: type %s has no doc comment", s.path, ts.Name.Name)
					}
				}
			}
		}
	}
}

// method reports whether d is a method that needs no doc comment, because its receiver is
// unexported or it implements a standard interface.
func method(d *ast.FuncDecl) bool {
	if d.Recv == nil {
		return false
	}
	typ := d.Recv.List[0].Type
	if star, ok := typ.(*ast.StarExpr); ok {
		typ = star.X
	}
	id, ok := typ.(*ast.Ident)
	return !ok || !id.IsExported() || slices.Contains([]string{"Error", "Len", "Less", "Swap", "Push", "Pop"}, d.Name.Name)
}
