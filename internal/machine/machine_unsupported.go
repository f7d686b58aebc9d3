//go:build !linux

package machine

import (
	"fmt"
	"runtime"
)

// This fails: only Linux has both a clock that counts suspend and goes on across
// processes, and an id that changes at each boot.
func This() (Machine, error) {
	return Machine{}, fmt.Errorf("locks in a SQLite file need Linux for its boot clock and boot id, and this is %s; use another coordinator, such as redis or memlock", runtime.GOOS)
}

// MountedAlone tells nothing here.
func MountedAlone(string) bool { return false }

// OnNetwork tells nothing here.
func OnNetwork(string) (string, bool) { return "", false }
