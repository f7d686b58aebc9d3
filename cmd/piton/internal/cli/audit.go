package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/cmd/piton/internal/audit"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/vet"
)

// piton audit uses the exit codes that CI systems expect from linters.
const (
	exitFindings   = 1
	exitNotAudited = 2 // includes usage errors
)

// auditProgressDelay is how long the code audit runs before it explains the wait.
const auditProgressDelay = 5 * time.Second

type auditCmd struct {
	Part          string   `arg:"" optional:"" name:"code|live" complete:"code,live" help:"Audit only the code, or only the servers."`
	Packages      []string `arg:"" optional:"" name:"packages" help:"Go packages, as for go vet. Default: ./..."`
	Tags          []string `env:"PITON_TAGS" placeholder:"TAG" help:"Build tags, as for go vet."`
	Coordinator   string   `env:"PITON_COORDINATOR" placeholder:"URL" help:"Lock servers to check."`
	Storage       string   `env:"PITON_STORAGE" placeholder:"URL" help:"Database to check: postgres://, mysql:// or sqlite:///path."`
	Table         []string `env:"PITON_TABLE" placeholder:"NAME" help:"Tables that are written under a lock."`
	Format        string   `env:"PITON_FORMAT" enum:"text,json,sarif,markdown,html" default:"text" help:"Output format: text (default), json, sarif, markdown or html."`
	JSON          bool     `env:"PITON_JSON" help:"Same as --format json."`
	Report        []string `env:"PITON_REPORT" placeholder:"FILE" help:"Also write the report to a .html, .sarif, .md, .json or .txt file."`
	FailOn        string   `env:"PITON_FAIL_ON" enum:"error,warning,note,never" default:"warning" help:"Lowest severity that exits with 1: error, warning (default), note or never."`
	Baseline      string   `env:"PITON_BASELINE" placeholder:"FILE" help:"File of known findings to ignore."`
	WriteBaseline bool     `env:"PITON_WRITE_BASELINE" help:"Write all findings to the --baseline file and exit with 0."`
}

func (auditCmd) Help() string {
	return `Works on any Go lock code, with or without Piton, and only reads from servers.
To silence a finding, add the comment //piton:ignore RULE reason.

Examples:

    piton audit ./... --report audit.html
    piton audit live --coordinator redis://cache:6379
    piton audit live --storage postgres://app@db/app --table accounts
    piton audit --baseline audit.known --write-baseline

Exit codes: 0 no findings; 1 findings at or above --fail-on; 2 invalid usage,
or part of the audit could not run.`
}

func (c *auditCmd) Run(ctx context.Context) error {
	packages, servers, err := c.selection()
	if err != nil {
		return err
	}
	if err := c.checkFlags(); err != nil {
		return err
	}
	baseline, err := c.readBaseline()
	if err != nil {
		return err
	}
	if len(c.Tags) > 0 { // GOFLAGS reaches every go command that the analysis runs
		flags := os.Getenv("GOFLAGS") + " -tags=" + strings.Join(c.Tags, ",")
		if err := os.Setenv("GOFLAGS", strings.TrimSpace(flags)); err != nil {
			return err
		}
	}

	var collector audit.Collector
	if len(packages) > 0 {
		progress := time.AfterFunc(auditProgressDelay, func() {
			logf("reading the packages; the first run compiles their dependencies and can take minutes")
		})
		collector.AddCode(ctx, packages)
		progress.Stop()
	}
	if servers {
		collector.AddServers(ctx, audit.Targets{Coordinator: c.Coordinator, Storage: c.Storage, Tables: c.Table})
	}
	if ctx.Err() != nil {
		return interrupted(ctx, "")
	}

	report := collector.Report()
	if checked := report.Count(check.Pass) + report.Count(check.Fail); checked == 0 && collector.Incomplete {
		for _, gap := range report.Gaps {
			logf("%s", gap)
		}
		return exitCode(exitNotAudited)
	}
	report.ApplyBaseline(baseline)
	return c.output(report, collector.Incomplete)
}

// selection returns the packages to audit, if any, and whether to audit servers.
func (c *auditCmd) selection() (packages []string, servers bool, err error) {
	packages, servers = c.Packages, c.Coordinator != "" || c.Storage != ""
	switch c.Part {
	case "":
	case "code":
		servers = false
	case "live":
		if len(packages) > 0 {
			err = exitf(exitNotAudited, "piton audit live takes no packages; use piton audit %s --coordinator URL for both", packages[0])
		} else if !servers {
			err = exitf(exitNotAudited, "nothing to audit; pass --coordinator URL, --storage URL or both")
		}
		return nil, servers, err
	default: // the first argument is a package
		packages = append([]string{c.Part}, packages...)
	}
	if len(packages) == 0 {
		packages = []string{"./..."}
	}
	return packages, servers, nil
}

// checkFlags trims the list flags and reports mistakes before the slow work starts.
func (c *auditCmd) checkFlags() error {
	for _, list := range [][]string{c.Table, c.Report} { // "accounts, invoices"
		for i, name := range list {
			list[i] = strings.TrimSpace(name)
		}
	}
	if len(c.Table) > 0 && c.Storage == "" {
		return exitf(exitNotAudited, "--table requires --storage URL")
	}
	for _, path := range c.Report {
		if auditFormat(path) == "" {
			return exitf(exitNotAudited, "--report %s: unknown format; use .html, .sarif, .md, .json or .txt", path)
		}
		if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
			return exitf(exitNotAudited, "--report %s: there is no directory %s", path, filepath.Dir(path))
		}
	}
	if c.WriteBaseline && c.Baseline == "" {
		return exitf(exitNotAudited, "--write-baseline requires --baseline FILE")
	}
	return nil
}

func (c *auditCmd) readBaseline() (audit.Baseline, error) {
	if c.Baseline == "" || c.WriteBaseline {
		return nil, nil
	}
	file, err := os.Open(c.Baseline)
	if errors.Is(err, os.ErrNotExist) {
		return nil, exitf(exitNotAudited, "--baseline %s: there is no such file; create it with --write-baseline", c.Baseline)
	}
	if err != nil {
		return nil, exitf(exitNotAudited, "--baseline: %v", err)
	}
	defer file.Close()
	baseline, err := audit.ReadBaseline(file)
	if err != nil {
		return nil, exitf(exitNotAudited, "--baseline %s: %v", c.Baseline, err)
	}
	return baseline, nil
}

// output writes the report files, and then the baseline or stdout. Its error sets the exit code.
func (c *auditCmd) output(report *audit.Report, incomplete bool) error {
	for _, path := range c.Report {
		render := func(out io.Writer) error { return renderAudit(out, report, auditFormat(path)) }
		if err := writeAuditFile(path, render); err != nil {
			return err
		}
	}
	if c.WriteBaseline {
		if incomplete { // findings in the missing part would count as new next time
			return exitf(exitNotAudited, "--baseline %s was not written because the audit is incomplete: %s", c.Baseline, report.Gaps[0])
		}
		return writeAuditFile(c.Baseline, report.WriteBaseline)
	}
	format := c.Format
	if c.JSON {
		format = "json"
	}
	if err := renderAudit(os.Stdout, report, format); err != nil {
		return err
	}
	switch {
	case c.FailOn != "never" && len(report.NewFindings(check.Severity(c.FailOn))) > 0:
		return exitCode(exitFindings)
	case incomplete:
		return exitCode(exitNotAudited)
	}
	return nil
}

// auditFormat returns the format for the extension of path, or "" if there is none.
func auditFormat(path string) string {
	formats := map[string]string{".html": "html", ".sarif": "sarif", ".md": "markdown", ".json": "json", ".txt": "text"}
	return formats[strings.ToLower(filepath.Ext(path))]
}

func renderAudit(out io.Writer, report *audit.Report, format string) error {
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

// writeAuditFile replaces the file only if render succeeds.
func writeAuditFile(path string, render func(io.Writer) error) error {
	var b bytes.Buffer
	if err := render(&b); err != nil {
		return err
	}
	if err := os.WriteFile(path, b.Bytes(), 0o666); err != nil {
		return exitf(exitNotAudited, "%v", err)
	}
	return nil
}

// runIfVetTool analyzes a package and exits if go vet started this process. The code audit runs
// go vet with piton itself as the -vettool.
func runIfVetTool() {
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "-") { // go vet never passes a subcommand
		vet.Tool()
	}
}

// packagesLast moves positional arguments after the flags, because the parser accepts a list only
// if its elements are adjacent. args[0] is the subcommand.
func packagesLast(args []string) []string {
	isBool := map[string]bool{}
	for _, command := range newParser(new(grammar)).Model.Children {
		for _, f := range slices.Concat(command.AllFlags(false)...) {
			if command.Name == args[0] && f.IsBool() {
				isBool["--"+f.Name], isBool["-"+string(f.Short)] = true, true
			}
		}
	}
	var flags, positional []string
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			return slices.Concat(args[:1], flags, positional, args[i:])
		case !strings.HasPrefix(arg, "-"):
			positional = append(positional, arg)
		case isBool[arg], strings.Contains(arg, "="), i+1 == len(args):
			flags = append(flags, arg)
		default: // the next argument is the value of the flag
			i++
			flags = append(flags, arg, args[i])
		}
	}
	return slices.Concat(args[:1], flags, positional)
}
