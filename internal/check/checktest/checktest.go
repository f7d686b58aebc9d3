// Package checktest tests server checks against real servers.
package checktest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/servertest"
)

// An Audit runs some checks.
type Audit func(context.Context) ([]check.Result, []error)

// Server returns an Audit of the coordinator at url.
func Server(url string) Audit {
	return func(ctx context.Context) ([]check.Result, []error) {
		return check.Server(ctx, connect.Target{Role: connect.Coordinator, URL: url})
	}
}

// A Step either changes a server or states the expected result of one check.
type Step struct {
	change func(*testing.T)
	id     string
	state  check.State
	text   string
}

// Do changes the server before the steps that follow.
func Do(change func(*testing.T)) Step { return Step{change: change} }

// Pass expects a check to pass, with text in its reason.
func Pass(id, text string) Step { return Step{id: id, state: check.Pass, text: text} }

// Fail expects a check to fail, with text in a finding.
func Fail(id, text string) Step { return Step{id: id, state: check.Fail, text: text} }

// NotChecked expects a check to be skipped, with text in its reason.
func NotChecked(id, text string) Step { return Step{id: id, state: check.NotChecked, text: text} }

// Run performs the steps in order. The audit must report no problems.
func Run(t *testing.T, audit Audit, steps ...Step) {
	t.Helper()
	var expected []Step
	for i, step := range steps {
		if step.change != nil {
			step.change(t)
			continue
		}
		expected = append(expected, step)
		if i+1 < len(steps) && steps[i+1].change == nil {
			continue // consecutive expectations share one audit
		}
		Await(t, audit, func(m *Mismatches, results []check.Result, problems []error) {
			if len(problems) > 0 {
				m.Addf("unexpected problems: %v", problems)
			}
			for _, want := range expected {
				m.Expect(results, want)
			}
		})
		expected = nil
	}
}

// Await repeats the audit until verify finds no mismatch, because servers apply some changes
// asynchronously.
func Await(t *testing.T, audit Audit, verify func(*Mismatches, []check.Result, []error)) {
	t.Helper()
	m := new(Mismatches)
	servertest.Eventually(t, 2*time.Minute, func() bool {
		results, problems := audit(t.Context())
		*m = nil
		verify(m, results, problems)
		return len(*m) == 0
	}, m)
}

// Mismatches collects the differences between an audit and what was expected.
type Mismatches []string

// String returns one line per mismatch.
func (m *Mismatches) String() string { return strings.Join(*m, "\n") }

// Addf records a mismatch.
func (m *Mismatches) Addf(format string, args ...any) { *m = append(*m, fmt.Sprintf(format, args...)) }

// Expect records how results differ from want.
func (m *Mismatches) Expect(results []check.Result, want Step) {
	i := slices.IndexFunc(results, func(r check.Result) bool { return r.ID == want.id })
	if i < 0 {
		m.Addf("no result for %s", want.id)
		return
	}
	got, text := results[i], results[i].Reason
	for _, f := range got.Findings {
		text += f.Message
		hasEmptyField := slices.Contains([]string{f.Where, f.Fix, string(f.Severity), string(f.Confidence)}, "")
		if hasEmptyField || !strings.Contains(f.Source, ": https://") || strings.HasSuffix(f.Message, ".") {
			m.Addf("%s: malformed finding %+v", want.id, f)
		}
	}
	consistent := (got.State == check.Fail) == (len(got.Findings) > 0)
	if got.State != want.state || !strings.Contains(text, want.text) || !consistent {
		m.Addf("%s: got %s, %q; want %s, %q", want.id, got.State, text, want.state, want.text)
	}
}
