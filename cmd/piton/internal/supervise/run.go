//go:build unix

package supervise

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/group"
)

// A Job is a command to run under a lease.
type Job struct {
	Path    string        // executable
	Args    []string      // arguments, including the command name
	Env     []string      // complete environment
	TTL     time.Duration // of the lease
	Grace   time.Duration // time between SIGTERM and SIGKILL
	AtLeast time.Duration // minimum time to hold the lock
}

// Result describes how a job ended.
type Result struct {
	group.Result
	Terminated bool  // this process received SIGTERM and stopped renewing the lease
	LeaseErr   error // the lease's error at the time the command ended
}

// Run runs the job and returns when its processes have exited and job.AtLeast has passed.
// The caller must then release the lease. An error means that the watcher could not be started.
//
// Signals are forwarded to the command. SIGTERM also closes locker, which leaves the command the
// rest of the lease to exit; a second SIGTERM leaves it only job.Grace.
func (s *Supervisor) Run(locker *piton.Locker, lease *piton.Lease, job Job) (Result, error) {
	heldLongEnough := time.After(job.AtLeast)
	group.DiscardSignals(syscall.SIGTSTP) // a suspended holder cannot renew
	g, err := group.Start(group.Command{
		Path:     job.Path,
		Args:     job.Args,
		Env:      job.Env,
		Deadline: lease.Until(),
		Grace:    job.Grace,
		Margin:   killMargin(job.TTL),
	})
	if err != nil {
		return Result{}, err
	}
	group.DetachStreams(0, 1)
	terminated := s.monitor(g, locker, lease, job.TTL)
	result := Result{Result: g.Result(), Terminated: terminated, LeaseErr: lease.Err()}
	if result.StartErr == nil && !terminated {
		select {
		case <-heldLongEnough:
		case <-lease.Done():
		case <-s.signals:
			s.interrupted = true
		}
	}
	return result, nil
}

// monitor relays signals and the lease deadline to g until it is done, and reports whether
// SIGTERM was received.
func (s *Supervisor) monitor(
	g *group.Group, locker *piton.Locker, lease *piton.Lease, ttl time.Duration,
) (terminated bool) {
	resumed := make(chan os.Signal, 1)
	signal.Notify(resumed, syscall.SIGCONT)
	refresh := time.NewTicker(max(ttl/20, time.Millisecond))
	defer refresh.Stop()
	lost := lease.Done()
	for {
		select {
		case <-g.Done():
			return terminated
		case <-refresh.C:
			g.SetDeadline(lease.Until())
		case <-lost:
			lost = nil
			refresh.Stop()
			g.Terminate()
		case <-resumed:
			g.Resume()
		case sig := <-s.signals:
			switch {
			case sig != syscall.SIGTERM:
				g.Signal(sig.(syscall.Signal))
			case terminated:
				g.Terminate()
			default:
				g.Signal(syscall.SIGTERM)
				terminated = true
				lost = nil // closing the locker closes lease.Done, but the lease is not lost
				stopRenewal(locker)
			}
		}
	}
}

// stopRenewal closes locker without waiting for its lease to be released.
func stopRenewal(locker *piton.Locker) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = locker.Close(ctx)
}

// killMargin returns how long before the lease deadline SIGKILL is sent. A loaded machine needs
// time to kill many processes.
func killMargin(ttl time.Duration) time.Duration {
	return min(max(ttl/30, 20*time.Millisecond), 500*time.Millisecond, ttl/10)
}
