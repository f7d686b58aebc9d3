package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
)

// A Rule checks one property of an S, which is a server, a cluster or a table.
type Rule[S any] struct {
	ID, Item, Title string // see Check
	Severity        Severity
	Setting         string   // appended to the location of a finding
	Impact          string   // appended to the observation in a finding
	Interleaving    []string // see Finding
	Fix             string   // {{table}} stands for the name of the table
	Source          string   // "Title: URL"
	Privilege       string   // what Eval needs besides permission to connect
	Eval            func(context.Context, S) Verdict
}

// Describe returns the rules without what is needed only to run them, for documentation.
func Describe[S any](rules []Rule[S]) (described []Rule[any]) {
	for _, r := range rules {
		described = append(described, Rule[any]{
			ID: r.ID, Item: r.Item, Title: r.Title, Severity: r.Severity, Setting: r.Setting,
			Impact: r.Impact, Fix: r.Fix, Source: r.Source, Privilege: r.Privilege,
		})
	}
	return described
}

// A Verdict is the outcome of one rule for one subject.
type Verdict struct {
	state    State
	text     string
	severity Severity // overrides that of the rule
}

// Passf returns a passing verdict that states what was observed.
func Passf(format string, args ...any) Verdict {
	return Verdict{state: Pass, text: fmt.Sprintf(format, args...)}
}

// Failf returns a failing verdict that states what was observed.
func Failf(format string, args ...any) Verdict {
	return Verdict{state: Fail, text: fmt.Sprintf(format, args...)}
}

// Skipf returns a verdict that states why the rule could not be evaluated.
func Skipf(format string, args ...any) Verdict {
	return Verdict{state: NotChecked, text: fmt.Sprintf(format, args...)}
}

// Setting returns a verdict that states the value of a setting, and passes if ok is true.
func Setting(name, value string, ok bool) Verdict {
	state := Fail
	if ok {
		state = Pass
	}
	return Verdict{state: state, text: name + " is " + value}
}

// WithSeverity overrides the severity of the rule.
func (v Verdict) WithSeverity(s Severity) Verdict {
	v.severity = s
	return v
}

// ClusterSize judges the number of voters in a consensus cluster.
func ClusterSize(n int, noun string) Verdict {
	switch {
	case n < 3:
		return Failf("the cluster has %s and tolerates no failure", Count(n, noun))
	case n%2 == 0:
		return Failf("%s tolerate no more failures than %d", Count(n, noun), n-1).WithSeverity(Note)
	}
	return Passf("%s", Count(n, noun))
}

// Count formats n with a regular noun: "1 replica", "2 replicas".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// A Subject is something that rules are applied to.
type Subject[S any] struct {
	Where string // "redis://cache:6379", "table public.accounts"
	Value S
	Err   error // why it could not be loaded
}

// Apply returns one result per rule, with the worst state among the subjects.
func Apply[S any](ctx context.Context, rules []Rule[S], subjects ...Subject[S]) []Result {
	results := Skip(rules, "")
	for i, rule := range rules {
		result := &results[i]
		reasons := map[State][]string{}
		for _, s := range subjects {
			v := rule.evaluate(ctx, s)
			if v.state == Fail {
				result.Findings = append(result.Findings, rule.finding(s.Where, v))
				continue
			}
			if len(subjects) > 1 && s.Err == nil {
				v.text = s.Where + ": " + v.text
			}
			reasons[v.state] = append(reasons[v.state], v.text)
		}
		switch {
		case len(result.Findings) > 0:
			result.State = Fail
		case len(reasons[NotChecked]) == 0 && len(subjects) > 0:
			result.State = Pass
		}
		result.Reason = strings.Join(slices.Compact(reasons[result.State]), "; ")
	}
	return results
}

func (r Rule[S]) evaluate(ctx context.Context, s Subject[S]) Verdict {
	if s.Err != nil {
		return Skipf("%s", skipReason(s.Where, s.Err))
	}
	v := r.Eval(ctx, s.Value)
	if ctx.Err() != nil && v.state != Pass { // the timeout may be what made it fail
		return Skipf("%s timed out", s.Where)
	}
	return v
}

func (r Rule[S]) finding(where string, v Verdict) Finding {
	return Finding{
		Where:        strings.TrimSpace(where + " " + r.Setting),
		Message:      v.text + "; " + r.Impact,
		Interleaving: r.Interleaving,
		Fix:          strings.ReplaceAll(r.Fix, "{{table}}", strings.TrimPrefix(where, "table ")),
		Source:       r.Source,
		Severity:     cmp.Or(v.severity, r.Severity),
		Confidence:   Sure,
	}
}

// Skip reports every rule as not checked.
func Skip[S any](rules []Rule[S], reason string) (results []Result) {
	for _, r := range rules {
		results = append(results, Result{Check: Check{r.ID, r.Item, r.Title}, State: NotChecked, Reason: reason})
	}
	return results
}

// Abort returns what a [Func] should return if err prevents all its rules from running.
func Abort[S any](rules []Rule[S], t connect.Target, err error) ([]Result, []error) {
	return Skip(rules, skipReason(Where(t), err)), []error{err}
}

// skipReason abbreviates connection errors, which the report shows in full elsewhere.
func skipReason(where string, err error) string {
	switch {
	case connect.IsURLError(err):
		return where + " cannot be used"
	case errors.Is(err, piton.ErrUnavailable):
		return where + " is unreachable or refused the request"
	}
	return where + ": " + err.Error()
}
