// Package history judges what the processes of a laboratory recorded, and draws it.
//
// Workers record what they ask and are told, in time; storages keep a journal, in the
// transaction of each write, which has what was accepted, in its true order. [Check] puts
// both together. It trusts no worker's word for what a storage did, and no clock for what a
// journal tells.
package history

import (
	"encoding/json"
	"fmt"
	"slices"
)

// History is what all processes recorded, in any order.
type History []Event

// A Verdict is the answer to the question whether a law was kept.
type Verdict string

// The verdicts.
const (
	Holds     Verdict = "holds"
	Violated  Verdict = "violated"
	Undecided Verdict = "unknown" // the history does not show it
)

// A Finding is what a history says about one law.
type Finding struct {
	Law     string  `json:"law"`
	Verdict Verdict `json:"verdict"`
	Reason  string  `json:"reason,omitempty"` // why it is unknown; one sentence without a full stop
	Seen    int     `json:"seen"`             // how often the law could have been violated
	Found   []Found `json:"found,omitempty"`  // each violation, by time
}

// MarshalJSON has the first violations, and how many there are.
func (f Finding) MarshalJSON() ([]byte, error) {
	type plain Finding
	all := struct {
		plain
		Count int `json:"count,omitempty"`
	}{plain(f), len(f.Found)}
	all.Found = f.Found[:min(len(f.Found), 3)]
	return json.Marshal(all)
}

// Found is one violation.
type Found struct {
	What    string  `json:"what"`    // one sentence without a full stop
	Excerpt History `json:"excerpt"` // the fewest events that show it, by time

	call string // that did it
}

// Check judges h by each of [Laws]. What is violated stays so whatever else is missing; what
// holds has been looked at at least once.
func Check(h History) []Finding {
	all := stories(h.InOrder())
	odd := h.odd()
	var findings []Finding
	for _, law := range Laws {
		f := Finding{Law: law.Name, Verdict: Holds}
		for _, s := range all {
			law.judge(s, &f)
			if s.doubt != "" && law.journal {
				f.Verdict, f.Reason = Undecided, s.doubt
			}
		}
		if odd != "" {
			f.Verdict, f.Reason = Undecided, odd
		}
		switch {
		case len(f.Found) > 0:
			f.Verdict, f.Reason = Violated, ""
			slices.SortStableFunc(f.Found, func(a, b Found) int { return byTime(a.last(), b.last()) })
		case f.Verdict == Holds && f.Seen == 0:
			f.Verdict, f.Reason = Undecided, law.missing
		}
		findings = append(findings, f)
	}
	return findings
}

func (f Found) last() Event { return f.Excerpt[len(f.Excerpt)-1] }

// found adds a violation that events show, and that the last of them is.
func (f *Finding) found(events []*Event, format string, args ...any) {
	var excerpt History
	for i, e := range events {
		if !slices.Contains(events[:i], e) {
			excerpt = append(excerpt, *e)
		}
	}
	f.Found = append(f.Found, Found{fmt.Sprintf(format, args...), excerpt.InOrder(), events[len(events)-1].Call})
}

// odd names an event that nobody can judge; "" if there is none.
func (h History) odd() string {
	asked := map[string]bool{}
	for _, e := range h {
		switch e.Kind {
		case Acquire, Renew, Release, Seal, Read, Write, FaultBegins:
			if asked[e.Call] {
				return fmt.Sprintf("%s recorded two calls with the id %q", e.Process, e.Call)
			}
			asked[e.Call] = true
		case Grant, Done, Refused, Unknown, Lease, Held, Lost, Ends, Commit, FaultEnds:
		default:
			return fmt.Sprintf("%s recorded an event of the unknown kind %q", e.Process, e.Kind)
		}
	}
	return ""
}
