//go:build linux

package lab

import (
	"fmt"
	"io"
)

// Printer writes the report for a terminal.
type Printer struct {
	Out    io.Writer
	Colour bool
}

// The colours, by what they mean.
const (
	colourBad  = "31"
	colourGood = "32"
	colourWait = "33"
	colourDim  = "2"
	colourBold = "1"
)

func (p *Printer) paint(colour, s string) string {
	if !p.Colour || colour == "" {
		return s
	}
	return "\x1b[" + colour + "m" + s + "\x1b[0m"
}

// Picture draws one round of run, one line a step.
func (p *Printer) Picture(run *Result) { run.play().Text(p.Out, p.Colour) }

// Table prints the counts of every run.
func (p *Printer) Table(r *Report) {
	const format = "%-10s  %-10s  %6s  %14s  %12s  %14s"
	fmt.Fprintf(p.Out, "\n%s\n", p.paint(colourBold, fmt.Sprintf(format, "scenario", "protection", "rounds", "phantom writes", "lost updates", "refused writes")))
	for _, run := range r.Runs {
		line := fmt.Sprintf(format, run.Scenario, run.Protection, fmt.Sprint(run.Rounds), fmt.Sprint(run.PhantomWrites), fmt.Sprint(run.LostUpdates), fmt.Sprint(run.RefusedWrites))
		colour := ""
		switch {
		case run.PhantomWrites+run.LostUpdates > 0:
			colour = colourBad
		case run.RefusedWrites > 0:
			colour = colourGood
		}
		if run.Unserved > 0 {
			line += "  (of the new holder)"
		}
		fmt.Fprintln(p.Out, p.paint(colour, line))
	}
}

// Verdict prints the answer, in one line.
func (p *Printer) Verdict(r *Report) { p.verdict(r.Verdict, r.Reason) }

func (p *Printer) verdict(v Verdict, reason string) {
	colour := map[Verdict]string{Protected: colourGood, Kept: colourGood, Violated: colourBad, Unknown: colourWait}[v]
	fmt.Fprintf(p.Out, "\n%s\n", p.paint(colour, fmt.Sprintf("verdict: %s - %s", v, reason)))
}
