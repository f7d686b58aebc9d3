package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/lab"
)

func listScenarios() error {
	var rows [][]string
	for _, s := range lab.ScriptedScenarios {
		rows = append(rows, []string{s.Name, "default", s.Description})
	}
	for _, s := range lab.FaultScenarios {
		rows = append(rows, []string{s.Name, "--scenario", s.Description})
	}
	return printTable(os.Stdout, "NAME | RUN BY | DESCRIPTION", rows)
}

func (c *proveCmd) print(report *lab.Report, replay string) error {
	if c.JSON {
		return printJSON(report)
	}
	text := report.Text(lab.TextOptions{Color: supportsColor(os.Stdout), Verbose: c.Verbose})
	if c.injectsFaults() {
		text += "replay: " + replay + "\n"
	}
	_, err := fmt.Print(text)
	return err
}

// supportsColor reports whether f is a terminal on which color is not disabled.
func supportsColor(f *os.File) bool {
	info, err := f.Stat()
	isTerminal := err == nil && info.Mode()&os.ModeCharDevice != 0
	return isTerminal && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// runSoak prints a line for each trial, saves a report for each failure, and prints the totals.
func runSoak(ctx context.Context, config lab.Config, d time.Duration) error {
	tally, err := lab.Soak(ctx, config, d, func(report *lab.Report) {
		c := report.Config
		path := fmt.Sprintf("piton-soak-%d.html", c.Seed)
		replay := replayCommand(c, "random", path)
		for _, r := range report.Results {
			if r.Failure() == "" {
				logf("%s and %s, seed %d: all guarantees held", c.Coordinator, c.Storage, c.Seed)
				continue
			}
			logf("%s; replay: %s", r.Failure(), replay)
			if err := saveProof(report, path, replay); err != nil {
				logf("%v", err)
			}
		}
	})
	if tally.Trials > 0 {
		if _, err := fmt.Print(tally); err != nil {
			return err
		}
	}
	return proofExit(ctx, tally.OK(), err)
}

const proofTempPattern = ".piton-report-*"

// checkProofPath rejects an unusable --report before a long run rather than after it.
func checkProofPath(path string) error {
	if path == "" {
		return nil
	}
	if !slices.Contains([]string{".html", ".htm", ".svg"}, strings.ToLower(filepath.Ext(path))) {
		return usagef("--report %s: unknown format; use a name ending in .html or .svg", path)
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return usagef("--report %s is not a regular file; choose another path", path)
	}
	probe, err := os.CreateTemp(filepath.Dir(path), proofTempPattern)
	if err != nil {
		return usagef("cannot write --report %s: %v; choose a writable directory", path, err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// saveProof writes the report to path, unless path is empty.
func saveProof(report *lab.Report, path, replay string) error {
	if path == "" {
		return nil
	}
	return replaceProof(path, func(w io.Writer) error { return report.WritePage(w, path, replay) })
}

// replaceProof replaces the file at path atomically, so a failure keeps the previous report.
func replaceProof(path string, write func(io.Writer) error) error {
	temp, err := os.CreateTemp(filepath.Dir(path), proofTempPattern)
	if err == nil {
		defer os.Remove(temp.Name())
		err = cmp.Or(write(temp), temp.Chmod(0o644), temp.Close())
	}
	if err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err == nil {
		return nil
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err // omit the temporary name
	}
	return exitf(1, "cannot write --report %s: %v; free some space or choose another path", path, err)
}
