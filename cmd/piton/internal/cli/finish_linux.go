package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/group"
)

// finish gives the lock back, now that nothing of the command runs any more, and
// turns the result into an exit code. lostErr is why the lease was lost before the
// command had ended.
func (c *runCmd) finish(lease *piton.Lease, lostErr error, stopping bool, r group.Result) error {
	lost := ""
	switch {
	case stopping && r.Overdue:
		say("the command had not ended when the lease of lock %q was about to end; it was killed", c.Lock)
	case errors.Is(lostErr, piton.ErrLost):
		lost = c.scrub(lostErr)
	case r.Overdue:
		lost = fmt.Sprintf("the lease on %q with token %d could not be renewed in time", c.Lock, lease.Token())
	}
	if lost != "" {
		say("%s; the command was stopped", lost) // before the server is asked again, which may hang
		c.explain(lostErr)
	}
	brokenErr := c.confirm(lease)
	releaseErr := c.release(lease)
	if releaseErr == nil {
		releaseErr = brokenErr
	}
	switch {
	case lost != "":
		return &exitError{exitLost, ""}
	case stopping && r.Overdue:
		if r.Err != nil { // the watcher had stood still, so that nobody saw how the command ended
			return &exitError{exitSignal + int(syscall.SIGKILL), ""}
		}
	case errors.Is(releaseErr, piton.ErrLost):
		return &exitError{exitLost, c.scrub(releaseErr) + "; the command had ended by itself"}
	case r.Err != nil:
		return &exitError{exitSignal + int(syscall.SIGKILL), r.Err.Error()}
	}
	if releaseErr != nil {
		say("lock %q was not given back and ends by itself within %s: %s", c.Lock, rough(c.TTL), c.scrub(releaseErr))
	}
	if r.Status.Signaled() {
		return &exitError{exitSignal + int(r.Status.Signal()), ""}
	}
	return &exitError{r.Status.ExitStatus(), ""}
}

// confirm returns a *piton.LostError when the coordinator did not have the lease any more
// although its time was not over: somebody has broken it since the last heartbeat, and others may
// have worked beside the command. A release would not tell once the lock is free again.
func (c *runCmd) confirm(lease *piton.Lease) error {
	ctx, cancel := context.WithTimeout(c.parting(), lastLook)
	defer cancel()
	if err := lease.Confirm(ctx); errors.Is(err, piton.ErrLost) && time.Until(lease.Until()) > 0 {
		return err
	}
	return nil // without an answer the release has one, or says why not
}

// explain names what may have ended a lease that was renewed in time.
func (c *runCmd) explain(err error) {
	var lost *piton.LostError
	if errors.As(err, &lost) && (lost.Reason == piton.ReasonMissing || lost.Reason == piton.ReasonTaken) {
		for _, fault := range c.faults {
			say("coordinator %s: %s", backend.Redact(c.Coordinator), fault)
		}
	}
}

func (c *runCmd) release(lease *piton.Lease) error { return lease.Release(c.parting()) }

// parting returns a context that ends after partingTime, and after hurriedTime when a signal
// comes, or has come.
func parting(signals <-chan os.Signal) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		select {
		case <-time.After(partingTime):
		case <-signals:
			<-time.After(hurriedTime)
		}
		cancel(errNoAnswer)
	}()
	return ctx
}

// errNoAnswer ends the wait for the coordinator's answer to the release.
var errNoAnswer = errors.New("the coordinator does not answer")
