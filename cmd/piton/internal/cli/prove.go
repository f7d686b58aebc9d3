package cli

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"time"

	"github.com/alecthomas/kong"
	"github.com/pitonlock/piton/lab"
)

type proveCmd struct {
	Coordinator string `env:"PITON_COORDINATOR" placeholder:"URL" help:"Coordinator to test; any except memory:. Default: a temporary SQLite file."`
	Storage     string `env:"PITON_STORAGE" placeholder:"URL" help:"Database to write to: postgres://, mysql:// or sqlite:///path. Default: a temporary SQLite file."`
	Servers     bool   `env:"PITON_SERVERS" help:"Start temporary servers. --coordinator is then redis (default), redlock, etcd, consul, postgres, mysql or sqlite, and --storage is postgres (default), mysql or sqlite."`
	Rounds      int    `env:"PITON_ROUNDS" default:"3" placeholder:"N" help:"How often to run each default scenario. Default: 3."`

	List       bool          `help:"List the scenarios."`
	Scenario   string        `env:"PITON_SCENARIO" placeholder:"NAME" help:"Fault scenarios to run: comma-separated names, all, or random."`
	Faults     string        `env:"PITON_FAULTS" placeholder:"TEXT" help:"Custom faults to inject, such as 'pause worker 1 for 4s; flush'. See docs/lab.md."`
	Protection string        `env:"PITON_PROTECTION" placeholder:"NAME" help:"Protections to test the faults against: none, compare, sealed. Default: none,sealed (sealed for random)."`
	Workload   string        `env:"PITON_WORKLOAD" default:"counter" placeholder:"NAME" help:"Workload during faults: counter, transfers or list. Default: counter."`
	Workers    int           `env:"PITON_WORKERS" default:"3" placeholder:"N" help:"Number of workers during faults. Default: 3."`
	Duration   time.Duration `env:"PITON_DURATION" placeholder:"TIME" help:"Repeat the faults for this long, such as 10m. Default: once."`
	Seed       uint64        `env:"PITON_SEED" placeholder:"N" help:"Seed for random faults and workloads. Default: random."`

	Soak time.Duration `hidden:"" help:"Run random faults on every pair of servers for this long."`

	JSON    bool   `env:"PITON_JSON" help:"Print the result as one JSON object."`
	Report  string `env:"PITON_REPORT" placeholder:"FILE.html" help:"Also write a self-contained HTML report, or only the diagrams if FILE ends in .svg."`
	Verbose bool   `env:"PITON_VERBOSE" help:"Show every diagram and every violated guarantee."`
}

func (proveCmd) Help() string {
	return `Pauses a lock holder until its lease expires and then lets it write: with a plain lock, with textbook fencing tokens, and with Piton. Needs no server. On your own servers it uses temporary tables and keys named piton_lab_*.

Examples:

    piton prove
    piton prove --coordinator redis://localhost --storage postgres://localhost/db
    piton prove --servers --scenario all --report proof.html

Exit codes: 0 Piton held, 1 violated or inconclusive, 64 usage error,
69 server unavailable, 130 interrupted.`
}

func (c *proveCmd) Run(ctx context.Context, line *kong.Context) error {
	for _, word := range line.Path { // an unset shell variable must not select the default
		if word.Flag != nil && line.FlagValue(word.Flag) == "" {
			return usagef("--%s is empty; give it a value or remove it", word.Flag.Name)
		}
	}
	if c.List {
		return listScenarios()
	}
	config, err := c.config()
	if err != nil {
		return err
	}
	// The first Ctrl-C cleans up. A second one exits immediately.
	context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGINT, syscall.SIGTERM) })
	cleanup := lab.ManageServers()
	defer func() { _ = cleanup() }() // the next run removes what remains
	if c.Soak > 0 {
		return runSoak(ctx, config, c.Soak)
	}

	report, err := lab.Run(ctx, config)
	if report == nil {
		return proofExit(ctx, false, err)
	}
	replay := replayCommand(config, c.Scenario, c.Report)
	saveErr := saveProof(report, c.Report, replay)
	if err := c.print(report, replay); err != nil {
		return err
	}
	if err == nil && saveErr != nil {
		return saveErr
	}
	return proofExit(ctx, report.Verdict.OK(), err)
}

// proofExit converts the result of a lab run to the command's exit status.
func proofExit(ctx context.Context, ok bool, err error) error {
	switch {
	case err == nil && ok:
		return nil
	case err == nil:
		return exitCode(1)
	case ctx.Err() == nil:
		return openError(err)
	case errors.Is(err, lab.ErrCleanup):
		return interrupted(ctx, "; some of the lab's tables or keys remain until the next run")
	}
	return interrupted(ctx, "; the lab's tables and keys were removed")
}
