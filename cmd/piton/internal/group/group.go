//go:build unix

package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// WatchArg is the first argument of a watcher process. A program that uses this package must call
// [Watch] when it is started with that argument.
const WatchArg = "__watch"

const (
	// watcherName appears in process lists. It omits "piton" so that the watcher survives
	// "pkill -9 piton" and can clean up.
	watcherName = "lock-watch"
	// pollInterval is the delay between checks on dying processes. SIGKILL is repeated at this
	// interval because a process can fork while its relatives are being killed.
	pollInterval = 3 * time.Millisecond
	// reapTimeout limits the caller's wait for killed processes to disappear.
	reapTimeout = 5 * time.Second
)

// Command describes what to run. The command inherits the caller's standard streams.
type Command struct {
	Path     string        // executable, as returned by [LookPath]
	Args     []string      // arguments, including the command name
	Env      []string      // complete environment
	Deadline time.Time     // initial deadline; see [Group.SetDeadline]
	Grace    time.Duration // time between SIGTERM and SIGKILL
	Margin   time.Duration // SIGKILL is sent at least this long before the deadline
}

// Result describes how a command ended.
type Result struct {
	Status   syscall.WaitStatus // valid only if StartErr and Err are nil
	Overdue  bool               // the command was stopped because of the deadline
	StartErr error              // the [syscall.Errno] of a failed exec
	Err      error              // the watcher died, or processes survived SIGKILL
}

// A Group is a running command and its subprocesses. It is safe for concurrent use.
type Group struct {
	margin   time.Duration
	watcher  int // pid
	requests *os.File
	backstop *time.Timer // fires if the watcher misses the deadline
	done     chan struct{}

	mu        sync.Mutex
	pgid      int // of the command; 0 until the watcher reports it
	processes processSet
	finished  bool // pids may have been reused, so the backstop must not fire
	result    Result
}

// Start starts a watcher, which starts the command. A failure to execute the command is reported
// by [Group.Result]. The caller must have no other child processes: they would be killed too.
func Start(c Command) (*Group, error) {
	if err := adoptOrphans(); err != nil {
		return nil, fmt.Errorf("becoming a child subreaper: %w", err)
	}
	pid, requests, reports, err := startWatcher(c.Env)
	if err != nil {
		return nil, fmt.Errorf("starting the watcher: %w", err)
	}
	g := &Group{margin: c.Margin, watcher: pid, requests: requests, done: make(chan struct{})}
	// The watcher sends SIGKILL by Margin before the deadline. The backstop fires Margin/2 later.
	g.backstop = time.AfterFunc(time.Until(c.Deadline)-c.Margin/2, g.killOverdue)
	go g.wait(reports)

	spec := commandSpec{
		Path:       []byte(c.Path),
		Foreground: shouldPassTerminal(),
		Grace:      c.Grace,
		Margin:     c.Margin,
	}
	for _, arg := range c.Args {
		spec.Args = append(spec.Args, []byte(arg))
	}
	g.send(request{Start: &spec, Deadline: toUptime(c.Deadline)})
	return g, nil
}

// startWatcher returns the pid of a new watcher and the caller's ends of its pipes.
func startWatcher(env []string) (pid int, requests, reports *os.File, err error) {
	self, err := executablePath()
	if err != nil {
		return 0, nil, nil, err
	}
	watcherIn, requests, err := os.Pipe()
	if err != nil {
		return 0, nil, nil, err
	}
	defer watcherIn.Close()
	reports, watcherOut, err := os.Pipe()
	if err != nil {
		return 0, nil, nil, errors.Join(err, requests.Close())
	}
	defer watcherOut.Close()
	pid, err = syscall.ForkExec(self, []string{watcherName, WatchArg}, &syscall.ProcAttr{
		Env:   env,
		Files: []uintptr{0, 1, 2, requestsFD: watcherIn.Fd(), reportsFD: watcherOut.Fd()},
		Sys:   &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		return 0, nil, nil, errors.Join(err, requests.Close(), reports.Close())
	}
	return pid, requests, reports, nil
}

// SetDeadline moves the deadline. It uses the monotonic clock reading of t.
func (g *Group) SetDeadline(t time.Time) {
	g.backstop.Reset(time.Until(t) - g.margin/2)
	g.send(request{Deadline: toUptime(t)})
}

// Signal sends sig to the command's process group.
func (g *Group) Signal(sig syscall.Signal) { g.send(request{Signal: sig}) }

// Terminate sends SIGTERM to all processes of the command. SIGKILL follows after the grace period,
// or before the deadline if that comes first.
func (g *Group) Terminate() { g.send(request{Terminate: true}) }

// Resume passes the terminal to the command and continues it, as needed after a shell's "fg".
func (g *Group) Resume() { g.send(request{Resume: true}) }

// Done returns a channel that is closed when all processes of the command have exited.
func (g *Group) Done() <-chan struct{} { return g.done }

// Result reports how the command ended. Call it only after Done is closed.
func (g *Group) Result() Result { return g.result }

// send writes a request. The write fails only if the watcher is dead, which wait detects. If a
// suspended watcher lets the pipe fill up, send blocks until the backstop fires.
func (g *Group) send(r request) {
	_ = json.NewEncoder(g.requests).Encode(r)
}

// wait collects the watcher's result and cleans up after it.
func (g *Group) wait(reports *os.File) {
	defer close(g.done)
	defer reports.Close()
	final, err := g.readReports(reports)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.finished = true
	g.backstop.Stop()
	switch {
	case err != nil:
		g.result.Err = errors.New("the watcher process was killed; the command was stopped")
		g.processes.kill()
	case final.Errno != 0:
		g.result.StartErr = final.Errno
	default:
		g.processes = processSet{} // already gone
		g.result.Status = final.Status
		g.result.Overdue = g.result.Overdue || final.Overdue
	}
	if !g.reap() {
		g.result.Err = fmt.Errorf("cannot kill the command's processes: %v", &g.processes)
	}
	reclaimTerminal(g.pgid)
}

// readReports records the command's process group and returns the final report.
func (g *Group) readReports(reports *os.File) (report, error) {
	decoder := json.NewDecoder(reports)
	for {
		var r report
		if err := decoder.Decode(&r); err != nil || r.Started == 0 {
			return r, err
		}
		g.mu.Lock()
		g.pgid, g.processes.pgid = r.Started, r.Started
		g.mu.Unlock()
	}
}

// reap waits for the watcher and kills whatever it left behind. It reports whether all processes
// were gone within reapTimeout.
func (g *Group) reap() bool {
	deadline := time.Now().Add(reapTimeout)
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		switch {
		case pid > 0:
			continue
		case errors.Is(err, syscall.ECHILD) && !g.processes.hasOrphans():
			return true
		case time.Now().After(deadline):
			return false
		}
		g.processes.kill()
		time.Sleep(pollInterval)
	}
}

// killOverdue kills the command and a watcher that has not stopped it in time.
func (g *Group) killOverdue() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.finished {
		g.result.Overdue = true
		_ = syscall.Kill(g.watcher, syscall.SIGKILL)
		g.processes.kill()
	}
}
