//go:build linux && !piton_portable

package sys

import "syscall"

// WorkerAttr puts a worker in its own process group, out of reach of Ctrl-C, and has the kernel
// kill it, even while paused, when the thread that started it exits.
func WorkerAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
