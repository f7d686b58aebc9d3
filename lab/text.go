package lab

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pitonlock/piton/lab/internal/history"
)

// TextOptions configures [Report.Text].
type TextOptions struct {
	Color   bool // use ANSI colors
	Verbose bool // show every diagram and every violated guarantee
}

const scriptIntro = `Two processes share a lock and a balance of 1000. Worker 1 is about to add 100
when it is paused (SIGSTOP) and its lease expires. Worker 2 takes the lock and
adds 25. Then worker 1 wakes up and writes.
`

// Text formats the report for a terminal: the diagrams of one scenario with and without Piton, a
// table of all results, and the verdict.
func (r *Report) Text(opts TextOptions) string {
	p := &printer{TextOptions: opts}
	shown := r.Results
	if !opts.Verbose {
		shown = r.highlights()
	}
	if r.Config.isScripted() {
		p.line("", scriptIntro)
	}
	for _, result := range shown {
		p.diagram(result)
	}
	p.table(r)
	if r.Config.isScripted() {
		p.legend(r.Config)
	}
	if len(shown) < len(r.Results) {
		p.line(history.Dim, "Use --verbose for all diagrams, or --report proof.html for a web page.")
	}
	color := history.Yellow
	if r.Verdict.OK() {
		color = history.Green
	} else if r.Verdict == Violated {
		color = history.Red
	}
	p.line(color, fmt.Sprintf("verdict: %s - %s", r.Verdict, r.Reason))
	return p.String()
}

// highlights picks the results to draw: those of the scenario in which Piton failed, or else of the
// first. Compare is left out if that still leaves a pair.
func (r *Report) highlights() []*Result {
	i := max(0, slices.IndexFunc(r.Results, (*Result).refutesPiton))
	return slices.DeleteFunc(slices.Clone(r.Results), func(result *Result) bool {
		isExtra := result.Protection == Compare && len(r.Config.Protections) > 2
		return isExtra || result.Scenario.Name != r.Results[i].Scenario.Name
	})
}

type printer struct {
	TextOptions
	strings.Builder
}

func (p *printer) line(c history.Color, text string) { p.WriteString(c.Paint(text, p.Color) + "\n") }

// wrapped prints text in lines of at most 80 columns, with a hanging indent.
func (p *printer) wrapped(c history.Color, text string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && utf8.RuneCountInString(line+word) > 80 {
			p.line(c, strings.TrimRight(line, " "))
			line = "  "
		}
		line += word + " "
	}
	p.line(c, strings.TrimRight(line, " "))
}

func (p *printer) diagram(r *Result) {
	if r.Rounds == 0 {
		return
	}
	run := r.drawable()
	heading := "Without Piton"
	if r.Protection == Sealed {
		heading = "With Piton"
	}
	p.line(history.Bold, heading+" ("+run.Title()+")")
	if p.Verbose || !r.Scenario.isScripted() {
		p.wrapped("", r.Scenario.Description)
	}
	run.Text(p, p.Color)
	for i, f := range history.Failed(r.findings) {
		if p.Verbose {
			p.wrapped(history.Red, "✗ "+f.Guarantee+": "+f.Violations[0].Description)
		} else if i == 0 {
			p.wrapped(history.Red, "✗ "+f.Violations[0].Description)
		}
	}
	for _, problem := range r.Problems {
		p.wrapped(history.Yellow, "? incomplete: "+problem)
	}
	if r.Failure() == "" && r.RejectedWrites > 0 {
		p.line(history.Green, "✓ storage rejected the stale write, so no update was lost")
	}
	p.line("", "")
}

func (p *printer) table(r *Report) {
	width := len("scenario")
	for _, result := range r.Results {
		width = max(width, len(result.Scenario.Name))
	}
	const format = "%-*s  %-10s  %8v  %7v  %7v  %8v  %s"
	p.line(history.Bold, strings.TrimRight(
		fmt.Sprintf(format, width, "", "", "accepted", "phantom", "lost", "rejected", ""), " "))
	p.line(history.Bold, fmt.Sprintf(format, width,
		"scenario", "protection", "writes", "writes", "updates", "writes", "result"))
	for _, row := range r.Results {
		status, color := row.status()
		p.line(color, fmt.Sprintf(format, width, row.Scenario.Name, row.Protection,
			row.Writes, row.PhantomWrites, row.LostUpdates, row.RejectedWrites, status))
	}
	p.line(history.Dim, "("+strings.Join(r.setup(), ", ")+")")
	p.line("", "")
}

func (p *printer) legend(c Config) {
	for _, s := range c.Scenarios {
		p.line("", fmt.Sprintf("%-10s %s", s.Name, s.Description))
	}
	p.line("", "")
	for _, protection := range c.Protections {
		p.line("", fmt.Sprintf("%-10s %s", protection, protectionText[protection]))
	}
	p.line("", "")
}

// status sums up r in a few words.
func (r *Result) status() (string, history.Color) {
	switch {
	case r.LostUpdates > 0:
		return "✗ data lost", history.Red
	case r.PhantomWrites > 0 && r.holderRejections > 0:
		return "✗ stale holder won", history.Red
	case r.PhantomWrites > 0:
		return "✗ phantom write", history.Red
	case r.violated() != "":
		return "✗ " + r.violated() + " violated", history.Red
	case len(r.Problems) > 0:
		return "? incomplete", history.Yellow
	}
	return "✓ safe", history.Green
}

// summarize describes the results of one scenario in a progress line.
func summarize(results []*Result) string {
	var parts []string
	for _, r := range results {
		status, _ := r.status()
		parts = append(parts, strings.Join(append([]string{string(r.Protection) + " " + status}, r.Problems...), ": "))
	}
	return results[0].Scenario.Name + ": " + strings.Join(parts, "; ")
}
