// Piton runs commands under fenced distributed locks, inspects and breaks those locks,
// and tests the servers they rely on. Run "piton --help" for usage.
package main

import "github.com/pitonlock/piton/cmd/piton/internal/cli"

// version is set by release builds with -ldflags "-X main.version=v1.2.3".
var version string

func main() {
	cli.Main(version)
}
