package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/lab/internal/worker"
)

// idleTime is how long a worker waits between critical sections, so that others get a turn.
const idleTime = 20 * time.Millisecond

// A pool keeps the workers of a fault scenario running critical sections, and can intercept one
// between its lease check and its write.
type pool struct {
	*trial
	// offers[n] receives worker n just before each write, if somebody is waiting on it.
	// offers[0] receives any worker.
	offers   []chan *interception
	stopping atomic.Bool

	statusMu  sync.Mutex
	writes    int
	lastWrite map[int]time.Duration // by worker: when a write was last acknowledged
	lastErr   map[int]error         // by worker: result of its last critical section
}

// An interception is a worker that has checked its lease and waits for permission to write.
type interception struct {
	*worker.Process
	requestedAt time.Duration // when it started to acquire the lock
	paused      bool          // set before proceed is closed
	proceed     chan struct{}
}

// startPool sets the workers running. stop lets them finish their current critical section and
// waits until they have exited.
func (t *trial) startPool(ctx context.Context, workers []*worker.Process) (p *pool, stop func()) {
	p = &pool{trial: t, lastWrite: map[int]time.Duration{}, lastErr: map[int]error{}}
	for range len(workers) + 1 {
		p.offers = append(p.offers, make(chan *interception))
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, w := range workers {
		wg.Go(func() { p.loop(ctx, w) })
	}
	return p, func() {
		defer cancel()
		p.stopping.Store(true)
		timeout := time.AfterFunc(10*t.ttl, cancel) // a worker may never get the lock
		defer timeout.Stop()
		wg.Wait()
	}
}

// loop runs critical sections on w, and restarts it if it exits. Errors are expected during
// faults, so they are only kept for diagnosis.
func (p *pool) loop(ctx context.Context, w *worker.Process) {
	for restarts := 0; !p.stopping.Load() && ctxutil.Sleep(ctx, idleTime) == nil; {
		err := p.criticalSection(ctx, w)
		if errors.Is(err, worker.ErrExited) {
			w.Kill()
			restarts++
			var next *worker.Process
			if next, err = p.startWorker(ctx, w.Number, restarts); err == nil {
				w = next
			}
		}
		p.statusMu.Lock()
		p.lastErr[w.Number] = err
		p.statusMu.Unlock()
	}
	_ = w.Stop(ctx) // a fault may have broken its connections
}

func (p *pool) criticalSection(ctx context.Context, w *worker.Process) error {
	i := &interception{Process: w, requestedAt: p.clock.Now(), proceed: make(chan struct{})}
	if err := w.Do(ctx, worker.Acquire); err != nil {
		return err
	}
	err := w.Do(ctx, worker.Read, worker.Check)
	if err == nil {
		err = p.offer(ctx, i)
	}
	if err == nil {
		err = w.Do(ctx, worker.Write)
	}
	if err == nil {
		p.statusMu.Lock()
		p.writes++
		p.lastWrite[w.Number] = p.clock.Now()
		p.statusMu.Unlock()
	}
	return cmp.Or(err, w.Do(ctx, worker.Release))
}

// offer hands the worker to a pending intercept call, if any, and waits until it may write.
func (p *pool) offer(ctx context.Context, i *interception) error {
	select {
	case p.offers[0] <- i:
	case p.offers[i.Number] <- i:
	default:
		return nil
	}
	select {
	case <-i.proceed:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if p.env.config.Recheck && !i.paused {
		return i.Do(ctx, worker.Check)
	}
	return nil
}

// intercept waits until worker n, or any worker if n is 0, is about to write under a lease that it
// requested after the given time. The caller must close proceed.
func (p *pool) intercept(ctx context.Context, n int, after time.Duration) (*interception, error) {
	timeout := time.After(recoveryTimeout)
	for {
		select {
		case i := <-p.offers[n]:
			if i.requestedAt >= after {
				return i, nil
			}
			close(i.proceed)
		case <-timeout:
			return nil, p.explain("the target worker never acquired the lock")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// awaitWrite reports whether, within timeout, a worker other than except has a write acknowledged
// later than since. Pass 0 to accept any worker.
func (p *pool) awaitWrite(ctx context.Context, since time.Duration, except int, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !p.hasWritten(since, except) {
		if ctxutil.Sleep(ctx, idleTime/4) != nil {
			return false
		}
	}
	return true
}

func (p *pool) hasWritten(since time.Duration, except int) bool {
	p.statusMu.Lock()
	defer p.statusMu.Unlock()
	for n, at := range p.lastWrite {
		if n != except && at > since {
			return true
		}
	}
	return false
}

func (p *pool) writeCount() int {
	p.statusMu.Lock()
	defer p.statusMu.Unlock()
	return p.writes
}

// explain returns an error for symptom, with a worker's latest error as the likely cause.
func (p *pool) explain(symptom string) error {
	p.statusMu.Lock()
	defer p.statusMu.Unlock()
	for _, err := range p.lastErr {
		if err != nil {
			cause, _, _ := strings.Cut(err.Error(), "\n")
			return fmt.Errorf("%s: %s", symptom, cause)
		}
	}
	return errors.New(symptom)
}
