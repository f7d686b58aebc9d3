//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/site"
)

// Campaign is several failures, one after another, each under several protections side by
// side.
type Campaign struct {
	Trial                    // what all have in common
	Failures    []Failure    // [Trial.Faults] and [Trial.Protection] are theirs
	Protections []Protection // [None] is what the others are measured by
	Progress    func(string) // is told a line now and then; may be nil
}

// Tried is one trial of a campaign.
type Tried struct {
	history.Play
	Trial Trial
	Took  time.Duration
}

// Findings are what a campaign came to.
type Findings struct {
	Verdict Verdict
	Reason  string
	TTL     time.Duration
	Took    time.Duration
	Tried   []*Tried
}

// Run plays the campaign. An error means that it was interrupted, or that something could
// not be started. It comes with the findings until then, or with nil when there are none.
func (c Campaign) Run(ctx context.Context) (*Findings, error) {
	if err := c.answers(ctx); err != nil {
		return nil, err
	}
	all := &Findings{Verdict: Unknown, Reason: "nothing was played"}
	began := time.Now()
	for i, f := range c.Failures {
		tried, err := c.play(ctx, f)
		if err != nil && ctx.Err() == nil {
			err = redact.Error(err, c.Coordinator, c.Storage)
			gone := c.answers(ctx)
			if i == 0 && gone == nil {
				return nil, err
			}
			for _, t := range tried {
				t.Problems = append([]string{cmp.Or(gone, err).Error()}, t.Problems...)
			}
			all.Tried = append(all.Tried, tried...)
			all.Took = time.Since(began)
			all.judge()
			return all, err
		}
		if ctx.Err() == nil {
			c.tell("%d of %d, %s: %s", i+1, len(c.Failures), f.Name, summary(tried))
		} else if i > 0 { // the others tell more than one that was cut short
			tried = violations(tried)
		}
		all.Tried = append(all.Tried, tried...)
		all.Took = time.Since(began)
		all.judge()
		if ctx.Err() != nil {
			return all, errors.Join(context.Cause(ctx), err)
		}
	}
	return all, nil
}

// answers finds out whether servers of the user's are there. In a trial the laboratory stands
// between, and whoever asks there hears of its address, and of a connection that breaks.
func (c Campaign) answers(ctx context.Context) error {
	if c.Servers {
		return nil
	}
	return reach(ctx, c.Coordinator, c.Storage)
}

func (c Campaign) tell(format string, args ...any) {
	if c.Progress != nil {
		c.Progress(fmt.Sprintf(format, args...))
	}
}

// every10s tells how far a long trial is.
func (c Campaign) every10s(name string, p Protection) func(steps, writes int) {
	began := time.Now()
	told := began
	return func(steps, writes int) {
		if time.Since(told) > 10*time.Second {
			told = time.Now()
			c.tell("%s under %s: %s, %s in %v", name, p, counted(steps, "step"), counted(writes, "write"), time.Since(began).Round(time.Second))
		}
	}
}

// play plays f under all protections at once, each with servers and workers of its own.
func (c Campaign) play(ctx context.Context, f Failure) ([]*Tried, error) {
	all, errs := make([]*Tried, len(c.Protections)), make([]error, len(c.Protections))
	var group sync.WaitGroup
	for i, p := range c.Protections {
		t := c.Trial
		t.Protection, t.Faults = p, f.plan()
		all[i] = &Tried{Play: history.Play{Scenario: f.Name, Story: f.Sentence, Protection: string(p), Means: p.Story()}, Trial: t}
		t.Progress = c.every10s(f.Name, p)
		group.Go(func() {
			o, err := t.Play(ctx)
			errs[i] = err
			if o != nil {
				all[i].History, all[i].Findings, all[i].Problems, all[i].Took = o.History, o.Findings, o.Problems, o.Took
				all[i].Trial.TTL = o.TTL
			}
			if ctx.Err() != nil && len(all[i].History) == 0 { // no harm was done, since nothing was
				all[i].Problems = []string{errInterrupted.Error()}
			}
		})
	}
	group.Wait()
	return all, cmp.Or(errs...) // if it is not the same with all, one is enough
}

// Random is a plan of so many steps that the seed chooses of what can be made where the
// campaign is.
func (c Campaign) Random(steps int) fault.Plan {
	may := func(f fault.Fault) bool { return c.at(fault.Plan{{f}}).Check() == nil }
	return fault.Random(rand.New(rand.NewPCG(c.Seed, 0)), steps, c.Workers, may)
}

func (c Campaign) at(p fault.Plan) site.Config {
	return site.Config{Coordinator: c.Coordinator, Storage: c.Storage, Servers: c.Servers, Workers: c.Workers, Plan: p, Repeated: c.Duration > 0}
}

// Plays reports whether the faults of f can be made where the campaign is; the error says
// why not.
func (c Campaign) Plays(f Failure) error {
	return c.at(f.plan()).Check()
}

// violated names the first law that t broke, "" for none.
func (t *Tried) violated() string {
	for _, f := range t.Findings {
		if f.Verdict == history.Violated {
			return f.Law
		}
	}
	return ""
}

func violations(tried []*Tried) []*Tried {
	return slices.DeleteFunc(tried, func(t *Tried) bool { return t.Trial.Protection != Sealed || t.violated() == "" })
}

// judge sets the verdict: harm under [Sealed] outweighs everything; a proof needs that all
// faults took effect, and that each did harm without protection. Where that was not tried,
// there may have been no harm to protect from, and the verdict is [Kept] at best.
func (all *Findings) judge() {
	all.Verdict, all.Reason = Protected, fmt.Sprintf("Piton (sealed) kept every law in %s", counted(all.count(Sealed), "trial"))
	if all.count(None) > 0 {
		all.Reason += "; without it the same faults did harm each time"
	} else {
		all.Verdict = Kept
		all.Reason += "; whether these faults do harm without it was not tried: --protection none,sealed does"
	}
	doubt := func(format string, args ...any) {
		if all.Verdict == Protected || all.Verdict == Kept {
			all.Verdict, all.Reason = Unknown, fmt.Sprintf(format, args...)
		}
	}
	if all.count(Sealed) == 0 {
		doubt("sealed was not tried")
	}
	for _, t := range all.Tried {
		all.TTL = max(all.TTL, t.Trial.TTL)
		law := t.violated()
		switch {
		case t.Trial.Protection == Sealed && law != "":
			all.Verdict, all.Reason = Violated, fmt.Sprintf("%s was violated under Piton (sealed) in %s", law, t.Scenario)
			return
		case len(t.Problems) > 0:
			doubt("%s under %s proves nothing: %s", t.Scenario, t.Protection, t.Problems[0])
		case t.Trial.Protection == None && law == "":
			doubt("%s did no harm without protection, so nothing follows from the rest", t.Scenario)
		case t.Counts().Writes == 0:
			doubt("nothing was written in %s under %s", t.Scenario, t.Protection)
		}
	}
}

func (all *Findings) count(p Protection) (n int) {
	for _, t := range all.Tried {
		if t.Trial.Protection == p {
			n++
		}
	}
	return n
}

// summary is what became of one failure, in half a line.
func summary(tried []*Tried) string {
	text := ""
	for i, t := range tried {
		if i > 0 {
			text += "; "
		}
		n := t.Counts()
		switch {
		case len(t.Problems) > 0:
			text += fmt.Sprintf("%s: %s", t.Protection, t.Problems[0])
		case t.violated() != "":
			text += fmt.Sprintf("%s took %s and lost %s", t.Protection, counted(n.PhantomWrites, "late write"), counted(n.LostUpdates, "update"))
		default:
			text += fmt.Sprintf("%s kept every law, and refused %s", t.Protection, counted(n.RefusedWrites, "write"))
		}
	}
	return text
}
