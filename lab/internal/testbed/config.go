package testbed

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/lab/internal/fault"
)

// Config describes a testbed.
type Config struct {
	// Coordinator and Storage are URLs, or empty for a temporary SQLite file. If Servers is set,
	// they name one of [Coordinators] and [Storages] to start.
	Coordinator, Storage string
	Servers              bool
	Workers              int
	Plan                 fault.Plan // the faults that will be injected
	Repeated             bool       // the plan will run more than once
}

// Validate returns a *[backend.URLError] if c names an unknown system or has a fault that its
// servers do not support. It starts no server and opens no connection.
func (c Config) Validate() error {
	err := cmp.Or(c.checkSystem(fault.Coordinator, Coordinators), c.checkSystem(fault.Storage, Storages))
	if err != nil {
		return err
	}
	failovers := 0
	for _, f := range slices.Concat(c.Plan...) {
		if err := c.checkFault(f); err != nil {
			return Invalidf("fault %q: %v", f, err)
		}
		if f.Kind == fault.Failover {
			failovers++
		}
	}
	switch {
	case failovers == 0:
	case hasFault(c.Plan, fault.Skew, fault.Coordinator): // the replica's clock is not adjustable
		return Invalidf("failover and skew cannot be combined; run them separately")
	case c.Coordinator == postgres && failovers > 1:
		return Invalidf("postgres has one standby, so it can fail over only once; remove the other failovers")
	case c.Coordinator == postgres && c.Repeated:
		return Invalidf("postgres has one standby, so it can fail over only once; remove --duration")
	}
	return nil
}

// Invalidf returns an error that marks a mistake in the configuration, as opposed to an outage.
func Invalidf(format string, args ...any) error {
	return &backend.URLError{Problem: fmt.Sprintf(format, args...)}
}

func (c Config) checkSystem(target fault.Target, known []string) error {
	if location := c.location(target); c.Servers && !slices.Contains(known, location) {
		return Invalidf("--%s %s: with --servers, use one of %s",
			target, backend.Redact(location), strings.Join(known, ", "))
	}
	return nil
}

func (c Config) checkFault(f fault.Fault) error {
	location := c.location(f.Target)
	isFile := location == "" || strings.HasPrefix(strings.ToLower(location), sqlite)
	systems, restricted := supportedBy[f.Kind]
	_, _, canProxy := connect.Endpoints(location)
	switch {
	case f.Worker > c.Workers:
		return fmt.Errorf("there are only %d workers; use --workers %d", c.Workers, f.Worker)
	case f.Target == fault.Worker || f.Kind == fault.Flush:
		return nil
	case isFile && f.Target == fault.Storage:
		return errors.New("the storage is a file, not a server; use --servers --storage postgres")
	case isFile:
		return errors.New("the coordinator is a file, not a server; use --servers --coordinator redis")
	case f.IsNetwork() && (c.Servers || canProxy):
		return nil
	case f.IsNetwork():
		return fmt.Errorf("cannot proxy %s (socket, TLS, Sentinel or Cluster); use --servers", backend.Redact(location))
	case !c.Servers:
		return fmt.Errorf("%s is your own server, which the lab never disrupts; use --servers", backend.Redact(location))
	case f.Kind == fault.Skew && runtime.GOOS != "linux":
		return errors.New("the lab can skew a clock only on Linux")
	case restricted && !slices.Contains(systems, location):
		return fmt.Errorf("%s does not support it; use %s", location, strings.Join(systems, ", "))
	}
	return nil
}

func (c Config) location(target fault.Target) string {
	if target == fault.Storage {
		return c.Storage
	}
	return c.Coordinator
}

func (c Config) hasNetworkFault(target fault.Target) bool {
	return slices.ContainsFunc(slices.Concat(c.Plan...), func(f fault.Fault) bool {
		return f.IsNetwork() && f.Target == target
	})
}
