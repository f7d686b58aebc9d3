package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/pitonlock/piton/lab"
	"github.com/pitonlock/piton/lab/site"
)

// abreast is how many trials of a soak run at the same time. They mostly wait.
const abreast = 3

// soak plays random faults until its time is over: on every pair of a coordinator and a
// storage in turn, each time with a seed, a workload and servers of its own. Trials that
// have begun are played to their end.
type soak struct {
	*proveCmd
	worker, env []string

	mu    sync.Mutex
	tally lab.Tally
	vain  []error // of the newest trials, those that could not begin
}

func (c *proveCmd) soak(ctx context.Context, worker, env []string) (*proof, error) {
	if c.Report != "" {
		return nil, &exitError{exitUsage, "--report is for one trial; a soak writes a file for each in which a law is broken"}
	}
	if c.Seed == 0 {
		c.Seed = 1 + rand.Uint64N(1_000_000_000)
	}
	s := &soak{proveCmd: c, worker: worker, env: env}
	pairs := c.pairs()
	begun := time.Now()
	slots := make(chan struct{}, abreast)
	var group sync.WaitGroup
	for n := uint64(0); ctx.Err() == nil; n++ {
		slots <- struct{}{}
		if time.Since(begun) > c.Soak || s.hopeless(pairs) != nil {
			break
		}
		trial := c.trial(pairs[n%uint64(len(pairs))], c.Seed+n)
		group.Go(func() {
			defer func() { <-slots }()
			s.play(ctx, trial)
		})
	}
	group.Wait()
	err := errors.Join(context.Cause(ctx), s.hopeless(pairs))
	if s.tally.Trials == 0 && err != nil {
		return nil, err
	}
	verdict := lab.Kept
	switch {
	case s.tally.Violated > 0:
		verdict = lab.Violated
	case s.tally.Writes == 0:
		verdict = lab.Unknown
	}
	return &proof{verdict: verdict, print: func() error { return s.tally.Print(os.Stdout) }}, err
}

// hopeless is why no trial can begin any more, on any pair.
func (s *soak) hopeless(pairs [][2]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.vain) < len(pairs) {
		return nil
	}
	return s.vain[0]
}

// pairs are all that --coordinator and --storage leave, in an order that the seed chooses.
func (c *proveCmd) pairs() (all [][2]string) {
	for _, coordinator := range site.Coordinators {
		for _, storage := range site.Storages {
			if (c.Coordinator == "" || c.Coordinator == coordinator) && (c.Storage == "" || c.Storage == storage) {
				all = append(all, [2]string{coordinator, storage})
			}
		}
	}
	if len(all) == 0 { // the trial says what is wrong with them
		all = append(all, [2]string{c.Coordinator, c.Storage})
	}
	rand.New(rand.NewPCG(c.Seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// trial is one of a soak, as somebody would type it.
func (c *proveCmd) trial(pair [2]string, seed uint64) *proveCmd {
	r := rand.New(rand.NewPCG(seed, 1))
	return &proveCmd{
		Servers: true, Coordinator: pair[0], Storage: pair[1], Scenario: randomName, Protection: c.Protection,
		Workload: string(lab.Workloads[r.IntN(len(lab.Workloads))]), Workers: 2 + r.IntN(3), Seed: seed,
	}
}

// play plays one trial. What was found is told at once, with the command that plays it again.
func (s *soak) play(ctx context.Context, trial *proveCmd) {
	campaign, err := trial.plan()
	var found *lab.Findings
	if err == nil {
		campaign.Worker, campaign.WorkerEnv = s.worker, s.env
		found, err = campaign.Run(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if found == nil {
		if ctx.Err() == nil {
			s.vain = append(s.vain, err)
			say("%s and %s are left out: %v", trial.Coordinator, trial.Storage, err)
		}
		return
	}
	s.vain = nil
	if ctx.Err() != nil && found.Verdict != lab.Violated {
		return // it was cut short, and is no trouble
	}
	for _, t := range found.Tried {
		s.tally.Add(t)
		trouble := t.Trouble()
		if trouble == "" {
			say("%s and %s, seed %d: every law was kept", trial.Coordinator, trial.Storage, trial.Seed)
			continue
		}
		trial.Report = fmt.Sprintf("piton-soak-%d.html", trial.Seed)
		say("%s; again: %s", trouble, trial.replay())
		if err := trial.keep(found); err != nil {
			say("%v", err)
		}
	}
}

func (c *proveCmd) keep(found *lab.Findings) error {
	page, err := c.openReport()
	if err != nil {
		return err
	}
	return page.write(func(out io.Writer) error { return found.Report(c.replay()).HTML(out, time.Now()) })
}
