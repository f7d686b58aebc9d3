// Piton runs commands under fenced distributed locks, inspects and breaks those locks,
// and tests the servers they rely on. Run "piton --help" for usage.
package main

import "github.com/pitonlock/piton/cmd/piton/internal/cli"

func main() {
	cli.Main()
}
