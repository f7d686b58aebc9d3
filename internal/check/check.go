// Package check runs read-only checks of the server settings that locks depend on, and defines
// the results that piton audit reports.
//
// Each backend declares a table of [Rule] values in its checks.go and calls [Register].
// docs/server-checks.md is generated from those tables.
package check

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
)

// timeout limits connecting to one URL and running all its checks.
const timeout = connect.Timeout + 15*time.Second

// A Func connects to a target and checks it. Each problem describes something that could not be
// examined; the checks it affects are reported as [NotChecked], and the others still run.
type Func func(context.Context, connect.Target) (results []Result, problems []error)

type suite struct {
	run   Func
	rules []Rule[any]
}

var suites = map[string]suite{}

// Register adds the checks of the backend with the given name. Call it from an init function.
func Register(backend string, run Func, rules ...[]Rule[any]) {
	suites[backend] = suite{run, slices.Concat(rules...)}
}

// Rules returns the descriptions that were registered for a backend.
func Rules(backend string) []Rule[any] { return suites[backend].rules }

// Server runs the checks of the backend that t selects.
func Server(ctx context.Context, t connect.Target) ([]Result, []error) {
	b, err := connect.Lookup(t)
	if err != nil {
		return nil, []error{err}
	}
	if s, ok := suites[b.Name]; ok {
		return Run(ctx, t, s.run)
	}
	if t.Role == connect.Coordinator {
		return nil, []error{t.Errorf("there are no server settings to check")}
	}
	return nil, nil // storage still has tables to check
}

// Run calls f with a timeout and removes passwords from what it returns.
func Run(ctx context.Context, t connect.Target, f Func) ([]Result, []error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t.Inspect = true
	results, problems := f(ctx, t)
	for i, result := range results {
		results[i].Reason = redact.Text(result.Reason, t.URL)
		for j, finding := range result.Findings {
			result.Findings[j].Message = redact.Text(finding.Message, t.URL)
		}
	}
	for i, err := range problems {
		problems[i] = redact.Error(err, t.URL)
	}
	return results, problems
}

// Where returns the URL of t without its password and options.
func Where(t connect.Target) string {
	where, _, _ := strings.Cut(redact.URL(t.URL), "?")
	return where
}
