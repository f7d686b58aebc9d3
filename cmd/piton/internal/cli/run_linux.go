package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/group"
)

const (
	// partingTime bounds what is left to tell the coordinator when nothing runs under the lock
	// any more; it ends by itself otherwise.
	partingTime = 5 * time.Second
	// hurriedTime is partingTime after a signal: whoever presses Ctrl-C wants his prompt back.
	hurriedTime = 500 * time.Millisecond
	// lastLook bounds the look at the lock after the waiting.
	lastLook = time.Second
	// comeBack is how long after a failure a server is asked again.
	comeBack = 500 * time.Millisecond
)

// watching runs the watcher when this process was started as one.
func watching() bool {
	if len(os.Args) < 2 || os.Args[1] != group.WatchArg {
		return false
	}
	os.Exit(group.Watch())
	return true
}

// Run holds the lock while the command runs.
func (c *runCmd) Run() error {
	if err := c.check(); err != nil {
		return err
	}
	path, err := group.LookPath(c.Command[0], os.Getenv("PATH"))
	if err != nil {
		return notExecuted(c.Command[0], err)
	}
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(s) { // nohup, background jobs
			signal.Notify(signals, s)
		}
	}
	group.Deafen(syscall.SIGPIPE) // a closed stderr must not end the holder

	c.parting = sync.OnceValue(func() context.Context { return parting(signals) })
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	opened := make(chan struct{})
	watched := make(chan struct{})
	go func() { // until the lock is held, a signal ends piton
		defer close(watched)
		select {
		case s := <-signals:
			signals <- s // for parting
			cancel(&exitError{exitSignal + int(s.(syscall.Signal)), ""})
		case <-opened:
		}
	}()
	locker, closeAll, err := c.open(ctx)
	var lease *piton.Lease
	if err == nil {
		defer closeAll()
		lease, err = c.acquire(ctx, locker)
	}
	close(opened)
	<-watched
	var stopped *exitError
	if cause := context.Cause(ctx); errors.As(cause, &stopped) {
		if lease != nil {
			c.release(lease)
		}
		return stopped
	}
	if err != nil {
		return err
	}
	c.warn()
	return c.hold(locker, lease, path, signals)
}

// open connects to the coordinator and the guards.
func (c *runCmd) open(ctx context.Context) (*piton.Locker, func(), error) {
	var closers []func() error
	closeAll := func() { // what was to be kept is kept; the process ends
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			for _, closeOne := range slices.Backward(closers) {
				_ = closeOne()
			}
		}()
		select {
		case <-closed:
		case <-c.parting().Done():
		}
	}
	if c.Wait != nil { // who waits briefly for a lock waits briefly for a server
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, max(*c.Wait, lastLook))
		defer cancel()
	}
	b, err := c.connection.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	closers = append(closers, b.Close)
	c.holders, _ = b.Coordinator.(piton.Inspector)
	c.faults = b.Faults
	if b.Local {
		say("coordinator memory: excludes nobody outside of this process; use it for trying things only")
	}
	c.warn = sync.OnceFunc(func() {
		for _, warning := range b.Warnings {
			say("coordinator %s: %s", b.Redacted, warning)
		}
	})
	var guards []piton.Guard
	for _, raw := range c.Guard {
		g, closeGuard, err := backend.OpenGuard(ctx, raw)
		if err != nil {
			closeAll()
			return nil, nil, openError(err)
		}
		closers = append(closers, closeGuard)
		guards = append(guards, g)
	}
	locker, err := piton.New(b.Coordinator, piton.WithTTL(c.TTL), piton.WithGuards(guards...), piton.WithOwner(c.owner()), piton.WithObserver(c.tellWaiting))
	if err != nil {
		closeAll()
		return nil, nil, &exitError{exitUsage, err.Error()}
	}
	closers = append(closers, func() error { return locker.Close(c.parting()) })
	return locker, closeAll, nil
}

// tellWaiting says once who has the lock, and for how long.
func (c *runCmd) tellWaiting(e piton.Event) {
	var held *piton.HeldError
	if e.Kind == piton.EventWaiting && errors.As(e.Err, &held) {
		c.warn()
		say("waiting for lock %q, held %s%s", c.Lock, holder(held.Owner, held.Token, held.Remaining), ownLease(held))
	}
}

// ownLease says that it is the lease of the piton run that this one is part of: whoever
// waits for that waits for itself.
func ownLease(held *piton.HeldError) string {
	around, err := piton.ParseFence(os.Getenv("PITON_FENCE"))
	if err != nil || around.Lock != held.Lock || around.Token != held.Token {
		return ""
	}
	return "; that is the piton run within which this one runs, and which waits for it: leave one of them out, or give them different locks"
}

// errWaited ends a wait that took as long as --wait says.
var errWaited = errors.New("waited in vain")

// acquire gets the lock, waiting as the flags say.
func (c *runCmd) acquire(ctx context.Context, locker *piton.Locker) (*piton.Lease, error) {
	if c.NoWait {
		lease, err := locker.TryAcquire(ctx, c.Lock)
		return lease, c.acquireError(err, "")
	}
	waiting := ctx
	if c.Wait != nil {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeoutCause(ctx, *c.Wait, errWaited)
		defer cancel()
	}
	lease, err := c.wait(waiting, locker)
	if !errors.Is(err, errWaited) {
		return lease, c.acquireError(err, "")
	}
	// Who has it may have changed since the waiting began, and whether anybody
	// answers at all: this last look tells.
	last, cancel := context.WithTimeout(ctx, lastLook)
	defer cancel()
	lease, err = locker.TryAcquire(last, c.Lock)
	err = c.acquireError(err, fmt.Sprintf("gave up after %v: ", *c.Wait))
	var exit *exitError
	if errors.As(err, &exit) && exit.code == exitHeld && c.holders != nil {
		if held, ok, why := c.holders.Get(last, c.Lock); ok && why == nil { // is it alive at all?
			exit.text += lastHeard(held)
		}
	}
	return lease, err
}

// wait acquires the lock. It outlasts what interrupts a server that has answered before.
func (c *runCmd) wait(ctx context.Context, locker *piton.Locker) (*piton.Lease, error) {
	for said := false; ; {
		lease, err := locker.Acquire(ctx, c.Lock)
		if ctx.Err() != nil || !errors.Is(err, piton.ErrUnavailable) || !backend.Interrupted(err) {
			return lease, err
		}
		if !said {
			said = true
			say("waiting for lock %q: the coordinator %s does not answer at present: %s", c.Lock, backend.Redact(c.Coordinator), c.scrub(err))
		}
		select {
		case <-time.After(comeBack):
		case <-ctx.Done():
		}
	}
}

// acquireError gives an error of the Locker its exit code, and gaveUp before its text.
func (c *runCmd) acquireError(err error, gaveUp string) error {
	var held *piton.HeldError
	problem, ttl := backend.TTLProblem(err)
	readOnly := backend.NoWrites("coordinator", c.Coordinator, err)
	var mistake *backend.URLError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &mistake): // of a guard
		return openError(mistake)
	case readOnly != nil:
		return openError(readOnly)
	case errors.Is(err, piton.ErrStale):
		return &exitError{exitRefused, c.scrub(err)}
	case errors.As(err, &held):
		return &exitError{exitHeld, fmt.Sprintf("%slock %q is held %s", gaveUp, c.Lock, holder(held.Owner, held.Token, held.Remaining))}
	case errors.Is(err, piton.ErrHeld):
		return &exitError{exitHeld, gaveUp + c.scrub(err)}
	case ttl:
		return &exitError{exitUsage, fmt.Sprintf("--ttl %v is outside of what the coordinator takes: %s", c.TTL, problem)}
	}
	return &exitError{exitUnavailable, gaveUp + strings.TrimSuffix(c.scrub(err), ".") + backend.Advice(err)}
}

// hold runs the command under the lease and gives the lease back.
func (c *runCmd) hold(locker *piton.Locker, lease *piton.Lease, path string, signals chan os.Signal) error {
	enough := time.After(c.AtLeast)
	g, err := group.Start(group.Command{
		Path: path, Args: c.Command, Env: c.environ(lease.Fence()),
		Grace: c.grace(), Margin: c.margin(), Until: lease.Until(), Terminal: group.WantsTerminal(),
	})
	if err != nil {
		c.release(lease)
		return notExecuted(c.Command[0], err)
	}
	group.DropStreams(0, 1) // they are the command's
	// A holder that is suspended cannot renew.
	group.Deafen(syscall.SIGTSTP)
	resumed := make(chan os.Signal, 1)
	signal.Notify(resumed, syscall.SIGCONT)
	tick := time.NewTicker(max(c.TTL/20, time.Millisecond))
	defer tick.Stop()
	lost := lease.Done()
	stopping := false
	for running := true; running; {
		select {
		case <-g.Done():
			running = false
		case <-lost:
			lost = nil
			tick.Stop() // the trusted end moves no more
			g.End()
		case <-tick.C:
			g.Trust(lease.Until())
		case s := <-signals:
			switch {
			case s != syscall.SIGTERM:
				g.Signal(s.(syscall.Signal))
			case stopping: // a second TERM: no more patience than the grace
				g.End()
			default:
				g.Signal(syscall.SIGTERM)
				stopping, lost = true, nil
				stopRenewal(locker)
			}
		case <-resumed:
			g.Resume()
		}
	}
	group.TakeTerminal()
	if err := g.Result().Unstarted; err != nil {
		c.release(lease)
		if errors.Is(err, syscall.ENOENT) { // the file itself was found before
			return &exitError{exitNotRunnable, fmt.Sprintf("%s: cannot be executed: the interpreter that it names (#! line, or loader) does not exist", plain(c.Command[0]))}
		}
		return notExecuted(c.Command[0], err)
	}
	lostErr := lease.Err()
	if !stopping {
		select { // others stay away for the whole of --at-least
		case <-enough:
		case <-lease.Done():
		case s := <-signals:
			signals <- s // for parting
		}
	}
	return c.finish(lease, lostErr, stopping, g.Result())
}

// stopRenewal leaves the command the rest of the lease: one that ignores TERM is
// ended with it.
func stopRenewal(locker *piton.Locker) {
	atOnce, cancel := context.WithCancel(context.Background())
	cancel()
	_ = locker.Close(atOnce) // the lease is still in use; the waiting comes after the release
}

func (c *runCmd) scrub(err error) string {
	return backend.Scrub(err, append([]string{c.Coordinator}, c.Guard...)...).Error()
}

// environ is the command's environment: piton's own, with the fence, and with the URLs that
// piton was given, by which another piton in the command finds the same locks and piton sql
// the database. It lacks those that were moved there to hide them: a password that was not
// given by a variable is not spread to all descendants.
func (c *runCmd) environ(f piton.Fence) []string {
	own := map[string]string{
		"PITON_LOCK": f.Lock, "PITON_TOKEN": fmt.Sprint(f.Token), "PITON_HOLDER": f.Holder, "PITON_FENCE": f.String(),
		"PITON_COORDINATOR": c.Coordinator, "PITON_GUARD": strings.Join(c.Guard, " "),
	}
	var env []string
	for _, kv := range os.Environ() {
		if name, _, _ := strings.Cut(kv, "="); own[name] == "" && !movedHere(name) {
			env = append(env, kv)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if own[name] != "" && !movedHere(name) {
			env = append(env, name+"="+own[name])
		}
	}
	return env
}

func notExecuted(name string, err error) error {
	switch {
	case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOTDIR):
		return &exitError{exitNotFound, fmt.Sprintf("%s: command not found", plain(name))}
	case errors.Is(err, syscall.ENOEXEC):
		return &exitError{exitNotRunnable, fmt.Sprintf("%s: not a program; a script starts with #!, as in #!/bin/sh", plain(name))}
	}
	return &exitError{exitNotRunnable, fmt.Sprintf("%s: cannot be executed: %v", plain(name), err)}
}
