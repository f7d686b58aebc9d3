package history

import (
	"cmp"
	"slices"
)

// A Report is the content of an HTML or SVG report.
type Report struct {
	Verdict  Verdict  // selects the color of the headline
	Headline string   // such as "protected"
	Reason   string   // one sentence without a period
	Replay   string   // command that repeats the run, without passwords
	Facts    []string // the setup, such as "coordinator redis://cache"
	Runs     []*Run
}

// A Run is the checked history of one scenario under one protection. Each round has its own lock.
type Run struct {
	Scenario, ScenarioText     string
	Protection, ProtectionText string
	History                    History
	Findings                   []Finding // the result of [Check]
	Problems                   []string  // why the run is incomplete
}

// Counts summarizes the writes in a history.
type Counts struct {
	Locks          int `json:"locks"`
	Writes         int `json:"writes"`         // accepted by storage
	PhantomWrites  int `json:"phantom_writes"` // accepted from a holder that had a successor
	LostUpdates    int `json:"lost_updates"`   // overwritten unread, or acknowledged but missing
	RejectedWrites int `json:"refused_writes"`
}

// Count summarizes h. The findings must be those of Check(h).
func Count(h History, findings []Finding) Counts {
	var c Counts
	locks := map[string]bool{}
	writes := map[string]bool{}
	for _, e := range h {
		if e.Lock != "" {
			locks[e.Lock] = true
		}
		writes[e.Call] = writes[e.Call] || e.Kind == Write
	}
	for _, e := range h {
		switch {
		case e.Kind == Commit:
			c.Writes++
		case e.Kind == Rejected && writes[e.Call]:
			c.RejectedWrites++
		}
	}
	c.Locks = len(locks)
	for _, f := range findings {
		switch f.Guarantee {
		case "StorageDecides":
			c.PhantomWrites = len(f.Violations)
		case "NoLostUpdate":
			c.LostUpdates = len(f.Violations)
		}
	}
	return c
}

// Failed returns the findings whose verdict is [Violated].
func Failed(findings []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Verdict != Violated })
}

// locks returns the locks of r, those with the most violations first.
func (r *Run) locks() []string {
	violations := map[string]int{}
	var locks []string
	for _, e := range r.History {
		if _, known := violations[e.Lock]; !known && e.Lock != "" {
			violations[e.Lock] = 0
			locks = append(locks, e.Lock)
		}
	}
	for _, f := range r.Findings {
		for _, v := range f.Violations {
			violations[v.last().Lock]++
		}
	}
	slices.SortStableFunc(locks, func(a, b string) int { return cmp.Compare(violations[b], violations[a]) })
	return locks
}

// Title returns the scenario and protection, as in "phantom / none".
func (r *Run) Title() string { return r.Scenario + " / " + r.Protection }

// mainDiagram returns the diagram of the lock with the most violations, or nil if r is empty.
func (r *Run) mainDiagram() *diagram {
	locks := r.locks()
	if len(locks) == 0 {
		return nil
	}
	return buildDiagrams(r.History, r.Findings)[locks[0]].fold()
}
