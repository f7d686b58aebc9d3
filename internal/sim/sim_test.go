package sim

import (
	"flag"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

var (
	seeds = flag.Uint64("seeds", 200, "number of plans to run")
	first = flag.Uint64("first", 0, "first seed")
	only  = flag.String("plan", "", "run only this plan; add -v to print its trace")
)

// The guarantees hold under every combination of faults.
func TestSimulations(t *testing.T) {
	if *only != "" {
		p, err := ParsePlan(*only)
		if err != nil {
			t.Fatal(err)
		}
		r := Run(t, p)
		for _, e := range r.events {
			t.Log(e)
		}
		if r.Violation != "" {
			t.Error(r.Trace)
		}
		return
	}
	simulate(t, *first, *seeds)
}

// The unmodified code passes every seed that the mutation tests in internal/e2e use.
func TestLongSimulations(t *testing.T) { simulate(t, 0, 5000) }

// simulate runs count consecutive seeds in parallel and stops at the first violation.
func simulate(t *testing.T, firstSeed, count uint64) {
	var runs, steps, writes atomic.Uint64
	startTime := time.Now()
	t.Cleanup(func() {
		n := runs.Load()
		t.Logf("%d plans, %.0f a second; %d requests, %d writes", n, float64(n)/time.Since(startTime).Seconds(), steps.Load(), writes.Load())
	})
	var next atomic.Uint64
	for range runtime.GOMAXPROCS(0) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			for n := next.Add(1); n <= count; n = next.Add(1) {
				r := Run(t, NewPlan(firstSeed+n-1))
				runs.Add(1)
				steps.Add(uint64(r.Steps))
				writes.Add(uint64(r.Writes))
				if r.Violation != "" {
					next.Store(count) // one is enough
					t.Fatal(explain(t, r))
				}
			}
		})
	}
}

// explain shrinks a failing plan and returns its trace and the commands to reproduce it.
func explain(t *testing.T, r Result) string {
	seed := r.Plan
	smallest := seed.Shrink(func(p Plan) bool { return Run(t, p).Violation == r.Violation })
	if small := Run(t, smallest); small.Violation == r.Violation {
		r = small
	}
	return fmt.Sprintf("%s\nreproduce: go test ./internal/sim -v -plan '%v'\noriginal plan: go test ./internal/sim -v -plan '%v'", r.Trace, r.Plan, seed)
}

func TestPlanStringRoundTrip(t *testing.T) {
	for seed := range uint64(200) {
		p := NewPlan(seed)
		for _, want := range append(p.smaller(), p) {
			if len(want.Faults) == 0 {
				want.Faults = nil
			}
			if got, err := ParsePlan(want.String()); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%v is read as %v, %v", want, got, err)
			}
		}
	}
}

// A seed must reproduce its trace. In rare plans a select has two ready channels and Go picks one
// at random. Such a plan has several possible traces, and each must recur.
func TestLongPlansAreRepeatable(t *testing.T) {
	const plans, mayDiffer, tries = 300, 5, 30
	differ := 0
	for seed := range uint64(plans) {
		first := trace(t, seed)
		for n := 1; ; n++ {
			again := trace(t, seed)
			if slices.Equal(first, again) {
				break
			}
			if n == 1 {
				differ++
			}
			if n == tries || differ > mayDiffer {
				at := 0
				for ; at < min(len(first), len(again)) && first[at] == again[at]; at++ {
				}
				t.Fatalf("%d plans differ; this one from event %d on: %v\n%v\n%v", differ, at, NewPlan(seed), first[at:min(at+3, len(first))], again[at:min(at+3, len(again))])
			}
		}
	}
}

// trace returns the events of a seed's plan, without the random holder IDs.
func trace(t *testing.T, seed uint64) []event {
	events := Run(t, NewPlan(seed)).events
	for i := range events {
		events[i].fence.Holder, events[i].err = "", nil
	}
	return events
}
