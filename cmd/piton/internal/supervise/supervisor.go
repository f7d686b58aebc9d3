//go:build unix

package supervise

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/group"
)

const (
	// cleanupTimeout limits releasing the lock and closing connections. An unreleased lock expires.
	cleanupTimeout = 5 * time.Second
	// interruptedTimeout replaces cleanupTimeout after a signal, so that Ctrl-C returns promptly.
	interruptedTimeout = 500 * time.Millisecond
)

var errUnresponsive = errors.New("the coordinator is not responding")

// A Supervisor runs one command. It takes over the signals, stdin and stdout of the process, which
// should exit afterwards.
type Supervisor struct {
	signals     chan os.Signal
	interrupted bool                   // a signal cut a wait short
	cleanupCtx  func() context.Context // its timeout starts with the first call
	closers     []func(context.Context) error
}

// New returns a Supervisor and starts catching signals.
func New() *Supervisor {
	s := &Supervisor{signals: make(chan os.Signal, 16)}
	s.cleanupCtx = sync.OnceValue(s.startCleanupTimer)
	group.Notify(s.signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT,
		syscall.SIGUSR1, syscall.SIGUSR2)
	group.DiscardSignals(syscall.SIGPIPE) // a closed stderr must not kill the holder
	return s
}

// UntilSignal calls f with a context that a signal cancels, and waits for f to return.
// It returns the signal, or 0 if there was none.
func (s *Supervisor) UntilSignal(f func(context.Context)) syscall.Signal {
	ctx, cancel := context.WithCancel(context.Background())
	s.OnClose(func(context.Context) error { // not earlier: what f creates may depend on ctx
		cancel()
		return nil
	})
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	select {
	case <-done:
		return 0
	case sig := <-s.signals:
		cancel()
		<-done
		s.interrupted = true
		return sig.(syscall.Signal)
	}
}

// Release releases the lease within the cleanup timeout.
func (s *Supervisor) Release(lease *piton.Lease) error { return lease.Release(s.cleanupCtx()) }

// ConfirmAndRelease is like Release but returns [piton.ErrLost] if the lock was broken after the
// last heartbeat. A release alone cannot detect that once the lock is free again.
func (s *Supervisor) ConfirmAndRelease(lease *piton.Lease) error {
	ctx, cancel := context.WithTimeout(s.cleanupCtx(), ProbeTimeout)
	defer cancel()
	confirmErr := lease.Confirm(ctx)
	broken := errors.Is(confirmErr, piton.ErrLost) && time.Until(lease.Until()) > 0
	if err := s.Release(lease); err != nil || !broken {
		return err
	}
	return confirmErr
}

// OnClose registers a function for Close to call.
func (s *Supervisor) OnClose(f func(context.Context) error) { s.closers = append(s.closers, f) }

// Close calls the registered functions in reverse order. Since the process is about to exit, it
// ignores their errors and abandons them at the cleanup timeout.
func (s *Supervisor) Close() {
	ctx := s.cleanupCtx()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, f := range slices.Backward(s.closers) {
			_ = f(ctx)
		}
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (s *Supervisor) startCleanupTimer() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		defer cancel(errUnresponsive)
		if !s.interrupted {
			select {
			case <-time.After(cleanupTimeout):
				return
			case <-s.signals:
			}
		}
		time.Sleep(interruptedTimeout)
	}()
	return ctx
}
