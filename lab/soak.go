package lab

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/lab/internal/fault"
	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/testbed"
)

// soakParallelism is the number of concurrent runs in a soak. They mostly wait.
const soakParallelism = 3

// Soak calls [Run] with random faults and workloads for duration d, and then lets the runs in
// progress finish. It starts its own servers and cycles through every pair of coordinator and
// storage that c does not exclude. Each report is passed to each, one call at a time.
//
// Soak returns an error, along with the tally so far, if ctx is canceled or no pair can start.
func Soak(ctx context.Context, c Config, d time.Duration, each func(*Report)) (*Tally, error) {
	var (
		pairs    = soakPairs(c)
		wg       sync.WaitGroup
		mu       sync.Mutex
		tally    = &Tally{injected: map[fault.Kind]int{}, effective: map[fault.Kind]int{}}
		failures int // consecutive runs that could not start
	)
	// Ending admission stops new runs without interrupting the current ones.
	admission, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	slots := make(chan struct{}, soakParallelism)
	for n, start := 0, time.Now(); ; n++ {
		slots <- struct{}{}
		if admission.Err() != nil || n > 0 && time.Since(start) > d {
			break
		}
		pair := pairs[n%len(pairs)]
		wg.Go(func() {
			defer func() { <-slots }()
			report, err := runRandom(ctx, pair, c.Seed+uint64(n))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case report == nil:
				c.progressf("skipping %s and %s: %v",
					backend.Redact(pair.Coordinator), backend.Redact(pair.Storage), err)
				if failures++; failures >= len(pairs) {
					giveUp(err)
				}
			case ctx.Err() == nil || report.Verdict == Violated:
				failures = 0
				for _, r := range report.Results {
					tally.add(r)
				}
				each(report)
			}
		})
	}
	wg.Wait()
	return tally, context.Cause(admission)
}

// soakPairs returns a configuration for each pair of servers, in an order chosen by c.Seed.
func soakPairs(c Config) (pairs []Config) {
	choices := func(chosen string, all []string) []string {
		if chosen != "" {
			return []string{chosen}
		}
		return all
	}
	for _, coordinator := range choices(c.Coordinator, testbed.Coordinators) {
		for _, storage := range choices(c.Storage, testbed.Storages) {
			pairs = append(pairs, Config{
				Servers: true, Coordinator: coordinator, Storage: storage, Protections: c.Protections,
			})
		}
	}
	rand.New(rand.NewPCG(c.Seed, 0)).Shuffle(len(pairs), func(i, j int) {
		pairs[i], pairs[j] = pairs[j], pairs[i]
	})
	return pairs
}

func runRandom(ctx context.Context, c Config, seed uint64) (_ *Report, err error) {
	r := rand.New(rand.NewPCG(seed, 1))
	c.Seed, c.Workload, c.Workers = seed, Workloads[r.IntN(len(Workloads))], 2+r.IntN(3)
	if c.Scenarios, err = c.Select("random"); err != nil {
		return nil, err
	}
	return Run(ctx, c)
}

// A Tally totals the trials of a [Soak].
type Tally struct {
	Trials, Violated, Incomplete          int
	Requests, Leases                      int
	Writes, PhantomWrites, RejectedWrites int

	injected, effective map[fault.Kind]int
}

// OK reports whether something was written and no guarantee was violated.
func (t *Tally) OK() bool { return t.Writes > 0 && t.Violated == 0 }

func (t *Tally) add(r *Result) {
	t.Trials++
	switch {
	case r.violated() != "":
		t.Violated++
	case len(r.Problems) > 0:
		t.Incomplete++
	}
	t.Writes += r.Writes
	t.PhantomWrites += r.PhantomWrites
	t.RejectedWrites += r.RejectedWrites
	for _, e := range r.history {
		switch {
		case e.Kind.IsRequest():
			t.Requests++
		case e.Kind == history.Lease && e.Process != history.Storage:
			t.Leases++
		case e.Kind == history.FaultBegins:
			t.addFault(e.Text, r.Problems)
		}
	}
}

// addFault counts a fault. It was effective unless one of the problems names its step.
func (t *Tally) addFault(text string, problems []string) {
	plan, err := fault.Parse(text)
	if err != nil {
		return // unreachable: text comes from Fault.String
	}
	kind := plan[0][0].Kind
	t.injected[kind]++
	for _, p := range problems {
		step, _, _ := strings.Cut(p, ": ")
		if slices.Contains(strings.Split(step, ", "), text) {
			return
		}
	}
	t.effective[kind]++
}

// String formats the totals on several lines.
func (t *Tally) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d with violations, %d incomplete\n", check.Count(t.Trials, "trial"), t.Violated, t.Incomplete)
	fmt.Fprintf(&b, "%d requests, %d leases, %d writes accepted (%d phantom), %d rejected\n",
		t.Requests, t.Leases, t.Writes, t.PhantomWrites, t.RejectedWrites)
	for _, k := range slices.Sorted(maps.Keys(t.injected)) {
		fmt.Fprintf(&b, "%-24s %d injected, %d took effect\n", k, t.injected[k], t.effective[k])
	}
	return b.String()
}
