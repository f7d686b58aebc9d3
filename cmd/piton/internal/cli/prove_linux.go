package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/lab"
	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/site"
)

// maxRounds keeps a slip of the keyboard from running for days.
const maxRounds = 1000

// proofWorkerVar makes piton a worker of the proof instead.
const proofWorkerVar = "PITON_PROOF_WORKER"

// proving runs a worker of `piton prove` in the processes that are meant to be one.
func proving() bool {
	if os.Getenv(proofWorkerVar) == "" {
		return false
	}
	if err := lab.Work(os.Stdin, os.Stdout); err != nil {
		say("%v", err)
		os.Exit(1)
	}
	return true
}

func (c *proveCmd) Run(ctx context.Context, line *kong.Context) error {
	for _, word := range line.Path { // what is empty would be left out, and something else be played
		if word.Flag != nil && line.FlagValue(word.Flag) == "" {
			return &exitError{exitUsage, fmt.Sprintf("--%s is empty; write a value (is a variable not set?), or leave it out", word.Flag.Name)}
		}
	}
	if c.List {
		return c.list()
	}
	// Ctrl-C ends the proof in good order, a second one ends it at once: the kernel ends
	// its processes then.
	context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGINT, syscall.SIGTERM) })
	prove := c.scripted
	switch {
	case c.Soak > 0:
		prove = c.soak
	case c.Scenario != "" || c.Faults != "":
		prove = c.campaign
	default:
		if err := c.onlyScripted(); err != nil {
			return err
		}
	}
	page, err := c.openReport()
	if err != nil {
		return err
	}
	end := site.OwnServers()
	defer func() { _ = end() }() // what it cannot remove, the next proof does
	exe, err := os.Executable()
	if err != nil {
		return errors.Join(err, page.discard())
	}
	p, err := prove(ctx, []string{exe}, []string{proofWorkerVar + "=1"})
	if p == nil {
		return errors.Join(c.failed(ctx, err), page.discard())
	}
	pageErr := page.write(p.page)
	if printErr := p.print(); printErr != nil {
		return printErr
	}
	switch {
	case err != nil:
		return c.failed(ctx, err)
	case pageErr != nil:
		return pageErr
	case p.verdict != lab.Protected && p.verdict != lab.Kept:
		return &exitError{1, ""}
	}
	return nil
}

// proof is what was found, for whoever wants to see it.
type proof struct {
	verdict lab.Verdict
	print   func() error
	page    func(io.Writer) error
}

func (c *proveCmd) failed(ctx context.Context, err error) error {
	switch left := (lab.LeftError{}); {
	case ctx.Err() != nil && errors.As(err, &left):
		return interrupted(ctx, "; some tables or keys of the proof are left, which the next one from here removes")
	case ctx.Err() != nil:
		return interrupted(ctx, "; the tables and keys of the proof are removed")
	}
	return openError(err)
}

// scripted plays the three scenarios that are exactly scripted.
func (c *proveCmd) scripted(ctx context.Context, worker, env []string) (*proof, error) {
	c.nameServers()
	config := lab.Config{Coordinator: c.Coordinator, Storage: c.Storage, Rounds: c.Rounds, Worker: worker, WorkerEnv: env}
	if c.Servers {
		place, err := site.Open(ctx, site.Config{Coordinator: c.Coordinator, Storage: c.Storage, Servers: true})
		if err != nil {
			return nil, err
		}
		defer func() { _ = place.Close() }() // its servers end with this process in any case
		config.Coordinator, config.Storage = place.Coordinator(0), place.Storage(0)
		config.Forsaken.Coordinator, config.Forsaken.Storage = place.Throwaway(fault.Coordinator), place.Throwaway(fault.Storage)
	}
	report, err := lab.Run(ctx, config)
	if report == nil {
		return nil, err
	}
	return &proof{
		verdict: report.Verdict,
		print:   func() error { return c.print(report) },
		page:    func(out io.Writer) error { return report.Report(c.replay()).Write(out, c.Report, time.Now()) },
	}, err
}

func (c *proveCmd) print(report *lab.Report) error {
	if c.JSON {
		return printJSON(report)
	}
	p := &lab.Printer{Out: os.Stdout, Colour: coloured(os.Stdout)}
	for _, run := range report.Runs {
		if run.Protection != lab.Compare || c.Verbose {
			p.Picture(run)
		}
	}
	p.Table(report)
	p.Verdict(report)
	return nil
}

// coloured reports whether f is a terminal whose user has not said no to colour.
func coloured(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// replay is the command that does the same again. Passwords are left out, which it says then.
func (c *proveCmd) replay() string {
	words := []string{"piton", "prove"}
	add := func(flag, value string) {
		if value != "" {
			words = append(words, flag, shellWord(value))
		}
	}
	if c.Servers {
		words = append(words, "--servers")
	}
	add("--coordinator", backend.Redact(c.Coordinator))
	add("--storage", backend.Redact(c.Storage))
	if c.Scenario == "" && c.Faults == "" {
		add("--rounds", fmt.Sprint(c.Rounds))
	} else {
		add("--scenario", c.Scenario)
		add("--faults", c.Faults)
		add("--protection", c.Protection)
		add("--workload", c.Workload)
		add("--workers", fmt.Sprint(c.Workers))
		add("--seed", fmt.Sprint(c.Seed))
	}
	if c.Duration > 0 {
		add("--duration", c.Duration.String())
	}
	add("--report", c.Report)
	if redact.HasPassword(c.Coordinator) || redact.HasPassword(c.Storage) {
		words = append(words, "# with your password for xxxxx")
	}
	return strings.Join(words, " ")
}

// shellWord quotes s when a shell would take it apart.
func shellWord(s string) string {
	harmless := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_./:@%+=,", r)
	}
	if s != "" && strings.TrimFunc(s, harmless) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// page is the report file: written beside its place and moved there when it is
// complete, so that an older report survives everything but a newer one. A nil
// page is one that nobody asked for.
type page struct {
	file *os.File
	path string
}

// openReport fails before the proof runs if the report could not be written.
func (c *proveCmd) openReport() (*page, error) {
	if c.Report == "" {
		return nil, nil
	}
	if !slices.Contains([]string{".html", ".htm", ".svg"}, strings.ToLower(filepath.Ext(c.Report))) {
		return nil, &exitError{exitUsage, fmt.Sprintf("--report %s: the name does not say the format; write one that ends in .html, or in .svg for the pictures alone", c.Report)}
	}
	if info, err := os.Stat(c.Report); err == nil && !info.Mode().IsRegular() {
		return nil, &exitError{exitUsage, fmt.Sprintf("--report %s is not a file that can be replaced; write the path of a file, as proof.html", c.Report)}
	}
	file, err := os.CreateTemp(filepath.Dir(c.Report), ".piton-report-*")
	if err != nil {
		return nil, &exitError{exitUsage, fmt.Sprintf("--report %s cannot be written: %v; name a file in a folder that exists and is yours", c.Report, err)}
	}
	return &page{file, c.Report}, nil
}

func (p *page) write(content func(io.Writer) error) error {
	if p == nil {
		return nil
	}
	err := content(p.file)
	if err == nil {
		err = p.file.Chmod(0o644)
	}
	err = cmp.Or(err, p.file.Close()) // some disks only say here that they are full
	if err == nil {
		err = os.Rename(p.file.Name(), p.path)
	}
	if err == nil {
		return nil
	}
	_ = os.Remove(p.file.Name()) // the first error says more
	if path := (*fs.PathError)(nil); errors.As(err, &path) {
		err = path.Err // the path is that of a file which is gone
	}
	return &exitError{1, fmt.Sprintf("--report %s could not be written: %v; make room there, or name a file elsewhere", p.path, err)}
}

func (p *page) discard() error {
	if p == nil {
		return nil
	}
	return errors.Join(p.file.Close(), os.Remove(p.file.Name()))
}
