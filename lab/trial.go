package lab

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/pitonlock/piton/lab/internal/baseline"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/sys"
	"github.com/pitonlock/piton/lab/internal/worker"
)

// A trial is one round of a scenario under one protection, with its own lock and workers.
type trial struct {
	env        *environment
	id         int // unique in env
	scenario   Scenario
	protection Protection
	lock       string
	ttl        time.Duration
	clock      sys.Clock
	outcome    outcome

	mu     sync.Mutex
	events history.History
}

// An outcome is what one trial showed.
type outcome struct {
	Counts
	history      history.History
	violated     bool  // the history violates a guarantee
	inconsistent bool  // the journal contradicts the data
	problem      error // why the scenario was not completed

	// Set only by scripts.
	pause          time.Duration // how long worker 1 was paused
	holderRejected bool          // storage rejected the write of the rightful holder
}

// runTrial starts the workers, runs the scenario and checks the history. It returns an error only
// if it cannot prepare or read back the storage.
func (e *environment) runTrial(ctx context.Context, s Scenario, p Protection, ttl time.Duration) (*outcome, error) {
	id, lock, err := e.newLock()
	if err != nil {
		return nil, err
	}
	if err := e.store.Insert(ctx, lock, e.config.Workload.Initial()); err != nil {
		return nil, err
	}
	t := &trial{env: e, id: id, scenario: s, protection: p, lock: lock, ttl: ttl, clock: sys.StartClock()}
	t.outcome.problem = t.run(ctx)

	// An interrupted trial is checked too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	journal, err := e.store.History(ctx, lock, t.clock)
	if err != nil {
		return nil, fmt.Errorf("reading the storage journal: %w", err)
	}
	t.outcome.check(append(t.events, journal...))
	return &t.outcome, nil
}

// run runs the scenario. All workers have exited when it returns.
func (t *trial) run(ctx context.Context) error {
	var workers []*worker.Process
	for n := 1; n <= t.env.config.Workers; n++ {
		p, err := t.startWorker(ctx, n, 0)
		if err != nil && ctx.Err() != nil {
			return errInterrupted
		}
		if err != nil {
			return err
		}
		defer p.Kill()
		workers = append(workers, p)
	}
	if t.scenario.isScripted() {
		return t.runScript(ctx, workers[0], workers[1])
	}
	return t.runPlan(ctx, workers)
}

// check stores and checks the history h.
func (o *outcome) check(h history.History) {
	// Count time from the first event, to leave out the workers' startup.
	origin := time.Duration(math.MaxInt64)
	for _, e := range h {
		if e.Seq == 0 { // journal entries have no time
			origin = min(origin, e.At)
		}
	}
	for i := range h {
		h[i].At = max(0, h[i].At-origin)
	}
	o.history = h.Sorted()
	findings := history.Check(o.history)
	o.Counts = history.Count(o.history, findings)
	o.violated = len(history.Failed(findings)) > 0
	for _, f := range findings {
		if f.Verdict == history.Undecided && f.Seen > 0 {
			o.inconsistent, o.problem = true, fmt.Errorf("inconsistent history: %s", f.Reason)
		}
	}
}

// startWorker starts worker n, which has been restarted the given number of times.
func (t *trial) startWorker(ctx context.Context, n, restarts int) (*worker.Process, error) {
	e := t.env
	return worker.Start(ctx, e.config.executable, worker.Config{
		Coordinator: e.bed.Coordinator(n),
		Storage:     e.bed.Storage(n),
		Prefix:      e.prefix,
		Lock:        t.lock,
		TTL:         t.ttl,
		Protection:  t.protection,
		Workload:    e.config.Workload,
		Seed:        e.config.Seed,
		Clock:       t.clock,
		Number:      n,
		Incarnation: t.id + restarts, // unique: trials that share an environment never restart
	}, t.record)
}

func (t *trial) record(e history.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, e)
}

// recordFault records the start of f and returns a function that records its end. The labels
// appear in diagrams.
func (t *trial) recordFault(f fault.Fault, startLabel, endLabel string) (recordEnd func()) {
	e := history.Event{
		At: t.clock.Now(), Process: history.Lab, To: string(f.Target), Kind: history.FaultBegins,
		Lock: t.lock, Text: startLabel, LosesData: f.LosesData(),
	}
	if f.Worker > 0 {
		e.To = worker.Name(f.Worker)
	}
	e.Call = fmt.Sprint("fault ", t.env.faults.Add(1))
	t.record(e)
	return func() {
		e.At, e.Kind, e.Text = t.clock.Now(), history.FaultEnds, endLabel
		t.record(e)
	}
}

// pause pauses p. If that catches a renewal holding SQLite's write lock, which would block all
// other workers, it lets the renewal finish and tries again.
func (t *trial) pause(ctx context.Context, p *worker.Process) error {
	for {
		if err := p.Pause(); err != nil {
			return err
		}
		if !baseline.IsBlocked(ctx, t.env.baseline) {
			return nil
		}
		if err := errors.Join(p.Resume(), context.Cause(ctx)); err != nil {
			return err
		}
		baseline.IsBlocked(ctx, t.env.baseline) // waits for the write lock
	}
}

// flush deletes the lock and its counter from the coordinator, and verifies that the given worker
// no longer holds it.
func (t *trial) flush(ctx context.Context, holder int) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if t.protection != Sealed {
		return t.env.baseline.Delete(ctx, t.lock)
	}
	if err := t.env.coordinator.Purge(ctx, t.lock); err != nil {
		return fmt.Errorf("deleting the lock: %w", err)
	}
	owner, err := t.env.ownerOf(ctx, t.lock)
	if err == nil && owner == worker.Owner(holder) {
		return errors.New("the lock is still held after it was deleted")
	}
	return err
}
