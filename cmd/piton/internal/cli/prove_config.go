package cli

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/lab"
)

// Limits that keep a typo from running for days or exhausting the machine.
const (
	maxProofRounds  = 1000
	maxProofWorkers = 50
)

func (c *proveCmd) injectsFaults() bool { return c.Scenario != "" || c.Faults != "" || c.Soak > 0 }

// config validates the flags and converts them to a lab configuration.
func (c *proveCmd) config() (lab.Config, error) {
	config := lab.Config{Coordinator: c.Coordinator, Storage: c.Storage, Servers: c.Servers}
	if c.Servers && c.Soak == 0 {
		config.Coordinator, config.Storage = cmp.Or(c.Coordinator, "redis"), cmp.Or(c.Storage, "postgres")
	}
	apply := c.applyScriptFlags
	if c.injectsFaults() {
		apply = c.applyFaultFlags
	}
	if err := apply(&config); err != nil {
		return config, err
	}
	return config, checkProofPath(c.Report)
}

func (c *proveCmd) applyScriptFlags(config *lab.Config) error {
	for flag, given := range map[string]bool{
		"--protection": c.Protection != "",
		"--workload":   c.Workload != string(lab.Counter),
		"--workers":    c.Workers != 3,
		"--duration":   c.Duration != 0,
		"--seed":       c.Seed != 0,
	} {
		if given {
			return usagef("%s requires --scenario or --faults", flag)
		}
	}
	if c.Rounds < 1 || c.Rounds > maxProofRounds {
		return usagef("--rounds %d is out of range; use 1 to %d", c.Rounds, maxProofRounds)
	}
	config.Scenarios, config.Protections, config.Rounds = lab.ScriptedScenarios, lab.Protections, c.Rounds
	return nil
}

func (c *proveCmd) applyFaultFlags(config *lab.Config) (err error) {
	switch {
	case c.Scenario != "" && c.Faults != "":
		return usagef("--scenario and --faults cannot be combined; use one")
	case c.Soak > 0 && c.Report != "":
		return usagef("--soak writes its own report for each failure; remove --report")
	case c.Workers < 2 || c.Workers > maxProofWorkers:
		return usagef("--workers %d is out of range; use 2 to %d", c.Workers, maxProofWorkers)
	case c.Duration < 0:
		return usagef("--duration %v is negative; use a duration such as 10m", c.Duration)
	case !slices.Contains(lab.Workloads, lab.Workload(c.Workload)):
		return usagef("unknown --workload %q; use counter, transfers or list", c.Workload)
	}
	config.Workload, config.Workers, config.Duration = lab.Workload(c.Workload), c.Workers, c.Duration
	config.Seed = cmp.Or(c.Seed, 1+rand.Uint64N(1_000_000))
	config.Progress = func(line string) { logf("%s", line) }
	if config.Protections, err = c.protections(); err != nil {
		return err
	}
	switch {
	case c.Faults != "":
		scenario, err := lab.ParseScenario(c.Faults)
		if err != nil {
			return usagef("--faults: %v", err)
		}
		config.Scenarios = []lab.Scenario{scenario}
	case c.Scenario != "":
		if config.Scenarios, err = config.Select(c.Scenario); err != nil {
			return usagef("%v", err)
		}
	}
	return nil
}

func (c *proveCmd) protections() (protections []lab.Protection, err error) {
	defaults := "none,sealed"
	if c.Scenario == "random" || c.Soak > 0 {
		defaults = "sealed" // random faults may be harmless even without protection
	}
	for name := range strings.SplitSeq(cmp.Or(c.Protection, defaults), ",") {
		p := lab.Protection(strings.TrimSpace(name))
		if !slices.Contains(lab.Protections, p) {
			return nil, usagef("unknown --protection %q; use none, compare or sealed", name)
		}
		protections = append(protections, p)
	}
	return protections, nil
}

// replayCommand returns a shell command that repeats a run, without its passwords. scenario and
// report are the values of those flags.
func replayCommand(c lab.Config, scenario, report string) string {
	words := []string{"piton", "prove"}
	add := func(flag string, value any) {
		if text := fmt.Sprint(value); text != "" {
			words = append(words, flag, quoteIfNeeded(text))
		}
	}
	if c.Servers {
		words = append(words, "--servers")
	}
	add("--coordinator", backend.Redact(c.Coordinator))
	add("--storage", backend.Redact(c.Storage))
	if faults := c.Scenarios[0].Faults(); faults == "" {
		add("--rounds", c.Rounds)
	} else {
		if scenario == "" || scenario == "random" {
			add("--faults", faults)
		} else {
			add("--scenario", scenario)
		}
		var protections []string
		for _, p := range c.Protections {
			protections = append(protections, string(p))
		}
		add("--protection", strings.Join(protections, ","))
		add("--workload", c.Workload)
		add("--workers", c.Workers)
		add("--seed", c.Seed)
	}
	if c.Duration > 0 {
		add("--duration", c.Duration)
	}
	add("--report", report)
	if redact.HasPassword(c.Coordinator) || redact.HasPassword(c.Storage) {
		words = append(words, "# replace xxxxx with your password")
	}
	return strings.Join(words, " ")
}

var shellSafe = regexp.MustCompile(`^[-\w./:@%+=,]+$`)

func quoteIfNeeded(s string) string {
	if shellSafe.MatchString(s) {
		return s
	}
	return shellQuote(s)
}
