//go:build !unix

package machine

import (
	"fmt"
	"runtime"
)

var errUnsupported = fmt.Errorf("SQLite locks are not supported on %s; use another coordinator", runtime.GOOS)

// SystemClock always fails on this system.
func SystemClock() (Clock, error) { return Clock{}, errUnsupported }

// CheckLocalFile always fails on this system.
func CheckLocalFile(string) error { return errUnsupported }
