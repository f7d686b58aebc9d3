//go:build unix

package group

import (
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// watcher is the state of the watcher process. It exits as soon as no process is left.
//
//	running --(deadline near, Terminate, command exited)--> terminating --(grace over)--> killing
//	any state --(caller died)--> killing
type watcher struct {
	inbox    *inbox
	reports  *os.File
	alarm    *alarm
	children chan os.Signal // SIGCHLD
	tty      *os.File       // nil without a controlling terminal
	spec     commandSpec

	pid       int // of the command; also its process group
	processes processSet
	exited    bool // the command was reaped, so pid may have been reused
	status    syscall.WaitStatus

	deadline     time.Duration // an uptime
	terminatedAt time.Duration // uptime at SIGTERM, or 0
	killing      bool
	overdue      bool
}

// Watch is the main function of a watcher process. It returns the exit code.
func Watch() int {
	// Linux sends the parent-death signal when the forking thread exits, so keep that thread.
	runtime.LockOSThread()
	syscall.CloseOnExec(requestsFD)
	syscall.CloseOnExec(reportsFD)
	w := &watcher{
		inbox:    newInbox(requestsFD),
		reports:  os.NewFile(reportsFD, "reports"),
		children: make(chan os.Signal, 1),
	}
	// Wait for the first request from the caller, the parent process. It describes the command.
	var pending []request
	for open := true; open && len(pending) == 0; {
		<-w.inbox.ready
		pending, open = w.inbox.read()
	}
	if len(pending) == 0 || pending[0].Start == nil {
		return 1
	}
	w.spec = *pending[0].Start
	if err := w.startCommand(); err != nil {
		errno := syscall.EIO
		errors.As(err, &errno)
		w.send(report{Errno: errno})
		return 0
	}
	for _, r := range pending {
		w.handle(r)
	}
	w.loop()
	w.send(report{Status: w.status, Overdue: w.overdue})
	return 0
}

func (w *watcher) startCommand() (err error) {
	if err := adoptOrphans(); err != nil {
		return err
	}
	if w.alarm, err = newAlarm(); err != nil {
		return err
	}
	w.tty, _ = os.OpenFile("/dev/tty", os.O_RDWR, 0)
	signal.Notify(w.children, syscall.SIGCHLD)
	// The watcher must outlive the command even if a service manager signals every process.
	DiscardSignals(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT,
		syscall.SIGTSTP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGALRM)

	attr := &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: commandAttr()}
	if w.spec.Foreground && w.tty != nil {
		attr.Sys.Foreground, attr.Sys.Ctty = true, int(w.tty.Fd())
	}
	var args []string
	for _, arg := range w.spec.Args {
		args = append(args, string(arg))
	}
	if w.pid, err = syscall.ForkExec(string(w.spec.Path), args, attr); err != nil {
		return err
	}
	w.send(report{Started: w.pid})
	w.processes.pgid = w.pid
	DetachStreams(0, 1, 2)
	setProcessName(watcherName)
	return nil
}

// loop returns when all processes of the command have exited.
func (w *watcher) loop() {
	for {
		hasChildren := w.reap()
		if !hasChildren && !w.processes.hasOrphans() {
			return
		}
		if w.exited { // stop what the command left behind
			w.terminate()
		}
		// Read the clock before the requests. Otherwise a watcher that was suspended in between
		// would enforce a deadline that has since been extended.
		now := uptime()
		w.readRequests()
		next := w.enforceDeadline(now)
		if w.killing || !hasChildren { // orphans do not cause SIGCHLD
			next = uptime() + pollInterval
		}
		if err := w.alarm.set(next); err != nil { // the deadline cannot be enforced later
			w.killing = true
			w.processes.kill()
		}
		select {
		case <-w.inbox.ready:
		case <-w.children:
		case <-w.alarm.C:
		}
	}
}

func (w *watcher) readRequests() {
	requests, open := w.inbox.read()
	for _, r := range requests {
		w.handle(r)
	}
	if !open { // the caller died
		w.inbox.ready, w.killing = nil, true
	}
}

func (w *watcher) handle(r request) {
	if r.Deadline != 0 {
		w.deadline = r.Deadline
	}
	if r.Signal != 0 && !w.exited {
		_ = syscall.Kill(-w.pid, r.Signal)
	}
	if r.Terminate {
		w.terminate()
	}
	if r.Resume && !w.exited {
		passTerminal(w.tty, w.pid)
		_ = syscall.Kill(-w.pid, syscall.SIGCONT)
	}
}

// enforceDeadline sends the signals that are due at now and returns when the next one is due.
func (w *watcher) enforceDeadline(now time.Duration) (next time.Duration) {
	// SIGTERM is due Grace before the deadline, and SIGKILL at least Margin before it.
	next = w.deadline - max(w.spec.Grace, w.spec.Margin)
	if w.terminatedAt == 0 && now >= next {
		w.overdue = true
		w.terminate()
	}
	if w.terminatedAt != 0 {
		next = min(w.terminatedAt+w.spec.Grace, w.deadline-w.spec.Margin)
		if now >= next {
			w.killing = true
		}
	}
	if w.killing {
		w.processes.kill()
	}
	return next
}

func (w *watcher) terminate() {
	if w.terminatedAt != 0 {
		return
	}
	w.terminatedAt = uptime()
	w.processes.signal(syscall.SIGTERM)
	w.processes.signal(syscall.SIGCONT) // a suspended process cannot handle SIGTERM
}

// reap collects children that have exited and reports whether any remain.
func (w *watcher) reap() bool {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil: // ECHILD
			return false
		case pid == 0:
			return true
		case pid != w.pid: // an adopted orphan
		case status.Exited() || status.Signaled():
			w.status, w.exited = status, true
			w.processes.leaderExited()
		default: // on BSD and macOS, status.Stopped is false for SIGSTOP
			w.handleStop(status.StopSignal())
		}
	}
}

// handleStop implements job control for a command that sig has suspended. Ctrl-Z is undone because
// a suspended holder would block every waiter. SIGSTOP is deliberate and is respected.
func (w *watcher) handleStop(sig syscall.Signal) {
	needsTerminal := sig == syscall.SIGTTIN || sig == syscall.SIGTTOU
	if sig == syscall.SIGTSTP || needsTerminal && passTerminal(w.tty, w.pid) {
		_ = syscall.Kill(-w.pid, syscall.SIGCONT)
	}
}

// send writes a report. The write fails only if the caller is dead, which readRequests detects.
func (w *watcher) send(r report) {
	_ = json.NewEncoder(w.reports).Encode(r)
}
