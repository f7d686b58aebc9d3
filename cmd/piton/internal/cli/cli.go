// Package cli implements the piton command: its flags, output and exit codes.
//
// Each subcommand is a struct whose tags define its flags and whose Run method executes it.
// After changing flags or help, regenerate docs/cli.md:
//
//	go test ./cmd/piton/internal/cli -run TestCLIReference -write
package cli

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/pitonlock/piton/lab"
)

// grammar lists the subcommands.
type grammar struct {
	Run        runCmd        `cmd:"" help:"Run a command while holding a lock."`
	Locks      locksCmd      `cmd:"" help:"List held locks."`
	Show       showCmd       `cmd:"" help:"Show the holder of a lock."`
	Break      breakCmd      `cmd:"" help:"Take a lock away from its holder."`
	SQL        sqlCmd        `cmd:"" name:"sql" help:"Run SQL in a transaction that rejects stale holders."`
	HTTP       httpCmd       `cmd:"" name:"http" help:"Send an HTTP request that carries the fence."`
	Admit      admitCmd      `cmd:"" help:"Print SQL that checks the fence, for other SQL clients."`
	Guard      guardCmd      `cmd:"" help:"Manage fences in a database schema."`
	Check      checkCmd      `cmd:"" help:"Run the conformance tests against your coordinator."`
	Verify     verifyCmd     `cmd:"" help:"Check a database's ledger for stale or unfenced writes."`
	Audit      auditCmd      `cmd:"" help:"Find mistakes in lock code and server settings."`
	Prove      proveCmd      `cmd:"" help:"Demonstrate a stale write, and how fencing rejects it."`
	Completion completionCmd `cmd:"" help:"Print a shell completion script."`
	Version    versionCmd    `cmd:"" help:"Print the version."`
}

const description = `Distributed locks with fencing tokens.

  piton run nightly-report -- ./report.sh
  piton run --coordinator redis://cache:6379 deploy -- make deploy
  piton locks`

// Main runs the command named by os.Args and exits the process. If version is empty,
// "piton version" prints the module version.
func Main(version string) {
	// Some commands start this executable again as a helper process.
	runWatcherIfRequested()
	lab.WorkerMain()
	runIfVetTool()

	log.SetOutput(io.Discard) // net/http and the drivers log errors that they also return
	hidePasswords()
	unsetEmptyVars()
	if err := execute(os.Args[1:], version); err != nil {
		os.Exit(fail(err))
	}
	os.Exit(0)
}

// unsetEmptyVars treats empty PITON_ variables as unset, since CI systems often define them so.
func unsetEmptyVars() {
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if value == "" && strings.HasPrefix(name, "PITON_") {
			_ = os.Unsetenv(name)
		}
	}
}

func execute(args []string, version string) error {
	parsed, err := parse(&grammar{Version: versionCmd{version}}, args)
	if err != nil {
		return err
	}
	ctx := context.Background()
	if parsed.Selected().Name != "run" { // run forwards signals to its command
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
		defer stop()
	}
	parsed.BindTo(ctx, (*context.Context)(nil))
	err = parsed.Run(parsed.Kong)
	if ctx.Err() != nil && codeOf(err) == exitUnavailable { // a canceled request is not an outage
		return interrupted(ctx, "")
	}
	return err
}

type versionCmd struct{ version string }

// Run prints the version.
func (c *versionCmd) Run() error {
	if info, ok := debug.ReadBuildInfo(); ok && c.version == "" {
		c.version = info.Main.Version
	}
	if c.version == "" {
		c.version = "(devel)"
	}
	fmt.Printf("piton %s %s %s/%s\n", c.version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}
