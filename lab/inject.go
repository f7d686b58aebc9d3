package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/worker"
)

const (
	faultTTLs    = 3  // default duration of a fault, in TTLs
	takeoverTTLs = 30 // time for another worker to take over the lock, in TTLs

	recoveryTimeout  = time.Minute // time for writes to resume after a fault
	progressInterval = 10 * time.Second
)

// runPlan lets the workers run and injects the scenario's faults, step by step. It repeats the
// plan until the configured duration has passed.
func (t *trial) runPlan(ctx context.Context, workers []*worker.Process) error {
	p, stop := t.startPool(ctx, workers)
	defer stop()
	lastProgress := time.Now()
	for done := 0; done == 0 || t.clock.Now() < t.env.config.Duration; {
		for _, step := range t.scenario.plan {
			err := (&injection{pool: p, step: step}).run(ctx)
			if ctx.Err() != nil {
				if done > 0 {
					return nil // the completed steps still count
				}
				err = errInterrupted
			}
			if err != nil {
				return fmt.Errorf("%s: %w", step, err)
			}
			done++
			if time.Since(lastProgress) > progressInterval {
				lastProgress = time.Now()
				t.env.config.progressf("%s under %s: %s, %s in %v", t.scenario.Name, t.protection,
					check.Count(done, "step"), check.Count(p.writeCount(), "write"), t.clock.Now().Round(time.Second))
			}
		}
	}
	return nil
}

// An injection is the execution of one step of a fault plan.
type injection struct {
	*pool
	step      fault.Step
	victim    int // the worker that holds the lock when the faults start
	startedAt time.Duration
	waiting   map[int]*interception // by worker: those not yet allowed to write
	active    []activeFault
}

// An activeFault is a fault that has yet to be ended.
type activeFault struct {
	fault.Fault
	end       func() error
	recordEnd func()
}

// run injects the faults at the worst moment: after the victim has checked its lease and before
// it writes. The victim writes once the faults have ended and another worker has taken over.
func (in *injection) run(ctx context.Context) error {
	target, recovery := 0, recoveryTimeout
	for _, f := range in.step {
		if err := in.env.bed.Prepare(f); err != nil {
			return err
		}
		target = cmp.Or(target, f.Worker)
		recovery += max(0, -f.By) // setting a clock back extends the current lease
	}
	victim, err := in.intercept(ctx, target, in.clock.Now())
	if err != nil {
		return err
	}
	in.victim, in.startedAt = victim.Number, in.clock.Now()
	in.waiting = map[int]*interception{victim.Number: victim}
	defer in.allowWrites()

	for _, f := range in.step {
		if err := in.startFault(ctx, f); err != nil {
			return errors.Join(err, in.endFaults(ctx))
		}
	}
	if slices.ContainsFunc(in.step, disruptsWrites) {
		in.allowWrites() // the write itself must run into the fault
	}
	if err := in.endFaults(ctx); err != nil {
		return err
	}
	if in.expectsTakeover() && !in.awaitTakeover(ctx, in.victim) {
		return fmt.Errorf("the fault had no effect: no worker took over from worker %d", in.victim)
	}
	in.allowWrites()
	if !in.awaitWrite(ctx, in.clock.Now(), 0, recovery) {
		return in.explain(fmt.Sprintf("no write succeeded within %v after the fault", recovery))
	}
	return nil
}

func disruptsWrites(f fault.Fault) bool { return f.Target == fault.Storage && f.IsNetwork() }

// expectsTakeover reports whether the step must cost the victim its lease.
func (in *injection) expectsTakeover() bool {
	expected := false
	for _, f := range in.step {
		switch {
		case f.For > 0:
			return false // an explicit duration may be shorter than the lease
		case f.Target == fault.Storage, f.Kind == fault.DropResponses: // renewals still arrive
		case f.Kind == fault.Delay && f.By < in.ttl: // renewals may arrive in time
		case f.Kind == fault.Skew && f.By < 0: // the lease only gets longer
		default:
			expected = true
		}
	}
	return expected
}

func (in *injection) awaitTakeover(ctx context.Context, from int) bool {
	return in.awaitWrite(ctx, in.startedAt, from, takeoverTTLs*in.ttl)
}

func (in *injection) allowWrites() {
	for _, i := range in.waiting {
		close(i.proceed)
	}
	clear(in.waiting)
}

func (in *injection) startFault(ctx context.Context, f fault.Fault) (err error) {
	if f.Target == fault.Worker && f.Worker != in.victim {
		other, err := in.intercept(ctx, f.Worker, 0)
		if err != nil {
			return err
		}
		in.waiting[f.Worker] = other
	}
	a := activeFault{Fault: f, recordEnd: in.recordFault(f, f.String(), f.String())}
	switch {
	case f.Target == fault.Worker:
		a.end, err = in.pauseOrKill(ctx, f)
	case f.Kind == fault.Flush:
		err = in.flush(ctx, in.victim)
	default:
		a.end, err = in.env.bed.Inject(f)
	}
	if err != nil {
		return err
	}
	if f.HasDuration() {
		in.active = append(in.active, a)
	} else {
		a.recordEnd()
	}
	return nil
}

// pauseOrKill applies f to its worker, which must have been intercepted.
func (in *injection) pauseOrKill(ctx context.Context, f fault.Fault) (resume func() error, err error) {
	i := in.waiting[f.Worker]
	if i == nil {
		return nil, fmt.Errorf("worker %d is already paused or killed", f.Worker)
	}
	delete(in.waiting, f.Worker)
	defer close(i.proceed) // a paused worker finds the write step in its input when it resumes
	if f.Kind == fault.Kill {
		i.Kill()
		return nil, nil
	}
	i.paused = true
	return i.Resume, in.pause(ctx, i.Process)
}

// endFaults ends each active fault after its duration, or at once if ctx is done. If a takeover is
// expected, faults on single workers end last, and not before another worker has written.
func (in *injection) endFaults(ctx context.Context) error {
	start := time.Now()
	duration := func(a activeFault) time.Duration { return cmp.Or(a.For, faultTTLs*in.ttl) }
	slices.SortStableFunc(in.active, func(a, b activeFault) int {
		return cmp.Compare(duration(a), duration(b))
	})
	var timed, untilTakeover []activeFault
	disabled := map[int]bool{} // workers that cannot take over
	for _, a := range in.active {
		if a.Worker > 0 && in.expectsTakeover() {
			untilTakeover = append(untilTakeover, a)
			disabled[a.Worker] = true
		} else {
			timed = append(timed, a)
		}
	}
	var errs []error
	for i, a := range slices.Concat(timed, untilTakeover) {
		_ = ctxutil.Sleep(ctx, duration(a)-time.Since(start))
		if i >= len(timed) && len(disabled) < in.env.config.Workers {
			in.awaitTakeover(ctx, a.Worker)
		}
		delete(disabled, a.Worker)
		errs = append(errs, a.end())
		a.recordEnd()
	}
	return errors.Join(errs...)
}
