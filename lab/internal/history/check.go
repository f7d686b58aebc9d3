// Package history checks the events of a lab run against Piton's guarantees and renders them as
// sequence diagrams.
//
// Workers record their requests and responses. Storage appends to a journal in the transaction
// of each write. [Check] combines the two, and takes only the journal as evidence of which
// writes committed and in what order.
package history

import (
	"encoding/json"
	"fmt"
	"slices"
)

// History is what all processes recorded, in any order.
type History []Event

// A Verdict says whether a guarantee held.
type Verdict string

// The verdicts.
const (
	Holds     Verdict = "holds"
	Violated  Verdict = "violated"
	Undecided Verdict = "unknown" // the history has no evidence either way
)

// A Finding is the result of checking one guarantee.
type Finding struct {
	Guarantee  string      `json:"law"`
	Verdict    Verdict     `json:"verdict"`
	Reason     string      `json:"reason,omitempty"` // why the verdict is Undecided
	Seen       int         `json:"seen"`             // number of cases checked
	Violations []Violation `json:"found,omitempty"`  // in time order
}

// MarshalJSON encodes the first three violations and the total count.
func (f Finding) MarshalJSON() ([]byte, error) {
	type fields Finding
	all := struct {
		fields
		Count int `json:"count,omitempty"`
	}{fields(f), len(f.Violations)}
	all.Violations = f.Violations[:min(len(f.Violations), 3)]
	return json.Marshal(all)
}

// A Violation is one breach of a guarantee.
type Violation struct {
	Description string  `json:"what"`    // one sentence without a period
	Excerpt     History `json:"excerpt"` // the minimal events that show it, in time order

	call string // ID of the offending call
}

// Check returns one finding for each of [Guarantees]. A violation is reported even if the history
// is incomplete. A guarantee holds only if the history exercised it at least once.
func Check(h History) []Finding {
	all := splitByLock(h.Sorted())
	malformed := h.malformed()
	var findings []Finding
	for _, guarantee := range Guarantees {
		f := Finding{Guarantee: guarantee.Name, Verdict: Holds}
		for _, s := range all {
			guarantee.check(s, &f)
			if s.inconsistency != "" && guarantee.usesJournal {
				f.Verdict, f.Reason = Undecided, s.inconsistency
			}
		}
		if malformed != "" {
			f.Verdict, f.Reason = Undecided, malformed
		}
		switch {
		case len(f.Violations) > 0:
			f.Verdict, f.Reason = Violated, ""
			slices.SortStableFunc(f.Violations, func(a, b Violation) int { return byTime(a.last(), b.last()) })
		case f.Verdict == Holds && f.Seen == 0:
			f.Verdict, f.Reason = Undecided, guarantee.untested
		}
		findings = append(findings, f)
	}
	return findings
}

func (f Violation) last() Event { return f.Excerpt[len(f.Excerpt)-1] }

// addViolation records a violation with events as its evidence. The last event is the offender.
func (f *Finding) addViolation(events []*Event, format string, args ...any) {
	var excerpt History
	for i, e := range events {
		if !slices.Contains(events[:i], e) {
			excerpt = append(excerpt, *e)
		}
	}
	f.Violations = append(f.Violations, Violation{
		Description: fmt.Sprintf(format, args...),
		Excerpt:     excerpt.Sorted(),
		call:        events[len(events)-1].Call,
	})
}

// malformed describes the first event that cannot be checked, or returns "" if all are valid.
func (h History) malformed() string {
	seen := map[string]bool{}
	for _, e := range h {
		switch e.Kind {
		case Acquire, Renew, Release, Seal, Read, Write, FaultBegins:
			if seen[e.Call] {
				return fmt.Sprintf("%s recorded two calls with the id %q", e.Process, e.Call)
			}
			seen[e.Call] = true
		case Grant, Done, Rejected, Unknown, Lease, Held, Lost, WorkEnds, Commit, FaultEnds:
		default:
			return fmt.Sprintf("%s recorded an event of the unknown kind %q", e.Process, e.Kind)
		}
	}
	return ""
}
