package audit

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/vet"
)

// A Collector runs the parts of an audit and accumulates their results.
type Collector struct {
	Incomplete bool // a part that was requested could not be audited

	scope   Scope
	results []check.Result
	gaps    []Gap
}

// AddCode audits the Go packages that match patterns, and the configuration files under the
// working directory.
func (c *Collector) AddCode(ctx context.Context, patterns []string) {
	c.scope.Patterns = patterns
	tree, err := vet.Read(ctx, "", patterns...)
	if err != nil {
		c.addFailure(err)
		return
	}
	c.scope.Packages = len(tree.Packages)
	for _, l := range tree.Locks {
		location := fmt.Sprintf("%s:%d:%d", filepath.ToSlash(l.File), l.Line, l.Column)
		c.scope.Locks = append(c.scope.Locks, Lock{l.Key, location})
	}
	for _, p := range tree.Problems {
		c.gaps = append(c.gaps, Gap{p.Package, p.Reason})
		// Tolerate a broken package unless the user named it, or it may be why no lock was found.
		if slices.Contains(patterns, p.Package) || len(tree.Locks) == 0 {
			c.Incomplete = true
		}
	}
	files, err := Files(".")
	if err != nil {
		c.gaps = append(c.gaps, Gap{"configuration files", err.Error()})
	}
	c.results = slices.Concat(c.results, Code(tree), files)
}

// AddServers audits running servers and their tables.
func (c *Collector) AddServers(ctx context.Context, t Targets) {
	c.scope.Coordinator, c.scope.Storage, c.scope.Tables = redact.URL(t.Coordinator), redact.URL(t.Storage), t.Tables
	results, problems := t.Check(ctx)
	c.results = append(c.results, results...)
	for _, err := range problems {
		c.addFailure(err)
	}
}

func (c *Collector) addFailure(err error) {
	c.gaps = append(c.gaps, Gap{Reason: err.Error()})
	c.Incomplete = true
}

// Report returns the results collected so far.
func (c *Collector) Report() *Report { return New(c.scope, c.results, c.gaps) }
