package lab

import (
	"strings"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
)

// Counts summarizes the writes of a [Result].
type Counts = history.Counts

// A Result covers all rounds of one scenario under one protection.
type Result struct {
	Scenario   Scenario
	Protection Protection
	Counts
	Rounds   int           // rounds included in Counts
	Retries  int           // scripted rounds that had to be started again
	Problems []string      // why the result is incomplete
	TTL      time.Duration // retries use a multiple of it
	Took     time.Duration

	started  bool // its environment was set up
	history  history.History
	findings []history.Finding

	// Statistics of scripted rounds.
	shortestPause    time.Duration
	corruptedRounds  int // had both a phantom write and a lost update
	rejectingRounds  int // had a rejected write
	holderRejections int // rejected the rightful holder's write
}

func newResults(c Config) (results []*Result) {
	for _, s := range c.Scenarios {
		for _, p := range c.Protections {
			results = append(results, &Result{Scenario: s, Protection: p})
		}
	}
	return results
}

func (r *Result) add(o *outcome) {
	if r.Rounds == 0 || o.pause < r.shortestPause {
		r.shortestPause = o.pause
	}
	r.Rounds++
	r.history = append(r.history, o.history...)
	if o.PhantomWrites > 0 && o.LostUpdates > 0 {
		r.corruptedRounds++
	}
	if o.RejectedWrites > 0 {
		r.rejectingRounds++
	}
	if o.holderRejected {
		r.holderRejections++
	}
}

// check computes the findings and counts over all rounds.
func (r *Result) check() {
	r.findings = history.Check(r.history)
	r.Counts = history.Count(r.history, r.findings)
}

// violated returns the name of the first violated guarantee, or "".
func (r *Result) violated() string {
	if failed := history.Failed(r.findings); len(failed) > 0 {
		return failed[0].Guarantee
	}
	return ""
}

func (r *Result) refutesPiton() bool { return r.Protection == Sealed && r.violated() != "" }

// Failure describes the first violation or, if there is none, why r is incomplete. It returns ""
// if r is complete and all guarantees held.
func (r *Result) Failure() string {
	if failed := history.Failed(r.findings); len(failed) > 0 {
		return failed[0].Guarantee + " is violated: " + failed[0].Violations[0].Description
	}
	return strings.Join(r.Problems, "; ")
}
