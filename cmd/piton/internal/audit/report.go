package audit

import (
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

// A Report is the outcome of an audit, in the order of the [Checklist].
type Report struct {
	Scope    Scope     `json:"scope"`
	Chapters []Chapter `json:"checklist"`
	Gaps     []Gap     `json:"missed,omitempty"`
}

// A Scope records what an audit was asked to examine.
type Scope struct {
	Patterns    []string `json:"patterns,omitempty"` // package patterns
	Packages    int      `json:"packages,omitempty"` // the number of matching packages
	Locks       []Lock   `json:"locks,omitempty"`
	Coordinator string   `json:"coordinator,omitempty"` // redacted URL
	Storage     string   `json:"storage,omitempty"`     // redacted URL
	Tables      []string `json:"tables,omitempty"`
}

// A Lock is a lock that was recognized in the code.
type Lock struct {
	Key      string `json:"key"`   // the statically known part
	Location string `json:"place"` // of its first use
}

// A Gap is something that could not be fully audited.
type Gap struct {
	What   string `json:"what,omitempty"` // such as a package; empty if Reason names it
	Reason string `json:"reason"`         // one line, without passwords
}

// A Chapter is a group of related items.
type Chapter struct {
	ID    string `json:"id"`
	Title string `json:"title"`
	Items []Item `json:"items"`
}

// An Item is one requirement of the checklist, with the results of its checks.
type Item struct {
	ID      string         `json:"id"`
	Title   string         `json:"title"`
	State   check.State    `json:"state"`
	Reason  string         `json:"reason,omitempty"` // empty if the item fails
	Results []check.Result `json:"checks,omitempty"`

	inputs inputs // where evidence for the item can come from
}

// New returns a report that groups results by checklist item.
func New(scope Scope, results []check.Result, gaps []Gap) *Report {
	r := &Report{Scope: scope, Gaps: gaps}
	for _, chapter := range Checklist {
		chapter.Items = slices.Clone(chapter.Items)
		for i := range chapter.Items {
			item := &chapter.Items[i]
			for _, result := range results {
				if result.Item == item.ID {
					result.Findings = slices.Clone(result.Findings) // ApplyBaseline modifies them
					item.Results = append(item.Results, result)
				}
			}
			item.summarize(scope)
		}
		r.Chapters = append(r.Chapters, chapter)
	}
	return r
}

// summarize derives the state and reason of i from its results.
func (i *Item) summarize(scope Scope) {
	reasons := map[check.State][]string{}
	states := map[check.State]bool{}
	for _, r := range i.Results {
		states[r.State] = true
		reason := r.Reason
		if r.State == check.NotChecked && reason != "" {
			reason = "not checked: " + reason
		}
		if reason != "" && !slices.Contains(reasons[r.State], reason) {
			reasons[r.State] = append(reasons[r.State], reason)
		}
	}
	switch {
	case states[check.Fail]:
		i.State = check.Fail
	case states[check.Pass]:
		i.State, i.Reason = check.Pass, strings.Join(append(reasons[check.Pass], reasons[check.NotChecked]...), "; ")
	case states[check.NotChecked]:
		i.State, i.Reason = check.NotChecked, strings.ReplaceAll(strings.Join(reasons[check.NotChecked], "; "), "not checked: ", "")
	default:
		i.State, i.Reason = check.NotChecked, i.missingInputs(scope)
	}
}

// Findings returns the findings of all checks of i.
func (i Item) Findings() []check.Finding {
	var all []check.Finding
	for _, r := range i.Results {
		all = append(all, r.Findings...)
	}
	return all
}

// Known returns the number of findings of i that are in the baseline.
func (i Item) Known() int {
	return len(slices.DeleteFunc(i.Findings(), func(f check.Finding) bool { return !f.Known }))
}

func (r *Report) items() (items []Item) {
	for _, c := range r.Chapters {
		items = append(items, c.Items...)
	}
	return items
}

func (r *Report) forEachFinding(f func(check.Check, *check.Finding)) {
	for _, item := range r.items() {
		for _, result := range item.Results {
			for i := range result.Findings {
				f(result.Check, &result.Findings[i])
			}
		}
	}
}

// Count returns the number of items in state s.
func (r *Report) Count(s check.State) int {
	return len(slices.DeleteFunc(r.items(), func(i Item) bool { return i.State != s }))
}

// Findings returns all findings, including those in the baseline.
func (r *Report) Findings() (all []check.Finding) {
	r.forEachFinding(func(_ check.Check, f *check.Finding) { all = append(all, *f) })
	return all
}

// NewFindings returns the findings of at least the given severity that are not in the baseline.
func (r *Report) NewFindings(threshold check.Severity) []check.Finding {
	return slices.DeleteFunc(r.Findings(), func(f check.Finding) bool { return f.Known || !f.Severity.AtLeast(threshold) })
}

func countBySeverity(findings []check.Finding) map[check.Severity]int {
	counts := map[check.Severity]int{check.Error: 0, check.Warning: 0, check.Note: 0}
	for _, f := range findings {
		counts[f.Severity]++
	}
	return counts
}

// A Group is a run of findings of one check that share an explanation.
type Group struct {
	check.Check
	check.Finding // the first one, which supplies the explanation
	Findings      []check.Finding
}

// Groups returns the findings of i that are not in the baseline.
func (i Item) Groups() (groups []Group) {
	for _, r := range i.Results {
		first := len(groups)
		for _, f := range r.Findings {
			if f.Known {
				continue
			}
			if last := len(groups) - 1; last >= first && groups[last].explains(f) {
				groups[last].Findings = append(groups[last].Findings, f)
			} else {
				groups = append(groups, Group{r.Check, f, []check.Finding{f}})
			}
		}
	}
	return groups
}

func (g Group) explains(f check.Finding) bool {
	return slices.Equal(f.Interleaving, g.Interleaving) && f.Fix == g.Fix && f.Source == g.Source
}

// A fix is the advice of a finding, split into prose and optional code.
type fix struct{ Text, Code string }

func parseFix(s string) fix {
	text, code, _ := strings.Cut(s, "\n\n")
	return fix{text, code}
}
