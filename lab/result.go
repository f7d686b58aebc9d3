//go:build linux

package lab

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/lab/internal/history"
)

// Verdict is the answer to the question whether Piton held.
type Verdict string

// The verdicts.
const (
	Protected Verdict = "protected" // nothing got through Piton, and the same faults did harm without it
	Kept      Verdict = "kept"      // nothing got through Piton; what happens without it was not tried
	Violated  Verdict = "violated"  // something got through Piton
	Unknown   Verdict = "unknown"   // the laboratory could not show it
)

// Report is what was found.
type Report struct {
	Verdict     Verdict       `json:"verdict"`
	Reason      string        `json:"reason"`
	Coordinator string        `json:"coordinator"` // without passwords
	Storage     string        `json:"storage"`
	TTL         time.Duration `json:"-"`
	Took        time.Duration `json:"-"`
	Runs        []*Result     `json:"runs"`
}

// Result sums up the rounds of one scenario under one protection.
type Result struct {
	Scenario   Scenario   `json:"scenario"`
	Protection Protection `json:"protection"`
	Rounds     int        `json:"rounds"` // that were played to the end
	Counts
	Unserved    int           `json:"refused_rightful"` // rounds in which the new holder's own write was refused
	ShortestGap time.Duration `json:"-"`                // shortest pause of worker 1
	Retries     int           `json:"retries"`          // rounds that had to be played again, because they could not be played to the end
	Problems    []string      `json:"problems,omitempty"`

	history  history.History // of all rounds, each with a lock of its own
	refusals int             // rounds with at least one refusal
	harmed   int             // rounds with a phantom write and a lost update
}

// Counts are what went wrong, and what was kept from going wrong.
type Counts struct {
	PhantomWrites int `json:"phantom_writes"` // accepted from a worker whose lease another one had been granted since
	LostUpdates   int `json:"lost_updates"`   // replaced by a worker that had not read them
	RefusedWrites int `json:"refused_writes"` // not accepted by the storage
}

func (c Counts) plus(d Counts) Counts {
	return Counts{c.PhantomWrites + d.PhantomWrites, c.LostUpdates + d.LostUpdates, c.RefusedWrites + d.RefusedWrites}
}

func newReport(c Config) *Report {
	r := &Report{Verdict: Unknown, Coordinator: "embedded", Storage: "SQLite", TTL: c.TTL}
	if c.Coordinator != "" {
		r.Coordinator = backend.Redact(c.Coordinator)
	}
	if c.Storage != "" {
		r.Storage = backend.Redact(c.Storage)
	}
	for _, s := range Scenarios {
		for _, p := range Protections {
			r.Runs = append(r.Runs, &Result{Scenario: s, Protection: p})
		}
	}
	return r
}

func (r *Result) add(o *outcome, retries int, err error) {
	r.Retries += retries
	if err != nil {
		r.Problems = append(r.Problems, err.Error())
		return
	}
	if r.Rounds == 0 {
		r.ShortestGap = o.paused
	}
	r.Rounds++
	r.history = append(r.history, o.history...)
	r.Counts = r.plus(o.Counts)
	r.ShortestGap = min(r.ShortestGap, o.paused)
	if o.RefusedWrites > 0 {
		r.refusals++
	}
	if o.PhantomWrites > 0 && o.LostUpdates > 0 {
		r.harmed++
	}
	if !o.served {
		r.Unserved++
	}
}

// judge sets the verdict. Harm under Sealed outweighs everything; a proof needs
// every round to have been played, harm without protection, and refusals with it.
func (r *Report) judge() {
	r.Verdict, r.Reason = Protected, "Piton (sealed) refused each late write; without it the same pauses lost updates"
	doubt := func(format string, args ...any) {
		if r.Verdict == Protected {
			r.Verdict, r.Reason = Unknown, fmt.Sprintf(format, args...)
		}
	}
	for _, run := range r.Runs {
		if run.Protection == Sealed && run.PhantomWrites+run.LostUpdates > 0 {
			r.Verdict = Violated
			r.Reason = fmt.Sprintf("Piton (sealed) let through %s and lost %s in scenario %s",
				counted(run.PhantomWrites, "phantom write"), counted(run.LostUpdates, "update"), run.Scenario)
			return
		}
		if law := run.play().Broken(); run.Protection == Sealed && law != "" {
			r.Verdict, r.Reason = Violated, fmt.Sprintf("Piton (sealed) broke the law %s in scenario %s", law, run.Scenario)
			return
		}
		switch {
		case len(run.Problems) > 0:
			doubt("%s under %s could not be played: %s", run.Scenario, run.Protection, run.Problems[0])
		case run.Rounds == 0:
			doubt("%s under %s was not played", run.Scenario, run.Protection)
		case run.Protection == None && run.harmed < run.Rounds:
			doubt("%s did no harm without protection in %d of %d rounds, so nothing follows from the rest", run.Scenario, run.Rounds-run.harmed, run.Rounds)
		case run.Protection == Sealed && run.refusals < run.Rounds:
			doubt("%s under sealed had no late write to refuse in %d of %d rounds", run.Scenario, run.Rounds-run.refusals, run.Rounds)
		case run.Protection == Sealed && run.Unserved > 0:
			doubt("%s under sealed refused the rightful holder in %d of %d rounds", run.Scenario, run.Unserved, run.Rounds)
		}
	}
}

// play is r for package history, which draws it.
func (r *Result) play() *history.Play {
	return &history.Play{
		Scenario: string(r.Scenario), Story: r.Scenario.Story(), Protection: string(r.Protection), Means: r.Protection.Story(),
		History: r.history, Findings: history.Check(r.history), Problems: r.Problems,
	}
}

// Report is what package history draws. replay is the command that plays all of it again.
func (r *Report) Report(replay string) *history.Report {
	page := &history.Report{
		Verdict: verdicts[r.Verdict], Word: string(r.Verdict), Reason: r.Reason, Replay: replay,
		Facts: []string{"coordinator " + r.Coordinator, "storage " + r.Storage, fmt.Sprintf("leases of %v", r.TTL), fmt.Sprintf("took %v", r.Took.Round(100*time.Millisecond))},
	}
	for _, run := range r.Runs {
		page.Plays = append(page.Plays, run.play())
	}
	return page
}

// verdicts are what package history calls them.
var verdicts = map[Verdict]history.Verdict{Protected: history.Holds, Kept: history.Holds, Violated: history.Violated, Unknown: history.Undecided}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// MarshalJSON adds the times, in milliseconds.
func (r *Report) MarshalJSON() ([]byte, error) {
	type plain Report
	return json.Marshal(struct {
		*plain
		TTL  int64 `json:"ttl_ms"`
		Took int64 `json:"took_ms"`
	}{(*plain)(r), r.TTL.Milliseconds(), r.Took.Milliseconds()})
}

// MarshalJSON adds the shortest pause, in milliseconds.
func (r *Result) MarshalJSON() ([]byte, error) {
	type plain Result
	return json.Marshal(struct {
		*plain
		Gap int64 `json:"shortest_pause_ms"`
	}{(*plain)(r), r.ShortestGap.Milliseconds()})
}
