package lab

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/lab/internal/history"
)

// A Report is the result of [Run].
type Report struct {
	Verdict Verdict
	Reason  string // one sentence without a period
	Config  Config
	Results []*Result // ordered by scenario, then by protection
	Took    time.Duration
}

var protectionText = map[Protection]string{
	None:    "A plain lock with a TTL, checked just before the write.",
	Compare: "The same lock with textbook fencing: WHERE last_token < token.",
	Sealed:  "Piton: storage records (seals) each token before the work starts.",
}

// servers names the coordinator and the storage, without passwords.
func (r *Report) servers() (coordinator, storage string) {
	return cmp.Or(backend.Redact(r.Config.Coordinator), "embedded"),
		cmp.Or(backend.Redact(r.Config.Storage), "SQLite")
}

func (r *Report) ttl() time.Duration {
	ttl := r.Config.TTL
	for _, result := range r.Results {
		ttl = max(ttl, result.TTL)
	}
	return ttl
}

// setup describes what the run used.
func (r *Report) setup() []string {
	coordinator, storage := r.servers()
	size := check.Count(r.Config.Rounds, "round") + " each"
	if !r.Config.isScripted() {
		size = fmt.Sprintf("%d workers, workload %s", r.Config.Workers, r.Config.Workload)
	}
	return []string{"coordinator " + coordinator, "storage " + storage, "TTL " + r.ttl().String(), size}
}

func (r *Result) drawable() *history.Run {
	return &history.Run{
		Scenario: r.Scenario.Name, ScenarioText: r.Scenario.Description,
		Protection: string(r.Protection), ProtectionText: protectionText[r.Protection],
		History: r.history, Findings: r.findings, Problems: r.Problems,
	}
}

// WritePage writes the report as a self-contained HTML page or, if filename ends in .svg, as an
// image of the diagrams. The page shows replay as the command that repeats the run.
func (r *Report) WritePage(w io.Writer, filename, replay string) error {
	page := &history.Report{
		Verdict: history.Undecided, Headline: string(r.Verdict), Reason: r.Reason, Replay: replay,
		Facts: append(r.setup(), "took "+r.Took.Round(100*time.Millisecond).String()),
	}
	if r.Verdict.OK() {
		page.Verdict = history.Holds
	} else if r.Verdict == Violated {
		page.Verdict = history.Violated
	}
	for _, result := range r.Results {
		page.Runs = append(page.Runs, result.drawable())
	}
	return page.Write(w, filename, time.Now())
}

// MarshalJSON returns the output of "piton prove --json".
func (r *Report) MarshalJSON() ([]byte, error) {
	coordinator, storage := r.servers()
	var runs []any
	for _, result := range r.Results {
		runs = append(runs, result.jsonValue(r.Config))
	}
	return json.Marshal(struct {
		Verdict     Verdict `json:"verdict"`
		Reason      string  `json:"reason"`
		Coordinator string  `json:"coordinator"`
		Storage     string  `json:"storage"`
		Runs        []any   `json:"runs"`
		TTL         int64   `json:"ttl_ms"`
		Took        int64   `json:"took_ms"`
	}{r.Verdict, r.Reason, coordinator, storage, runs, r.ttl().Milliseconds(), r.Took.Milliseconds()})
}

// jsonValue returns an element of "runs", whose fields depend on the kind of scenario.
func (r *Result) jsonValue(c Config) any {
	if r.Scenario.isScripted() {
		return struct {
			Scenario         string     `json:"scenario"`
			Protection       Protection `json:"protection"`
			Rounds           int        `json:"rounds"`
			PhantomWrites    int        `json:"phantom_writes"`
			LostUpdates      int        `json:"lost_updates"`
			RejectedWrites   int        `json:"refused_writes"`
			HolderRejections int        `json:"refused_rightful"`
			Retries          int        `json:"retries"`
			Problems         []string   `json:"problems,omitempty"`
			ShortestPause    int64      `json:"shortest_pause_ms"`
		}{
			r.Scenario.Name, r.Protection, r.Rounds, r.PhantomWrites, r.LostUpdates, r.RejectedWrites,
			r.holderRejections, r.Retries, r.Problems, r.shortestPause.Milliseconds(),
		}
	}
	return struct {
		Scenario   string     `json:"scenario"`
		Protection Protection `json:"protection"`
		Faults     string     `json:"faults"`
		Workload   Workload   `json:"workload"`
		Workers    int        `json:"workers"`
		Seed       uint64     `json:"seed"`
		Took       int64      `json:"took_ms"`
		Counts
		Findings []history.Finding `json:"laws"`
		Problems []string          `json:"problems,omitempty"`
	}{
		r.Scenario.Name, r.Protection, r.Scenario.Faults(), c.Workload, c.Workers, c.Seed,
		r.Took.Milliseconds(), r.Counts, r.findings, r.Problems,
	}
}
