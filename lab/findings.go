//go:build linux

package lab

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/lab/internal/history"
)

// place names where t was played, without passwords.
func (t Trial) place() (coordinator, storage string) {
	return cmp.Or(backend.Redact(t.Coordinator), "embedded"), cmp.Or(backend.Redact(t.Storage), "SQLite")
}

// Report is what package history draws. replay is the command that plays all of it again.
func (all *Findings) Report(replay string) *history.Report {
	r := &history.Report{
		Verdict: verdicts[all.Verdict],
		Word:    string(all.Verdict), Reason: all.Reason, Replay: replay,
	}
	for i, t := range all.Tried {
		if i == 0 {
			coordinator, storage := t.Trial.place()
			r.Facts = []string{"coordinator " + coordinator, "storage " + storage, fmt.Sprintf("leases of %v", all.TTL), fmt.Sprintf("%d workers, workload %s", t.Trial.Workers, t.Trial.Workload)}
		}
		r.Plays = append(r.Plays, &t.Play)
	}
	return r
}

// MarshalJSON is what programs read: the verdict, and a run for each scenario and protection.
func (all *Findings) MarshalJSON() ([]byte, error) {
	type run struct {
		Scenario   string     `json:"scenario"`
		Protection Protection `json:"protection"`
		Faults     string     `json:"faults"`
		Workload   Workload   `json:"workload"`
		Workers    int        `json:"workers"`
		Seed       uint64     `json:"seed"`
		Took       int64      `json:"took_ms"`
		history.Counts
		Laws     []history.Finding `json:"laws"`
		Problems []string          `json:"problems,omitempty"`
	}
	report := struct {
		Verdict     Verdict `json:"verdict"`
		Reason      string  `json:"reason"`
		Coordinator string  `json:"coordinator"`
		Storage     string  `json:"storage"`
		TTL         int64   `json:"ttl_ms"`
		Took        int64   `json:"took_ms"`
		Runs        []run   `json:"runs"`
	}{Verdict: all.Verdict, Reason: all.Reason, TTL: all.TTL.Milliseconds(), Took: all.Took.Milliseconds()}
	for _, t := range all.Tried {
		report.Coordinator, report.Storage = t.Trial.place()
		report.Runs = append(report.Runs, run{
			t.Scenario, t.Trial.Protection, t.Trial.Faults.String(), t.Trial.Workload, t.Trial.Workers, t.Trial.Seed,
			t.Took.Milliseconds(), t.Counts(), t.Findings, t.Problems,
		})
	}
	return json.Marshal(report)
}

// Findings prints the counts of every trial, and the verdict.
func (p *Printer) Findings(all *Findings) {
	const format = "%-18s %-10s %7s %11s %12s %14s  %s"
	fmt.Fprintf(p.Out, "\n%s\n", p.paint(colourBold, fmt.Sprintf(format, "scenario", "protection", "writes", "late writes", "lost updates", "refused writes", "laws")))
	for _, t := range all.Tried {
		n, laws, colour := t.Counts(), "kept", colourGood
		switch law := t.violated(); {
		case law != "":
			laws, colour = law+" violated", colourBad
		case len(t.Problems) > 0:
			laws, colour = "unknown", colourWait
		}
		fmt.Fprintln(p.Out, p.paint(colour, fmt.Sprintf(format, t.Scenario, t.Protection, fmt.Sprint(n.Writes), fmt.Sprint(n.PhantomWrites), fmt.Sprint(n.LostUpdates), fmt.Sprint(n.RefusedWrites), laws)))
	}
	p.verdict(all.Verdict, all.Reason)
}

// Drawings prints what happened in every trial.
func (p *Printer) Drawings(all *Findings) {
	for _, t := range all.Tried {
		t.Text(p.Out, p.Colour)
	}
}
