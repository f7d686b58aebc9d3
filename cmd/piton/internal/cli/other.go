//go:build !linux

package cli

import "runtime"

func proving() bool { return false }

// Run refuses: the workers of the proof must die with it, stopped or not.
func (c *proveCmd) Run() error {
	return &exitError{exitUsage, "piton prove works on Linux only, not on " + runtime.GOOS + ": its workers are tied to it by the kernel's parent-death signal"}
}
