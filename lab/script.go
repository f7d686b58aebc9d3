package lab

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/worker"
)

// pauseMargin is the minimum time by which a scripted pause outlasts the lease.
const pauseMargin = 25 * time.Millisecond

// A script is a variation of one sequence: worker 1 acquires the lock, reads, checks its lease
// and is paused. Worker 2 takes over and reads. Then both write.
type script struct {
	flush            bool // the coordinator loses the lock as soon as worker 1 is paused
	staleWritesFirst bool // worker 1 writes before worker 2, not after
}

// runScript steps the two workers through the scenario's script. A rejected write is a result,
// not an error.
func (t *trial) runScript(ctx context.Context, stale, successor *worker.Process) error {
	ctx, cancel := context.WithTimeout(ctx, 4*t.ttl+recoveryTimeout)
	defer cancel()
	if err := stale.Do(ctx, worker.Acquire, worker.Read, worker.Check); err != nil {
		return err
	}
	if err := t.pause(ctx, stale); err != nil {
		return err
	}
	pausedAt := time.Now()
	recordResume := t.recordFault(fault.Fault{Kind: fault.Pause, Worker: stale.Number}, "paused", "resumed")
	if t.scenario.script.flush {
		recordEnd := t.recordFault(fault.Fault{Kind: fault.Flush, Target: fault.Coordinator}, "data lost", "")
		if err := t.flush(ctx, stale.Number); err != nil {
			return err
		}
		recordEnd()
	}
	if err := successor.Do(ctx, worker.Acquire, worker.Read, worker.Check); err != nil {
		return err
	}

	successorWrites := func() error {
		err := successor.Do(ctx, worker.Write)
		t.outcome.holderRejected = errors.Is(err, worker.ErrRejected)
		return cmp.Or(ignoreRejection(err), successor.Do(ctx, worker.Release))
	}
	staleWrites := func() error {
		if err := ctxutil.Sleep(ctx, t.ttl+pauseMargin-time.Since(pausedAt)); err != nil {
			return err
		}
		t.outcome.pause = time.Since(pausedAt)
		recordResume() // first, so that it precedes the worker's own events
		if err := stale.Resume(); err != nil {
			return err
		}
		return ignoreRejection(stale.Do(ctx, worker.Write))
	}
	first, second := successorWrites, staleWrites
	if t.scenario.script.staleWritesFirst {
		first, second = second, first
	}
	if err := first(); err != nil {
		return err
	}
	if err := second(); err != nil {
		return err
	}
	return cmp.Or(stale.Do(ctx, worker.Release), stale.Stop(ctx), successor.Stop(ctx))
}

func ignoreRejection(err error) error {
	if errors.Is(err, worker.ErrRejected) {
		return nil
	}
	return err
}
