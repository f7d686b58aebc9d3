package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/lab"
	"github.com/pitonlock/piton/lab/fault"
)

const (
	maxWorkers  = 50
	randomSteps = 5
	randomName  = "random"
)

// The defaults of what is about faults alone.
const (
	defaultWorkers  = 3
	defaultWorkload = "counter"
)

// onlyScripted refuses what says something about faults when there are none.
func (c *proveCmd) onlyScripted() error {
	for flag, given := range map[string]bool{
		"--protection": c.Protection != "", "--workload": c.Workload != defaultWorkload, "--workers": c.Workers != defaultWorkers, "--duration": c.Duration != 0, "--seed": c.Seed != 0,
	} {
		if given {
			return &exitError{exitUsage, flag + " is about faults; write --scenario NAME or --faults TEXT as well"}
		}
	}
	if c.Rounds < 1 || c.Rounds > maxRounds {
		return &exitError{exitUsage, fmt.Sprintf("--rounds %d; write a number from 1 to %d", c.Rounds, maxRounds)}
	}
	return nil
}

// nameServers says which ones shall be started when that is left open.
func (c *proveCmd) nameServers() {
	if c.Servers {
		c.Coordinator, c.Storage = cmp.Or(c.Coordinator, "redis"), cmp.Or(c.Storage, "postgres")
	}
}

func (c *proveCmd) list() error {
	var rows [][]string
	for _, s := range lab.Scenarios {
		rows = append(rows, []string{string(s), "piton prove", s.Story()})
	}
	for _, f := range lab.Failures {
		rows = append(rows, []string{f.Name, "--scenario", f.Sentence})
	}
	return printTable(os.Stdout, "NAME | PLAYED BY | WHAT HAPPENS", rows)
}

// campaign plays named scenarios, or the faults that were given.
func (c *proveCmd) campaign(ctx context.Context, worker, env []string) (*proof, error) {
	campaign, err := c.plan()
	if err != nil {
		return nil, err
	}
	campaign.Worker, campaign.WorkerEnv = worker, env
	campaign.Progress = func(line string) { say("%s", line) }
	found, err := campaign.Run(ctx)
	if found == nil {
		return nil, err
	}
	return &proof{
		verdict: found.Verdict,
		print:   func() error { return c.printFindings(found) },
		page:    func(out io.Writer) error { return found.Report(c.replay()).Write(out, c.Report, time.Now()) },
	}, err
}

func (c *proveCmd) printFindings(found *lab.Findings) error {
	if c.JSON {
		return printJSON(found)
	}
	p := &lab.Printer{Out: os.Stdout, Colour: coloured(os.Stdout)}
	if c.Verbose || len(found.Tried) <= 2 {
		p.Drawings(found)
	}
	p.Findings(found)
	_, err := fmt.Println("again: " + c.replay())
	return err
}

// mistake is an error of whoever wrote the command line.
func mistake(format string, args ...any) error {
	return &backend.URLError{Problem: fmt.Sprintf(format, args...)}
}

// plan checks what was given, and fills in the rest: what c has afterwards plays the same.
func (c *proveCmd) plan() (lab.Campaign, error) {
	usage := func(format string, args ...any) (lab.Campaign, error) {
		return lab.Campaign{}, mistake(format, args...)
	}
	if c.Scenario != "" && c.Faults != "" {
		return usage("--scenario and --faults contradict each other; write one")
	}
	if c.Workers < 2 || c.Workers > maxWorkers {
		return usage("--workers %d; write a number from 2 to %d", c.Workers, maxWorkers)
	}
	if c.Duration < 0 {
		return usage("--duration %v is not positive; write how long, as --duration 10m", c.Duration)
	}
	if !slices.Contains(lab.Workloads, lab.Workload(c.Workload)) {
		return usage("--workload %s is unknown; write counter, transfers or list", plain(c.Workload))
	}
	if c.Seed == 0 {
		c.Seed = 1 + rand.Uint64N(1_000_000)
	}
	c.nameServers()
	campaign := lab.Campaign{Trial: lab.Trial{
		Coordinator: c.Coordinator, Storage: c.Storage, Servers: c.Servers,
		Workload: lab.Workload(c.Workload), Workers: c.Workers, Duration: c.Duration, Seed: c.Seed,
	}}
	if err := c.protections(&campaign); err != nil {
		return campaign, err
	}
	return campaign, c.failures(&campaign)
}

func (c *proveCmd) protections(campaign *lab.Campaign) error {
	if c.Protection == "" {
		c.Protection = "none,sealed"
		if c.Scenario == randomName {
			c.Protection = "sealed"
		}
	}
	for name := range strings.SplitSeq(c.Protection, ",") {
		p := lab.Protection(strings.TrimSpace(name))
		if !slices.Contains(lab.Protections, p) {
			return mistake("--protection %s is unknown; write none, compare or sealed, or several with commas", plain(name))
		}
		campaign.Protections = append(campaign.Protections, p)
	}
	return nil
}

// failures finds what shall be played, and refuses what cannot be played here.
func (c *proveCmd) failures(campaign *lab.Campaign) error {
	switch c.Scenario {
	case "":
		p, err := fault.Parse(c.Faults)
		if err != nil {
			return mistake("--faults: %v", err)
		}
		c.Faults = p.String()
		campaign.Failures = []lab.Failure{{Name: "faults", Sentence: c.Faults, Faults: c.Faults}}
	case randomName:
		p := campaign.Random(randomSteps)
		if len(p) == 0 { // the first of them says why
			return campaign.Plays(lab.Failures[0])
		}
		c.Scenario, c.Faults = "", p.String() // which plays the same
		campaign.Failures = []lab.Failure{{Name: randomName, Sentence: p.String(), Faults: p.String()}}
	case "all":
		var left []string
		for _, f := range lab.Failures {
			if campaign.Plays(f) != nil {
				left = append(left, f.Name)
				continue
			}
			campaign.Failures = append(campaign.Failures, f)
		}
		if len(left) > 0 {
			say("left out, since they cannot be brought about here: %s; piton prove --scenario %s says why", strings.Join(left, ", "), left[0])
		}
		return nil
	default:
		for name := range strings.SplitSeq(c.Scenario, ",") {
			i := slices.IndexFunc(lab.Failures, func(f lab.Failure) bool { return f.Name == strings.TrimSpace(name) })
			if slices.Contains(lab.Scenarios, lab.Scenario(strings.TrimSpace(name))) {
				return mistake("%s is one of the three scenarios that piton prove plays without --scenario; leave it out", plain(name))
			}
			if i < 0 {
				return mistake("there is no scenario %s; piton prove --list has them all", plain(name))
			}
			campaign.Failures = append(campaign.Failures, lab.Failures[i])
		}
	}
	for _, f := range campaign.Failures {
		if err := campaign.Plays(f); err != nil {
			return err
		}
	}
	return nil
}
