package history

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A Report is what a laboratory shows: as a page, as drawings and in a terminal.
type Report struct {
	Verdict Verdict  // Holds is good news
	Word    string   // the verdict as it is printed: "protected"
	Reason  string   // one sentence without a full stop
	Replay  string   // the command that does the same again, without passwords
	Facts   []string // what it ran on: "coordinator redis://cache", "leases of 1 s"
	Plays   []*Play
}

// A Play is what one scenario came to under one protection. Each lock of its history is a
// round of it, or one of many that its workers used side by side.
type Play struct {
	Scenario, Story   string // its name, and in a sentence what happens
	Protection, Means string // its name, and in half a sentence what it consists of
	History           History
	Findings          []Finding // of [Check] on History
	Problems          []string  // what could not be played
}

// Counts are what went wrong, and what was kept from going wrong.
type Counts struct {
	Locks         int `json:"locks"`
	Writes        int `json:"writes"`         // that were accepted
	PhantomWrites int `json:"phantom_writes"` // of them from holders who had been followed
	LostUpdates   int `json:"lost_updates"`   // that another write replaced unread, or that are not there
	RefusedWrites int `json:"refused_writes"`
}

// Counts counts.
func (p *Play) Counts() Counts {
	var c Counts
	locks := map[string]bool{}
	writes := map[string]bool{}
	for _, e := range p.History {
		if e.Lock != "" {
			locks[e.Lock] = true
		}
		writes[e.Call] = writes[e.Call] || e.Kind == Write
	}
	for _, e := range p.History {
		switch {
		case e.Kind == Commit:
			c.Writes++
		case e.Kind == Refused && writes[e.Call]:
			c.RefusedWrites++
		}
	}
	c.Locks = len(locks)
	for _, f := range p.Findings {
		switch f.Law {
		case "StorageDecides":
			c.PhantomWrites = len(f.Found)
		case "NoLostUpdate":
			c.LostUpdates = len(f.Found)
		}
	}
	return c
}

// Worst is the verdict on all laws together.
func (p *Play) Worst() Verdict {
	all := Holds
	for _, f := range p.Findings {
		if f.Verdict == Violated || all == Holds {
			all = f.Verdict
		}
	}
	return all
}

// Broken is the first law that was broken, "" if none was.
func (p *Play) Broken() string {
	for _, f := range p.Findings {
		if f.Verdict == Violated {
			return f.Law
		}
	}
	return ""
}

// locks are those of p in the order in which they are shown: where most went wrong first.
func (p *Play) locks() []string {
	wrong := map[string]int{}
	var locks []string
	for _, e := range p.History {
		if _, known := wrong[e.Lock]; !known && e.Lock != "" {
			wrong[e.Lock] = 0
			locks = append(locks, e.Lock)
		}
	}
	for _, f := range p.Findings {
		for _, found := range f.Found {
			wrong[found.last().Lock]++
		}
	}
	slices.SortStableFunc(locks, func(a, b string) int { return cmp.Compare(wrong[b], wrong[a]) })
	return locks
}

// Title names p in a line.
func (p *Play) Title() string {
	return strings.Trim(p.Scenario+" / "+p.Protection, " /")
}

// Text draws the lock of p that has most to show for a terminal, at most [Width] columns wide.
func (p *Play) Text(out io.Writer, colour bool) {
	fmt.Fprintf(out, "\n%s\n", painted(p.Title(), "1", colour))
	for _, line := range []string{p.Story, p.Means} {
		if line != "" {
			fmt.Fprintln(out, line)
		}
	}
	for _, problem := range p.Problems {
		fmt.Fprintf(out, "not played: %s\n", problem)
	}
	locks := p.locks()
	if len(locks) == 0 {
		return
	}
	fmt.Fprintln(out)
	scenes(p.History, p.Findings)[locks[0]].fold().text(out, colour)
	for _, f := range p.Findings {
		if f.Verdict == Violated {
			for _, line := range wrapped(fmt.Sprintf("✗ %s: %s", f.Law, f.Found[0].What), Width-timeColumns) {
				fmt.Fprintf(out, "%*s%s\n", timeColumns, "", painted(line, "31", colour))
			}
		}
	}
}

func painted(s, colour string, yes bool) string {
	if !yes || colour == "" {
		return s
	}
	return "\x1b[" + colour + "m" + s + "\x1b[0m"
}
