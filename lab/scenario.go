package lab

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/testbed"
)

// A Scenario is a way in which a lock can fail. A scripted scenario steps two workers through one
// exact interleaving. A fault scenario injects faults while the workers run freely.
type Scenario struct {
	Name        string
	Description string

	script script
	plan   fault.Plan // nil for a scripted scenario
}

// Faults returns the faults in the syntax of [ParseScenario], or "" for a scripted scenario.
func (s Scenario) Faults() string { return s.plan.String() }

func (s Scenario) isScripted() bool { return s.plan == nil }

// ScriptedScenarios lists the scenarios that "piton prove" runs by default.
var ScriptedScenarios = []Scenario{
	{
		Name:        "phantom",
		Description: "The old holder wakes up and writes after the new holder is done.",
	},
	{
		Name:        "read-hole",
		Description: "The old holder writes between the new holder's read and write.",
		script:      script{staleWritesFirst: true},
	},
	{
		Name:        "twin",
		Description: "The coordinator loses its data and may issue the same token twice.",
		script:      script{staleWritesFirst: true, flush: true},
	},
}

// FaultScenarios lists the named fault scenarios. Each one corrupts data under [None].
var FaultScenarios = []Scenario{
	named("pause", "pause worker 1",
		"The holder is paused past its lease, as by GC, swap or a frozen VM."),
	named("two-pauses", "pause worker 1, pause worker 2",
		"Two successive holders are paused and wake up while a third works."),
	named("cut-off", "partition worker 1 from coordinator",
		"The holder is partitioned from the coordinator and keeps working."),
	named("late-write", "hole between worker 1 and storage, partition worker 1 from coordinator",
		"The network delays a write until after the lease has expired."),
	named("silence", "hole",
		"Requests to the coordinator hang, so no renewal returns an error."),
	named("resets", "reset",
		"Every connection to the coordinator is reset on use."),
	named("coordinator-crash", "pause worker 1, kill coordinator",
		"The coordinator crashes and recovers while the holder is paused."),
	named("coordinator-stall", "pause coordinator",
		"The coordinator is paused until the leases have expired."),
	named("flush", "flush",
		"The lock is deleted from the coordinator."),
	named("twins", "pause worker 1, flush",
		"The lock and its counter are deleted while the holder is paused."),
	named("amnesia", "restart empty",
		"The coordinator restarts without its data."),
	named("eviction", "evict",
		"The coordinator runs out of memory and evicts the lock."),
	named("failover", "failover losing writes",
		"A replica that lacks the newest lock is promoted."),
	named("clock-jump", "skew coordinator +1m",
		"The coordinator's clock jumps ahead, so leases expire early."),
	named("storage-crash", "pause worker 1, kill storage",
		"The storage crashes and recovers while the holder is paused."),
}

func named(name, faults, description string) Scenario {
	s, err := ParseScenario(faults)
	if err != nil || s.Faults() != faults {
		panic(fmt.Sprintf("lab: scenario %s parses as %q: %v", name, s.Faults(), err))
	}
	s.Name, s.Description = name, description
	return s
}

// ParseScenario returns a scenario named "faults" for a plan such as "pause worker 1 for 4s;
// flush". docs/lab.md describes the syntax.
func ParseScenario(faults string) (Scenario, error) {
	plan, err := fault.Parse(faults)
	return Scenario{Name: "faults", Description: plan.String(), plan: plan}, err
}

// Select returns the fault scenarios for names, which is a comma-separated list, "random" or
// "all". The last two use only faults that c's servers support, and "all" reports the scenarios
// it skips to c.Progress.
func (c Config) Select(names string) ([]Scenario, error) {
	if err := c.testbedFor(nil).Validate(); err != nil {
		return nil, err
	}
	switch names {
	case "random":
		return []Scenario{c.randomScenario()}, nil
	case "all":
		return c.supportedScenarios(), nil
	}
	var selected []Scenario
	for name := range strings.SplitSeq(names, ",") {
		matches := func(s Scenario) bool { return s.Name == strings.TrimSpace(name) }
		if slices.ContainsFunc(ScriptedScenarios, matches) {
			return nil, testbed.Invalidf("scenario %q runs by default; remove --scenario", name)
		}
		i := slices.IndexFunc(FaultScenarios, matches)
		if i < 0 {
			return nil, testbed.Invalidf("unknown scenario %q; see piton prove --list", name)
		}
		selected = append(selected, FaultScenarios[i])
	}
	return selected, nil
}

func (c Config) randomScenario() Scenario {
	const steps = 5
	supported := func(f fault.Fault) bool { return c.testbedFor(fault.Plan{{f}}).Validate() == nil }
	plan := fault.Random(rand.New(rand.NewPCG(c.Seed, 0)), steps, c.Workers, supported)
	return Scenario{Name: "random", Description: plan.String(), plan: plan}
}

func (c Config) supportedScenarios() (supported []Scenario) {
	var skipped []string
	for _, s := range FaultScenarios {
		if c.testbedFor(s.plan).Validate() == nil {
			supported = append(supported, s)
		} else {
			skipped = append(skipped, s.Name)
		}
	}
	if len(skipped) > 0 {
		c.progressf("skipping scenarios this setup does not support: %s; run one by name to see why",
			strings.Join(skipped, ", "))
	}
	return supported
}
