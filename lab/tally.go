//go:build linux

package lab

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
)

// Tally sums up what many trials did. The zero value is one of none.
type Tally struct {
	Trials, Violated, Unknown      int
	Operations, Leases             int // whatever asked a server for something; leases that were handed out
	Writes, PhantomWrites, Refused int
	made, effective                map[fault.Kind]int
}

// Trouble is what went wrong in t, in one line: the first violation of a law, or else why it
// could not be played or judged. It is empty when every law was kept.
func (t *Tried) Trouble() string {
	for _, f := range t.Findings {
		if f.Verdict == history.Violated {
			return f.Law + " is violated: " + f.Found[0].What
		}
	}
	for _, f := range t.Findings {
		if f.Verdict == history.Undecided && f.Seen > 0 { // the history contradicts itself
			return f.Law + " cannot be judged: " + f.Reason
		}
	}
	return strings.Join(t.Problems, "; ")
}

// Add counts t.
func (all *Tally) Add(t *Tried) {
	if all.made == nil {
		all.made, all.effective = map[fault.Kind]int{}, map[fault.Kind]int{}
	}
	all.Trials++
	switch {
	case t.violated() != "":
		all.Violated++
	case t.Trouble() != "":
		all.Unknown++
	}
	n := t.Counts()
	all.Writes += n.Writes
	all.PhantomWrites += n.PhantomWrites
	all.Refused += n.RefusedWrites
	for _, e := range t.History {
		switch e.Kind {
		case history.Acquire, history.Renew, history.Release, history.Seal, history.Read, history.Write:
			all.Operations++
		case history.Lease:
			if e.Process != history.Storage {
				all.Leases++
			}
		case history.FaultBegins:
			all.fault(e.Text, t.Problems)
		}
	}
}

// fault counts one that was made. It took effect unless its step ended with a complaint.
func (all *Tally) fault(text string, problems []string) {
	plan, err := fault.Parse(text)
	if err != nil {
		return // the laboratory writes what it reads
	}
	kind := plan[0][0].Kind
	all.made[kind]++
	for _, p := range problems {
		step, _, _ := strings.Cut(p, ": ")
		if slices.Contains(strings.Split(step, ", "), text) {
			return
		}
	}
	all.effective[kind]++
}

// Print writes the sums for people.
func (all *Tally) Print(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, of which %d broke a law and %d could not be played to the end or judged\n", counted(all.Trials, "trial"), all.Violated, all.Unknown)
	fmt.Fprintf(&b, "%s, %s, %s, of which %d were late; %d more refused\n", counted(all.Operations, "operation"), counted(all.Leases, "lease"), counted(all.Writes, "write"), all.PhantomWrites, all.Refused)
	for _, k := range slices.Sorted(maps.Keys(all.made)) {
		fmt.Fprintf(&b, "%-24s made %d, seen to take effect %d\n", k, all.made[k], all.effective[k])
	}
	_, err := io.WriteString(out, b.String())
	return err
}
