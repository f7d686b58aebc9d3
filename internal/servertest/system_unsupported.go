//go:build !linux

package servertest

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
)

// errUnsupported is returned by every attempt to start a server, and skips the test.
var errUnsupported = errors.New("servers are started on Linux only; this is " + runtime.GOOS)

// find is the first step of every start, so the other functions are never reached.
func find(string, string) (string, error) { return "", errUnsupported }

type account struct{}

func attributes(*account) *syscall.SysProcAttr { return nil }
func startFromPinnedThread(*exec.Cmd) error    { return errUnsupported }
func lockFile(string) (func(), error)          { return nil, errUnsupported }
func tryLock(string) (*os.File, bool, error)   { return nil, false, errUnsupported }
func checkOwned(string) error                  { return errUnsupported }
func processesIn(string) []int                 { return nil }
func checkListener(int, int) error             { return errUnsupported }
func removeDir(string) error                   { return errUnsupported }
func sendSignal(int, syscall.Signal) error     { return errUnsupported }
func unprivileged(string) (*account, error)    { return nil, errUnsupported }
func chown(*account, string) error             { return errUnsupported }
func reservePort(int) bool                     { return true }
func hasSpace(string) bool                     { return false }
