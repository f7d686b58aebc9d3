// Package lab injects faults into real processes that share a lock, and checks whether data is
// lost. It implements "piton prove".
//
// [Run] runs each [Scenario] under each [Protection]. In every trial, worker processes acquire
// the lock, read, check their lease and write, and a fault strikes between the check and the
// write. The verdict comes from the journal that storage keeps, never from the scenario.
//
// Workers are copies of the running executable, so a program must call [WorkerMain] first.
// The lab needs a Unix system.
package lab

import (
	"fmt"
	"runtime"
	"time"

	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/sys"
	"github.com/pitonlock/piton/lab/internal/testbed"
	"github.com/pitonlock/piton/lab/internal/worker"
)

// A Protection is the lock and the storage check that workers use.
type Protection = worker.Protection

// The built-in protections.
const (
	None    = worker.None    // a lock with a TTL, checked just before the write
	Compare = worker.Compare // also, storage accepts a write only if last_token < token
	Sealed  = worker.Sealed  // Piton
)

// Protections lists the built-in protections from weakest to strongest.
var Protections = []Protection{None, Compare, Sealed}

// A Workload is the read-modify-write that workers repeat during a fault scenario.
type Workload = worker.Workload

// The workloads.
const (
	Counter   = worker.Counter   // increment a counter
	Transfers = worker.Transfers // move money between four accounts
	List      = worker.List      // append to a list
)

// Workloads lists all workloads.
var Workloads = []Workload{Counter, Transfers, List}

// A Peer adds a third-party lock as a protection. Pass it to [WorkerMain].
type Peer = worker.Peer

// A PeerLease is one acquisition of a [Peer]'s lock.
type PeerLease = worker.Grant

// DefaultTTL is the lease TTL if Config.TTL is zero.
const DefaultTTL = time.Second

// Config describes what [Run] runs, and where.
type Config struct {
	// Coordinator and Storage are URLs. Empty means a temporary SQLite file.
	Coordinator, Storage string
	// Servers makes the lab start its own servers; see [ManageServers]. Coordinator and Storage
	// then name systems, such as "redis" and "postgres".
	Servers bool

	Scenarios   []Scenario // either all scripted or all fault scenarios
	Protections []Protection
	TTL         time.Duration // raised to the coordinator's minimum if necessary

	// Rounds is how often each scripted scenario runs under each protection, at least once.
	Rounds int

	// The remaining fields apply only to fault scenarios.

	Workload Workload
	Workers  int           // at least 2
	Seed     uint64        // seeds the workload and the "random" scenario
	Duration time.Duration // repeat the faults for this long; 0 means once
	// Recheck makes workers check their lease again after a fault and skip the write if it is
	// lost. A paused worker does not, since a pause can always follow the last check.
	Recheck bool
	// Progress, if not nil, receives status lines. It may be called concurrently.
	Progress func(line string)

	executable string // of the workers; tests override it
}

// Validate reports why c cannot run, without connecting to a server. Its errors are of type
// *[backend.URLError].
func (c Config) Validate() error {
	switch {
	case !sys.Supported:
		return testbed.Invalidf("piton prove needs SIGSTOP, which %s lacks; use Linux, macOS or WSL", runtime.GOOS)
	case len(c.Scenarios) == 0 || len(c.Protections) == 0:
		return testbed.Invalidf("nothing to run; set Scenarios and Protections")
	case c.isScripted() && c.Rounds < 1:
		return testbed.Invalidf("invalid number of rounds %d; use 1 or more", c.Rounds)
	case !c.isScripted() && c.Workers < 2:
		return testbed.Invalidf("invalid number of workers %d; use 2 or more", c.Workers)
	}
	for _, s := range c.Scenarios {
		if s.isScripted() != c.isScripted() {
			return testbed.Invalidf("scripted and fault scenarios cannot be combined; run them separately")
		}
		if err := c.testbedFor(s.plan).Validate(); err != nil {
			return err
		}
	}
	return nil
}

func (c Config) isScripted() bool { return c.Scenarios[0].isScripted() }

func (c Config) testbedFor(plan fault.Plan) testbed.Config {
	return testbed.Config{
		Coordinator: c.Coordinator, Storage: c.Storage, Servers: c.Servers,
		Workers: c.Workers, Plan: plan, Repeated: c.Duration > 0,
	}
}

func (c Config) progressf(format string, args ...any) {
	if c.Progress != nil {
		c.Progress(fmt.Sprintf(format, args...))
	}
}

// scrub removes the passwords of c's URLs from err.
func (c Config) scrub(err error) error { return redact.Error(err, c.Coordinator, c.Storage) }

// WorkerMain runs a worker and exits if the lab started this process. Otherwise it returns at
// once. Call it at the start of main or TestMain.
func WorkerMain(peers ...Peer) { worker.Main(peers) }

// ManageServers prepares the program to use Config.Servers. Call it once, and call cleanup after
// the last run to remove the files that the servers shared.
func ManageServers() (cleanup func() error) { return servertest.OutsideOfTests("prove") }
