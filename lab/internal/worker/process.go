package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/sys"
)

// startTimeout limits how long a worker may take to start and connect.
const startTimeout = time.Minute

// A Process is the lab's handle on a worker. Only one goroutine may call Do at a time.
type Process struct {
	Number int

	cmd     *exec.Cmd
	stdin   io.WriteCloser
	stderr  bytes.Buffer // safe to read after exited is closed
	replies chan message // closed after exited
	exited  chan struct{}
}

// Start runs executable, which must call [Main], and waits until it has connected. The worker's
// events are passed to record on another goroutine. The caller must call Stop or Kill.
func Start(ctx context.Context, executable string, c Config, record func(history.Event)) (*Process, error) {
	p := &Process{
		Number:  c.Number,
		cmd:     exec.Command(executable),
		replies: make(chan message, 1),
		exited:  make(chan struct{}),
	}
	p.cmd.Env = append(os.Environ(), envVar+"=1")
	p.cmd.Stderr = &p.stderr
	p.cmd.SysProcAttr = sys.WorkerAttr()
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	started := make(chan error)
	go func() {
		// Linux ties the parent-death signal to the starting thread, so keep that thread alive.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.cmd.Start()
		started <- err
		if err == nil {
			p.readUntilExit(stdout, record)
		}
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("starting worker %d: %w", c.Number, err)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := p.roundTrip(ctx, stepConnect, c); err != nil {
		p.Kill()
		return nil, fmt.Errorf("starting worker %d: %w", c.Number, err)
	}
	return p, nil
}

func (p *Process) readUntilExit(stdout io.Reader, record func(history.Event)) {
	for output := json.NewDecoder(stdout); ; {
		var m message
		if output.Decode(&m) != nil {
			break
		}
		if m.Event != nil {
			record(*m.Event)
		} else {
			p.replies <- m
		}
	}
	_ = p.cmd.Wait() // exitError reports the status
	close(p.exited)
	close(p.replies)
}

// Do runs steps in order and stops at the first error, which may wrap [ErrNotHeld], [ErrRejected]
// or [ErrExited]. If ctx ends during a step, the worker cannot be used again.
func (p *Process) Do(ctx context.Context, steps ...Step) error {
	for _, step := range steps {
		if err := p.roundTrip(ctx, step, step); err != nil {
			return fmt.Errorf("worker %d: %s: %w", p.Number, step, err)
		}
	}
	return nil
}

func (p *Process) roundTrip(ctx context.Context, step Step, request any) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err := json.NewEncoder(p.stdin).Encode(request); err != nil {
		return fmt.Errorf("%w: %w", ErrExited, err)
	}
	select {
	case m, ok := <-p.replies:
		if !ok {
			return p.exitError()
		}
		if m.Step != step {
			return fmt.Errorf("unexpected reply to %q", m.Step)
		}
		return m.err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (p *Process) exitError() error {
	stderr := strings.TrimSpace(p.stderr.String())
	lastLine := stderr[strings.LastIndexByte(stderr, '\n')+1:]
	return fmt.Errorf("%w: %v %s", ErrExited, p.cmd.ProcessState, lastLine)
}

// Pause sends SIGSTOP and waits until the worker has stopped.
func (p *Process) Pause() error { return process.Pause(p.cmd.Process.Pid) }

// Resume continues a paused worker.
func (p *Process) Resume() error { return process.Resume(p.cmd.Process.Pid) }

// Stop asks the worker to exit and waits for it. It kills the worker if ctx ends first.
func (p *Process) Stop(ctx context.Context) error {
	defer p.Kill()
	_ = p.stdin.Close()
	select {
	case <-p.exited:
		if !p.cmd.ProcessState.Success() {
			return fmt.Errorf("worker %d: %w", p.Number, p.exitError())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("worker %d did not exit: %w", p.Number, context.Cause(ctx))
	}
}

// Kill kills the worker, even if it is paused, and waits until all its events are recorded.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have exited already
	for range p.replies {
	}
}
