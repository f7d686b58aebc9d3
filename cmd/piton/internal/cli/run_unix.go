//go:build unix

package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/group"
	"github.com/pitonlock/piton/cmd/piton/internal/supervise"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
)

// runWatcherIfRequested does not return if this process is the watcher of a "piton run".
func runWatcherIfRequested() {
	if len(os.Args) > 1 && os.Args[1] == group.WatchArg {
		os.Exit(group.Watch())
	}
}

// A runSession connects the flags of "piton run" to a supervisor, and turns what happens into
// messages and an exit code.
type runSession struct {
	*runCmd
	supervisor *supervise.Supervisor
	backend    connect.Conn
	locker     *piton.Locker
	lease      *piton.Lease
	warnOnce   sync.Once
}

// Run runs the command while holding the lock.
func (c *runCmd) Run() error {
	if err := c.validate(); err != nil {
		return err
	}
	path, err := group.LookPath(c.Command[0], os.Getenv("PATH"))
	if err != nil {
		return c.execError(err)
	}
	s := &runSession{runCmd: c, supervisor: supervise.New()}
	defer s.supervisor.Close()
	sig := s.supervisor.UntilSignal(func(ctx context.Context) {
		if err = s.connect(ctx); err == nil {
			err = s.acquire(ctx)
		}
	})
	if sig != 0 {
		if s.lease != nil {
			_ = s.supervisor.Release(s.lease)
		}
		return exitCode(exitSignal + int(sig))
	}
	if err != nil {
		return err
	}
	s.printWarnings()
	result, err := s.supervisor.Run(s.locker, s.lease, supervise.Job{
		Path:    path,
		Args:    c.Command,
		Env:     c.environ(s.lease.Fence()),
		TTL:     c.TTL,
		Grace:   c.grace(),
		AtLeast: c.AtLeast,
	})
	if err == nil {
		err = result.StartErr
	}
	if errors.Is(result.StartErr, syscall.ENOENT) { // LookPath found the file itself
		err = errors.New("its interpreter (#! line or loader) does not exist")
	}
	if err != nil {
		_ = s.supervisor.Release(s.lease)
		return c.execError(err)
	}
	return s.finish(result)
}

// connect opens the coordinator and the guards.
func (s *runSession) connect(ctx context.Context) (err error) {
	if s.Wait != nil { // --wait also limits the wait for a server
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(*s.Wait, supervise.ProbeTimeout))
		defer cancel()
	}
	if s.backend, err = s.open(ctx); err != nil {
		return err
	}
	s.supervisor.OnClose(func(context.Context) error { return s.backend.Close() })
	if s.backend.Local {
		logf("coordinator memory: does not exclude other processes; use it only for experiments")
	}
	var guards []piton.Guard
	for _, url := range s.Guard {
		guard, closeGuard, err := backend.OpenGuard(ctx, url)
		if err != nil {
			return openError(err)
		}
		s.supervisor.OnClose(func(context.Context) error { return closeGuard() })
		guards = append(guards, guard)
	}
	s.locker, err = piton.New(s.backend.Coordinator,
		piton.WithTTL(s.TTL),
		piton.WithGuards(guards...),
		piton.WithOwner(s.owner()),
		piton.WithObserver(s.printWaiting),
	)
	if err != nil {
		return usagef("%v", err)
	}
	s.supervisor.OnClose(s.locker.Close)
	return nil
}

func (s *runSession) acquire(ctx context.Context) (err error) {
	if s.NoWait {
		s.lease, err = s.locker.TryAcquire(ctx, s.Lock)
		return s.acquireError(err)
	}
	policy := supervise.WaitPolicy{
		IsTransient: connect.IsConnectionError,
		OnOutage: func(err error) {
			logf("waiting for lock %q: coordinator %s is temporarily unavailable: %s",
				s.Lock, s.backend.Redacted, s.scrub(err))
		},
	}
	if s.Wait != nil {
		policy.Timeout = *s.Wait
	}
	var timedOut bool
	s.lease, timedOut, err = supervise.Acquire(ctx, s.locker, s.Lock, policy)
	if !timedOut {
		return s.acquireError(err)
	}
	var heartbeat string // helps to tell a busy holder from a dead one
	inspector, ok := s.backend.Coordinator.(piton.Inspector)
	if ok && errors.Is(err, piton.ErrHeld) {
		ctx, cancel := context.WithTimeout(ctx, supervise.ProbeTimeout)
		defer cancel()
		held, _, _ := inspector.Get(ctx, s.Lock)
		heartbeat = describeHeartbeat(held)
	}
	err = s.acquireError(err)
	return exitf(codeOf(err), "gave up after %v: %v%s", *s.Wait, err, heartbeat)
}

// acquireError assigns an exit code to an error from the Locker.
func (s *runSession) acquireError(err error) error {
	if err == nil {
		return nil
	}
	if badGuard, ok := errors.AsType[*backend.URLError](err); ok {
		return openError(badGuard)
	}
	if readOnly := connect.ReadOnlyError("coordinator", s.Coordinator, err); readOnly != nil {
		return openError(readOnly)
	}
	var held *piton.HeldError
	switch {
	case errors.Is(err, piton.ErrStale):
		return exitf(exitRejected, "%s", s.scrub(err))
	case errors.As(err, &held):
		return exitf(exitHeld, "lock %q is held %s",
			s.Lock, describeHolder(held.Owner, held.Token, held.Remaining))
	case errors.Is(err, piton.ErrHeld):
		return exitf(exitHeld, "%s", s.scrub(err))
	}
	if problem, ok := connect.TTLProblem(err); ok {
		return usagef("--ttl %v is not supported by the coordinator: %s", s.TTL, problem)
	}
	text := strings.TrimSuffix(s.scrub(err), ".")
	return exitf(exitUnavailable, "%s%s", text, connect.Advice(err))
}

// printWarnings reports unsafe server settings. It is not called until the coordinator has
// proved usable, so that a warning never distracts from an error.
func (s *runSession) printWarnings() {
	s.warnOnce.Do(func() { warnAbout(s.backend, s.backend.Warnings) })
}

// printWaiting names the current holder when the wait begins.
func (s *runSession) printWaiting(e piton.Event) {
	var held *piton.HeldError
	if e.Kind != piton.EventWaiting || !errors.As(e.Err, &held) {
		return
	}
	s.printWarnings()
	holder := describeHolder(held.Owner, held.Token, held.Remaining)
	outer, err := piton.ParseFence(os.Getenv("PITON_FENCE"))
	if err == nil && outer.Lock == held.Lock && outer.Token == held.Token {
		holder += "; deadlock: the holder is the enclosing piton run, so use a different lock"
	}
	logf("waiting for lock %q, held %s", s.Lock, holder)
}

// finish releases the lock and returns the exit code for r.
func (s *runSession) finish(r supervise.Result) error {
	shutdownTimedOut := r.Terminated && r.Overdue
	lost := !shutdownTimedOut && (r.Overdue || errors.Is(r.LeaseErr, piton.ErrLost))
	// Report before releasing, which may hang.
	if shutdownTimedOut {
		logf("killed the command: it did not exit before the lease on %q ran out", s.Lock)
	} else if lost {
		s.printLoss(r.LeaseErr)
	}
	releaseErr := s.supervisor.ConfirmAndRelease(s.lease)

	const killed = exitSignal + int(syscall.SIGKILL)
	switch {
	case lost:
		return exitCode(exitLost)
	case shutdownTimedOut && r.Err != nil: // the watcher was killed too, so there is no status
		return exitCode(killed)
	case !shutdownTimedOut && errors.Is(releaseErr, piton.ErrLost):
		return exitf(exitLost, "%s; the command had already exited", s.scrub(releaseErr))
	case r.Err != nil:
		return exitf(killed, "%v", r.Err)
	case releaseErr != nil:
		logf("lock %q was not released and expires within %s: %s",
			s.Lock, humanize(s.TTL), s.scrub(releaseErr))
	}
	if r.Status.Signaled() {
		return exitCode(exitSignal + int(r.Status.Signal()))
	}
	return exitCode(r.Status.ExitStatus())
}

// printLoss explains why the command was stopped.
func (s *runSession) printLoss(leaseErr error) {
	lost, ok := errors.AsType[*piton.LostError](leaseErr)
	if !ok {
		logf("lease on %q with token %d could not be renewed in time; the command was stopped",
			s.Lock, s.lease.Token())
		return
	}
	logf("%s; the command was stopped", s.scrub(leaseErr))
	if lost.Reason == piton.ReasonMissing || lost.Reason == piton.ReasonTaken {
		warnAbout(s.backend, s.backend.KnownBugs) // a known server bug may be the cause
	}
}

// scrub returns the text of err without passwords.
func (c *runCmd) scrub(err error) string {
	return redact.Error(err, append([]string{c.Coordinator}, c.Guard...)...).Error()
}

// execError reports a command that could not be started, with the exit codes that shells use.
func (c *runCmd) execError(err error) error {
	name := quoteName(c.Command[0])
	switch {
	case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOTDIR):
		return exitf(exitNotFound, "%s: command not found", name)
	case errors.Is(err, syscall.ENOEXEC):
		return exitf(exitNotRunnable, "%s: not a program; a script must start with a #! line", name)
	}
	return exitf(exitNotRunnable, "%s: cannot be executed: %v", name, err)
}

// owner returns the holder's label. The default omits arguments, which may contain secrets.
func (c *runCmd) owner() string {
	if c.Owner != "" {
		return c.Owner
	}
	name := fmt.Sprint("uid ", os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("%s@%s pid %d: %s", name, host, os.Getpid(), filepath.Base(c.Command[0]))
}

// environ returns the command's environment: piton's own, plus the fence and the URLs that nested
// piton commands need. A password that was given on the command line is not passed on.
func (c *runCmd) environ(f piton.Fence) []string {
	added := map[string]string{
		"PITON_LOCK":        f.Lock,
		"PITON_TOKEN":       fmt.Sprint(f.Token),
		"PITON_HOLDER":      f.Holder,
		"PITON_FENCE":       f.String(),
		"PITON_COORDINATOR": c.Coordinator,
		"PITON_GUARD":       strings.Join(c.Guard, " "),
	}
	env := os.Environ()
	for _, name := range slices.Sorted(maps.Keys(added)) {
		if added[name] != "" {
			env = append(withoutVar(env, name), name+"="+added[name])
		}
	}
	for _, name := range movedVars {
		env = withoutVar(env, name)
	}
	return env
}
