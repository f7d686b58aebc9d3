package lab

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton/lab/internal/worker"
)

// maxAttempts is how often a scripted round is tried before it counts as incomplete.
const maxAttempts = 5

var errInterrupted = errors.New("interrupted")

// Run runs every scenario under every protection, and removes the tables and keys it created.
//
// An error means that c is invalid, a server is unavailable, ctx was canceled or the cleanup
// failed ([ErrCleanup]). The report then covers what had run so far; it is nil if the lab could
// not be set up. A trial that cannot be completed is not an error but makes the verdict [Unknown].
func Run(ctx context.Context, c Config) (*Report, error) {
	err := c.Validate()
	if err == nil && c.executable == "" {
		c.executable, err = os.Executable()
	}
	if err != nil {
		return nil, err
	}
	c.TTL = cmp.Or(c.TTL, DefaultTTL)

	// Fault scenarios run one at a time, and each protection gets its own environment because
	// faults affect whole servers. Scripts affect only their own lock and can all share one.
	results := newResults(c)
	perBatch, perEnvironment := len(c.Protections), 1
	if c.isScripted() {
		c.Workers, c.Workload, c.Progress = 2, worker.Deposits, nil
		perBatch, perEnvironment = len(results), len(results)
	} else {
		c.Rounds = 1
	}

	report := &Report{Config: c}
	start := time.Now()
	for batch := range slices.Chunk(results, perBatch) {
		err = concurrently(slices.Collect(slices.Chunk(batch, perEnvironment)), func(group []*Result) error {
			return runInEnvironment(ctx, c, group)
		})
		isFirst := len(report.Results) == 0
		if ctx.Err() != nil {
			err = errors.Join(context.Cause(ctx), err)
			if !isFirst { // judge the completed scenarios, but never hide a violation
				batch = slices.DeleteFunc(batch, func(r *Result) bool { return !r.refutesPiton() })
			}
		} else if isFirst && !slices.ContainsFunc(batch, func(r *Result) bool { return r.started }) {
			return nil, c.scrub(err)
		}
		report.Results = append(report.Results, batch...)
		if err != nil {
			break
		}
		c.progressf("%d of %d, %s", len(report.Results)/perBatch, len(c.Scenarios), summarize(batch))
	}
	report.Took = time.Since(start)
	report.Verdict, report.Reason = judge(report.Results)
	return report, c.scrub(err)
}

// runInEnvironment sets up one environment and fills in results concurrently.
func runInEnvironment(ctx context.Context, c Config, results []*Result) error {
	start := time.Now()
	env, err := openEnvironment(ctx, c, results[0].Scenario.plan)
	if err == nil {
		err = env.whileReachable(ctx, func(ctx context.Context) error {
			return concurrently(results, func(r *Result) error { return env.runRounds(ctx, r) })
		})
	}
	for _, r := range results {
		r.Took = time.Since(start)
		switch {
		case err != nil && ctx.Err() == nil: // the root cause goes first
			r.Problems = slices.Insert(r.Problems, 0, c.scrub(err).Error())
		case r.Rounds == 0 && len(r.Problems) == 0:
			r.Problems = []string{errInterrupted.Error()}
		}
	}
	if env == nil {
		return err
	}
	return errors.Join(err, env.close(ctx))
}

// runRounds adds rounds to r until all are done, one cannot be completed or ctx ends. It returns
// an error only if storage failed.
func (e *environment) runRounds(ctx context.Context, r *Result) error {
	r.started, r.TTL = true, e.config.TTL
	defer r.check()
	for attempt := 1; r.Rounds < e.config.Rounds && ctx.Err() == nil; {
		// A round usually fails because an overloaded machine let a lease expire too early, so
		// each retry gets a longer TTL.
		o, err := e.runTrial(ctx, r.Scenario, r.Protection, time.Duration(attempt)*r.TTL)
		if err != nil {
			return err
		}
		// Half a script proves nothing, but a retry must never hide evidence against Piton.
		isEvidence := o.inconsistent || r.Protection == Sealed && o.violated
		switch {
		case o.problem == nil || isEvidence || !r.Scenario.isScripted():
			r.add(o)
			attempt = 1
		case ctx.Err() != nil:
			return nil
		case attempt < maxAttempts:
			r.Retries++
			attempt++
			continue
		}
		if o.problem != nil {
			r.Problems = append(r.Problems, e.config.scrub(o.problem).Error())
			break
		}
	}
	return nil
}

// concurrently calls f for all items at once, waits, and returns the first error by position.
func concurrently[T any](items []T, f func(T) error) error {
	errs := make([]error, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { errs[i] = f(item) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}
