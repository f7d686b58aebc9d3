package check

import (
	"fmt"
	"slices"
)

// A Check identifies one thing that an audit examines, in code or on a server.
type Check struct {
	ID    string `json:"id"`    // stable: "1b", "redis-eviction"
	Item  string `json:"item"`  // the checklist item it belongs to: "E1"
	Title string `json:"title"` // the problem it detects: "the server may evict held locks"
}

// A State is the outcome of a check or a checklist item.
type State string

// The states. A check that could not run or does not apply is NotChecked, never Pass.
const (
	Pass       State = "pass"
	Fail       State = "fail"
	NotChecked State = "not checked"
)

// A Result is the outcome of one check.
type Result struct {
	Check
	State State `json:"state"`
	// Reason says what a passing check observed, or why a check did not run. It may be empty.
	Reason   string    `json:"reason,omitempty"`
	Findings []Finding `json:"findings,omitempty"` // only if State is Fail
}

// A Severity ranks findings. The values are SARIF levels.
type Severity string

// The severities.
const (
	Error   Severity = "error"   // a paused process is enough to cause two holders or a stale write
	Warning Severity = "warning" // the same after a server failure, or a lock that is held too long
	Note    Severity = "note"    // advice
)

// Severities lists the severities, worst first.
var Severities = []Severity{Error, Warning, Note}

// AtLeast reports whether s is at least as severe as other.
func (s Severity) AtLeast(other Severity) bool {
	return slices.Index(Severities, s) <= slices.Index(Severities, other)
}

// A Confidence says how certain a finding is.
type Confidence string

// The confidence levels. Findings on servers are always Sure.
const (
	Sure   Confidence = "sure"
	Likely Confidence = "likely"
)

// A Finding is one place where a check fails. It has either Where or a position in a file, and
// contains no passwords.
type Finding struct {
	Where        string     `json:"where,omitempty"`        // a server and setting, or a table
	File         string     `json:"file,omitempty"`         // slash-separated
	Line         int        `json:"line,omitempty"`         // 1-based
	Column       int        `json:"column,omitempty"`       // 1-based, in bytes
	Message      string     `json:"message"`                // without a final period
	Interleaving []string   `json:"interleaving,omitempty"` // the steps to failure: "A  SET lock"
	Fix          string     `json:"instead"`                // text, optionally a blank line and code
	Source       string     `json:"source"`                 // "Title: URL", or a URL
	Severity     Severity   `json:"severity"`
	Confidence   Confidence `json:"confidence"`

	Text  string `json:"text,omitempty"`  // the source line
	Known bool   `json:"known,omitempty"` // listed in the baseline
}

// Location returns FILE:LINE:COLUMN, or Where for a finding on a server.
func (f Finding) Location() string {
	if f.File == "" {
		return f.Where
	}
	return fmt.Sprintf("%s:%d:%d", f.File, f.Line, f.Column)
}

// Level returns the severity, prefixed with "likely" if the finding is uncertain.
func (f Finding) Level() string {
	if f.Confidence == Likely {
		return "likely " + string(f.Severity)
	}
	return string(f.Severity)
}
