package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/audit"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/live"
	"github.com/pitonlock/piton/vet"
)

// exitNotAudited is for audits alone: 1 stands for findings, and whatever kept an audit
// from being made for 2, as CI systems know it from linters.
const exitNotAudited = 2

// patience is how long the audit of the code says nothing.
const patience = 5 * time.Second

type auditCmd struct {
	Side          string   `arg:"" optional:"" name:"code|live" complete:"code,live" help:"Look at the code alone, or at the servers alone."`
	Packages      []string `arg:"" optional:"" name:"packages" help:"Go packages, as for go vet. Default: ./..."`
	Tags          []string `env:"PITON_TAGS" placeholder:"TAG" help:"Build tags of the packages, as for go vet."`
	Coordinator   string   `env:"PITON_COORDINATOR" placeholder:"URL" help:"The servers that grant the locks: the URLs of piton run. They are only read."`
	Storage       string   `env:"PITON_STORAGE" placeholder:"URL" help:"The database that is written to under locks: postgres://, mysql://, sqlite:///path. It is only read."`
	Table         []string `env:"PITON_TABLE" placeholder:"NAME" help:"Tables that are written to under locks."`
	Format        string   `env:"PITON_FORMAT" enum:"text,json,sarif,markdown,html" default:"text" help:"What to print: text (the default), json, sarif, markdown or html."`
	JSON          bool     `env:"PITON_JSON" help:"Print one JSON object, as --format json."`
	Report        []string `env:"PITON_REPORT" placeholder:"FILE" help:"Also write files, each in the format that its name says: .html, .sarif, .md, .json or .txt."`
	FailOn        string   `env:"PITON_FAIL_ON" enum:"error,warning,note,never" default:"warning" help:"The least severity that ends the audit with 1: error, warning (the default), note or never."`
	Baseline      string   `env:"PITON_BASELINE" placeholder:"FILE" help:"A file of findings that are known, and do not count."`
	WriteBaseline bool     `env:"PITON_WRITE_BASELINE" help:"Write all findings to the file of --baseline, and end with 0."`
}

func (auditCmd) Help() string {
	return `Goes through a checklist: does the storage refuse late writes, is ownership compared in one step with
release and renewal, are no clocks compared, does the work end with its lease, do the servers keep what
they grant? It works on any lock code in Go, with Piton or without, and changes nothing.

Examples:

    piton audit                                              the code here
    piton audit code ./cmd/worker ./internal/...
    piton audit live --coordinator redis://cache:6379 --storage postgres://app@db/app --table accounts
    piton audit --report audit.html --report audit.sarif     the text, and two files
    piton audit --baseline audit.known --write-baseline      once, on an old code base
    piton audit --baseline audit.known                       from then on: what is new

An item passes, fails, or was not checked, with the reason. What doesn't compile is read as far as it goes,
and named. A comment in the code silences a finding: //piton:ignore RULE reason

Exit codes: 0 nothing found; 1 findings of the severity of --fail-on or worse; 2 the audit, or a part of it,
could not be made: no Go files, no answer from a server, no such table.`
}

// vetting does what the go command asks of piton, which is the tool that go vet runs on
// each package, and ends the process then.
func vetting() {
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "-") { // never a command of piton run
		vet.Tool()
	}
}

func (c *auditCmd) Run(ctx context.Context) error {
	code, servers := true, c.Coordinator+c.Storage != ""
	packages := c.Packages
	switch c.Side {
	case "":
	case "code", "live":
		code, servers = c.Side == "code", c.Side == "live"
	default: // the first of the packages
		packages = append([]string{c.Side}, packages...)
	}
	switch {
	case !code && len(packages) > 0:
		return notAudited("piton audit live looks at no packages such as %s; write piton audit %s --coordinator URL for both", packages[0], packages[0])
	case servers && c.Coordinator+c.Storage == "":
		return notAudited("nothing to look at; write --coordinator URL, --storage URL or both")
	case len(packages) == 0:
		packages = []string{"./..."}
	}
	known, err := c.check()
	if err != nil {
		return err
	}
	if len(c.Tags) > 0 { // for all that the go command is asked
		if err := os.Setenv("GOFLAGS", strings.TrimSpace(os.Getenv("GOFLAGS")+" -tags="+strings.Join(c.Tags, ","))); err != nil {
			return err
		}
	}
	a := &auditing{}
	if code {
		a.code(ctx, packages)
	}
	if servers {
		a.live(ctx, live.Targets{Coordinator: c.Coordinator, Storage: c.Storage, Tables: c.Table})
	}
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx, "")
	case a.failed && !a.checked():
		for _, m := range a.missed {
			say("%s", m)
		}
		return notAudited("")
	}
	report := audit.New(a.scope, a.results, a.missed)
	report.Know(known)
	return c.deliver(report, a.failed)
}

// packagesLast puts the packages behind the flags: the parser takes them only side by side.
func packagesLast(args []string) []string {
	alone := map[string]bool{} // flags that have no value
	for _, command := range newParser(new(grammar)).Model.Children {
		for _, flag := range slices.Concat(command.AllFlags(false)...) {
			if command.Name == args[0] && flag.IsBool() {
				alone["--"+flag.Name], alone["-"+string(flag.Short)] = true, true
			}
		}
	}
	var flags, rest []string
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			rest, i = append(rest, args[i:]...), len(args)
		case !strings.HasPrefix(arg, "-"):
			rest = append(rest, arg)
		case strings.Contains(arg, "=") || i+1 == len(args) || alone[arg]:
			flags = append(flags, arg)
		default:
			i++
			flags = append(flags, arg, args[i])
		}
	}
	return slices.Concat(args[:1], flags, rest)
}

func notAudited(format string, a ...any) error {
	return &exitError{exitNotAudited, fmt.Sprintf(format, a...)}
}

// auditing is what came of an audit so far.
type auditing struct {
	scope   audit.Scope
	results []audit.Result
	missed  []audit.Missed
	failed  bool // a part of it could not be made
}

func (a *auditing) code(ctx context.Context, packages []string) {
	a.scope.Patterns = packages
	slow := time.AfterFunc(patience, func() {
		say("reading the packages; the first time, all that they depend on is compiled, which can take minutes")
	})
	tree, err := vet.Read(ctx, "", packages...)
	slow.Stop()
	if err != nil {
		a.missed, a.failed = append(a.missed, audit.Missed{Reason: err.Error()}), true
		return
	}
	a.scope.Packages = len(tree.Packages)
	for _, l := range tree.Locks {
		a.scope.Locks = append(a.scope.Locks, audit.Lock{Key: l.Key, Place: fmt.Sprintf("%s:%d:%d", filepath.ToSlash(l.File), l.Line, l.Column)})
	}
	for _, p := range tree.Problems {
		a.missed = append(a.missed, audit.Missed{What: p.Package, Reason: p.Reason})
		a.failed = a.failed || slices.Contains(packages, p.Package) // a name that is none
	}
	if len(tree.Problems) > 0 && len(tree.Locks) == 0 { // without clients of servers no lock is recognised
		a.failed = true
	}
	a.results = append(a.results, audit.Code(tree)...)
	files, err := audit.Files(".")
	if err != nil {
		a.missed = append(a.missed, audit.Missed{What: "the files beside the code", Reason: err.Error()})
	}
	a.results = append(a.results, files...)
}

func (a *auditing) live(ctx context.Context, t live.Targets) {
	a.scope.Coordinator, a.scope.Storage, a.scope.Tables = redacted(t.Coordinator), redacted(t.Storage), t.Tables
	results, problems := live.Run(ctx, t)
	a.results = append(a.results, results...)
	for _, err := range problems {
		a.missed, a.failed = append(a.missed, audit.Missed{Reason: err.Error()}), true
	}
}

// checked tells whether there is anything to report.
func (a *auditing) checked() bool {
	return slices.ContainsFunc(a.results, func(r audit.Result) bool { return r.State != audit.NotChecked })
}

func redacted(url string) string {
	if url == "" {
		return ""
	}
	return backend.Redact(url)
}

// check finds mistakes before the audit takes its time, and reads the baseline.
func (c *auditCmd) check() (audit.Baseline, error) {
	for _, list := range [][]string{c.Table, c.Report} { // "accounts, invoices"
		for i, name := range list {
			list[i] = strings.TrimSpace(name)
		}
	}
	if len(c.Table) > 0 && c.Storage == "" {
		return nil, notAudited("--table %s is in no database; write --storage URL", c.Table[0])
	}
	for _, path := range c.Report {
		if formatOf(path) == "" {
			return nil, notAudited("--report %s: the name does not say the format; write one that ends in .html, .sarif, .md, .json or .txt", path)
		}
		if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
			return nil, notAudited("--report %s: there is no folder %s", path, filepath.Dir(path))
		}
	}
	if c.Baseline == "" || c.WriteBaseline {
		if c.WriteBaseline && c.Baseline == "" {
			return nil, notAudited("--write-baseline has no file; write --baseline FILE, too")
		}
		return nil, nil
	}
	file, err := os.Open(c.Baseline)
	if errors.Is(err, os.ErrNotExist) {
		return nil, notAudited("--baseline %s: there is no such file; --write-baseline makes it", c.Baseline)
	}
	if err != nil {
		return nil, notAudited("--baseline cannot be read: %v", err)
	}
	defer file.Close()
	known, err := audit.ReadBaseline(file)
	if err != nil {
		return nil, notAudited("--baseline %s: %v", c.Baseline, err)
	}
	return known, nil
}

// formatOf is that of a file by its name, "" for a name that says none.
func formatOf(path string) string {
	return map[string]string{".html": "html", ".sarif": "sarif", ".md": "markdown", ".json": "json", ".txt": "text"}[strings.ToLower(filepath.Ext(path))]
}

// deliver prints and writes the report, and says by its error how it ended.
func (c *auditCmd) deliver(report *audit.Report, failed bool) error {
	for _, path := range c.Report {
		if err := write(path, func(out io.Writer) error { return render(report, formatOf(path), out) }); err != nil {
			return err
		}
	}
	if c.WriteBaseline {
		if failed { // what was not seen would be new the next time
			return notAudited("--baseline %s is not written, since a part of the audit could not be made: %s", c.Baseline, report.Missed[0])
		}
		return write(c.Baseline, report.WriteBaseline)
	}
	format := c.Format
	if c.JSON {
		format = "json"
	}
	if err := render(report, format, os.Stdout); err != nil {
		return err
	}
	switch {
	case c.FailOn != "never" && len(report.Open(audit.Severity(c.FailOn))) > 0:
		return &exitError{1, ""}
	case failed:
		return notAudited("")
	}
	return nil
}

func render(report *audit.Report, format string, out io.Writer) error {
	switch format {
	case "json":
		return report.JSON(out)
	case "sarif":
		return report.SARIF(out)
	case "markdown":
		return report.Markdown(out)
	case "html":
		return report.HTML(out, time.Now())
	}
	return report.Text(out)
}

// write replaces a file when its new text is complete.
func write(path string, text func(io.Writer) error) error {
	var b bytes.Buffer
	if err := text(&b); err != nil {
		return err
	}
	if err := os.WriteFile(path, b.Bytes(), 0o666); err != nil {
		return notAudited("%v", err)
	}
	return nil
}
