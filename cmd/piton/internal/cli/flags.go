package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
)

// This file has the flags and arguments that several subcommands share.

// connection is the --coordinator flag.
type connection struct {
	Coordinator string `env:"PITON_COORDINATOR" placeholder:"URL" help:"Where locks are kept: redis://, redis+sentinel://, redis+cluster://, redlock://, etcd://, consul://, postgres://, mysql:// or sqlite://. Default: a per-user file on this machine."`
}

func (c connection) open(ctx context.Context) (connect.Conn, error) {
	b, err := connect.OpenCoordinator(ctx, c.Coordinator)
	if err != nil {
		return b, openError(err)
	}
	return b, nil
}

// openExisting is like open but creates no file or table, so that a mistyped URL is an error
// rather than a coordinator with no locks.
func (c connection) openExisting(ctx context.Context) (connect.Conn, error) {
	if err := connect.RequireExisting("coordinator", c.Coordinator); err != nil {
		return connect.Conn{}, openError(err)
	}
	b, err := connect.InspectCoordinator(ctx, c.Coordinator)
	if err != nil {
		return b, openError(err)
	}
	return b, nil
}

// openError assigns an exit code to an error from opening a URL.
func openError(err error) error {
	if _, ok := errors.AsType[*backend.URLError](err); ok {
		return usagef("%v", err)
	}
	return exitf(exitUnavailable, "%v", err)
}

// requestError assigns an exit code to a failed request to an open coordinator.
func (c connection) requestError(b connect.Conn, err error) error {
	if readOnly := connect.ReadOnlyError("coordinator", c.Coordinator, err); readOnly != nil {
		return openError(readOnly)
	}
	return exitf(exitUnavailable, "coordinator %s: %v%s",
		b.Redacted, redact.Error(err, c.Coordinator), connect.Advice(err))
}

func warnAbout(b connect.Conn, warnings []string) {
	for _, warning := range warnings {
		logf("coordinator %s: %s", b.Redacted, warning)
	}
}

// fenceFlag is the --fence flag.
type fenceFlag struct {
	Fence string `env:"PITON_FENCE" placeholder:"FENCE" help:"Fence to present. Set by piton run."`
}

func (f fenceFlag) parseFence() (piton.Fence, error) {
	if f.Fence == "" {
		return piton.Fence{}, usagef("PITON_FENCE is not set; run this under piton run")
	}
	fence, err := piton.ParseFence(f.Fence)
	if err != nil {
		return piton.Fence{}, usagef("%v", err)
	}
	return fence, nil
}

func validateLock(name string) error {
	if err := piton.ValidateLock(name); err != nil {
		return usagef("%v", err)
	}
	return nil
}

func validateTimeout(d time.Duration) error {
	if d <= 0 {
		return usagef("--timeout %v is not positive; try --timeout 30s", d)
	}
	return nil
}

// readFile reads the argument of --file, where "-" means stdin.
func readFile(name string) (content []byte, err error) {
	if name == "-" {
		content, err = io.ReadAll(os.Stdin)
	} else {
		content, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, usagef("--file %s cannot be read: %v", quoteName(name), err)
	}
	return content, nil
}
