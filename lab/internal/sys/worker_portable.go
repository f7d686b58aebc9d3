//go:build unix && (!linux || piton_portable)

package sys

import "syscall"

// WorkerAttr puts a worker in its own process group, out of reach of Ctrl-C.
//
// If the lab dies, a running worker exits because its input closes. A paused worker is then in an
// orphaned process group, to which POSIX systems send SIGHUP and SIGCONT.
func WorkerAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
