//go:build !unix

package sys

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// Supported reports whether the lab can run on this operating system.
const Supported = false

// Monotonic returns 0.
func Monotonic() time.Duration { return 0 }

// TryLock returns errors.ErrUnsupported.
func TryLock(*os.File) error { return errors.ErrUnsupported }

// WorkerAttr returns nil.
func WorkerAttr() *syscall.SysProcAttr { return nil }
