//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/site"
)

// Trial is one run of a workload under one protection while faults happen. It is played
// again from its own text: nothing else is decided by chance but the timing.
type Trial struct {
	Coordinator, Storage string // URLs; with Servers: systems, see [site.Coordinators]
	Servers              bool   // start them
	Protection           Protection
	Workload             Workload
	Faults               fault.Plan
	Seed                 uint64
	Workers              int
	Duration             time.Duration // the faults are repeated that long; 0: they come once
	TTL                  time.Duration // of the leases; 0: [DefaultTTL]
	// Heeds has workers look at their lease again before they write after a fault, and give
	// up when it is lost; those who stood still themselves cannot.
	Heeds bool

	// Worker and WorkerEnv are as in [Config].
	Worker    []string
	WorkerEnv []string

	// Progress is told after each step of the plan how many there were, and how many
	// writes; it may be nil.
	Progress func(steps, writes int)
}

// Outcome is what a trial came to.
type Outcome struct {
	History  history.History
	Findings []history.Finding
	Problems []string // what could not be played, or proves nothing
	TTL      time.Duration
	Took     time.Duration
}

// crew is a trial that runs.
type crew struct {
	Trial
	lab     *laboratory
	site    *site.Site
	clock   history.Clock
	lock    string
	members []*member
	stop    chan struct{} // closed when no section shall begin any more

	mu      sync.Mutex
	events  history.History
	commits []commit
	changed chan struct{} // closed and made anew with each commit
}

// commit is an accepted write, as its worker was told.
type commit struct {
	worker int
	at     time.Duration
}

// Play runs the trial. An error means that it could not begin or was interrupted; the
// outcome is what there was until then, or nil.
func (t Trial) Play(ctx context.Context) (*Outcome, error) {
	if t.TTL == 0 {
		t.TTL = DefaultTTL
	}
	place, err := site.Open(ctx, site.Config{Coordinator: t.Coordinator, Storage: t.Storage, Servers: t.Servers, Workers: t.Workers, Plan: t.Faults})
	if err != nil {
		return nil, err
	}
	config := Config{Coordinator: place.Coordinator(0), Storage: place.Storage(0), Rounds: 1, TTL: t.TTL, Worker: t.Worker, WorkerEnv: t.WorkerEnv}
	config.Forsaken.Coordinator, config.Forsaken.Storage = place.Throwaway(fault.Coordinator), place.Throwaway(fault.Storage)
	l := newLaboratory(config)
	defer l.nursery.close()
	c := &crew{Trial: t, lab: l, site: place, clock: history.StartClock(), lock: l.prefix + "_lock", stop: make(chan struct{}), changed: make(chan struct{})}
	l.locks = []string{c.lock}
	o := &Outcome{}
	began := time.Now()
	err = l.inside(ctx, func(ctx context.Context) error {
		c.TTL = l.TTL
		if err := cmp.Or(l.uses(c.lock), l.store.open(ctx, c.lock, t.Workload)); err != nil {
			return err
		}
		o.Problems = c.run(ctx)
		lines, err := c.read(ctx)
		o.History = append(c.events, lines...).InOrder()
		return cmp.Or(context.Cause(ctx), err) // without a server, there is no journal either
	})
	o.Took, o.TTL, o.Findings = time.Since(began), c.TTL, history.Check(o.History)
	return o, errors.Join(err, place.Close())
}

// read returns what the storage tells, also after Ctrl-C.
func (c *crew) read(ctx context.Context) (history.History, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	lines, err := c.lab.store.story(ctx, c.lock, c.clock)
	if err != nil {
		return nil, fmt.Errorf("reading the storage's journal: %w", err)
	}
	return lines, nil
}

// run lets the workers work and makes the faults. It returns what went not as planned.
func (c *crew) run(ctx context.Context) (problems []string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var working sync.WaitGroup
	for n := 1; n <= c.Workers; n++ {
		m := &member{crew: c, number: n, stands: make(chan stand)}
		c.members = append(c.members, m)
		working.Go(func() { m.work(ctx) })
	}
	if err := c.conduct(ctx); err != nil {
		problems = append(problems, err.Error())
	}
	close(c.stop)
	impatient := time.AfterFunc(10*c.TTL, cancel) // somebody waits for a lock that never comes
	defer impatient.Stop()
	working.Wait()
	return problems
}

// saw adds an event of the laboratory or of a worker.
func (c *crew) saw(e history.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
}

// wrote notes that a write of worker n was accepted.
func (c *crew) wrote(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.commits = append(c.commits, commit{n, c.clock.Now()})
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *crew) written() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.commits)
}

// awaitCommit waits until a worker other than not has written since then, 0 for any. It
// returns false when nobody has within the limit.
func (c *crew) awaitCommit(ctx context.Context, since time.Duration, not int, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		c.mu.Lock()
		changed := c.changed
		for _, w := range c.commits {
			if w.at > since && w.worker != not {
				c.mu.Unlock()
				return true
			}
		}
		c.mu.Unlock()
		select {
		case <-changed:
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
