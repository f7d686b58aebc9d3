//go:build !unix

package cli

import "runtime"

func runWatcherIfRequested() {}

// Run fails: without Unix signals, piton could not stop the command when the lease is lost.
func (c *runCmd) Run() error {
	return usagef("piton run is not supported on %s; use a Unix system or WSL", runtime.GOOS)
}
