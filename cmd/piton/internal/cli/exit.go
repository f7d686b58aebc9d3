package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
)

// Exit codes. They are part of the command's interface; see docs/cli.md.
const (
	exitFailure      = 1
	exitInconclusive = 2  // piton verify lacks the records to decide
	exitUsage        = 64 // invalid flags, URLs or values
	exitUnavailable  = 69 // a server is unreachable or denies access
	exitUnknown      = 74 // a write may or may not have been applied
	exitHeld         = 75 // another holder has the lock
	exitLost         = 76 // the lease was lost
	exitRejected     = 77 // storage rejected the fence
	exitNotRunnable  = 126
	exitNotFound     = 127
	exitSignal       = 128 // plus the signal number
)

// An exitError is an exit code and an optional message.
type exitError struct {
	code int
	text string
}

func (e *exitError) Error() string { return e.text }

// exitCode returns an error that exits without a message.
func exitCode(code int) error { return &exitError{code: code} }

func exitf(code int, format string, args ...any) error {
	return &exitError{code, fmt.Sprintf(format, args...)}
}

func usagef(format string, args ...any) error { return exitf(exitUsage, format, args...) }

// interrupted returns the error for a command whose ctx was canceled by SIGINT or SIGTERM.
func interrupted(ctx context.Context, suffix string) error {
	sig := syscall.SIGINT
	// signal.NotifyContext exposes the signal only in the text of the cause.
	if strings.Contains(fmt.Sprint(context.Cause(ctx)), syscall.SIGTERM.String()) {
		sig = syscall.SIGTERM
	}
	return exitf(exitSignal+int(sig), "interrupted%s", suffix)
}

// codeOf returns the exit code that err carries, or exitFailure.
func codeOf(err error) int {
	if exit, ok := errors.AsType[*exitError](err); ok {
		return exit.code
	}
	return exitFailure
}

// fail prints the message of err, if any, and returns its exit code.
func fail(err error) int {
	if exit, ok := errors.AsType[*exitError](err); ok {
		err = exit
	}
	if err.Error() != "" {
		logf("%v", err)
	}
	return codeOf(err)
}
