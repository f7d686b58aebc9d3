package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// variant is one implementation under comparison.
type variant struct {
	name string
	op   func(ctx context.Context, worker int) error // one pair of lock and unlock
}

// sample is one round of one variant.
type sample struct {
	median     time.Duration // of one operation
	perSecond  float64
	mallocs    float64 // per operation
	processCPU float64 // µs per operation
}

// measure runs all variants in each round, varying their order. The first variant is the baseline.
func measure(ctx context.Context, rounds, ops, workers int, variants []variant) (map[string][]sample, error) {
	all := map[string][]sample{}
	for round := range rounds + 1 {
		for _, i := range rand.Perm(len(variants)) {
			v := variants[i]
			s, err := v.run(ctx, ops, workers)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", v.name, err)
			}
			if round > 0 { // round 0 is a warm-up
				all[v.name] = append(all[v.name], s)
			}
		}
	}
	return all, nil
}

func (v variant) run(ctx context.Context, ops, workers int) (sample, error) {
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu := processCPU()
	took := make([][]time.Duration, workers)
	errs := make([]error, workers)
	began := time.Now()
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			for range ops / workers {
				start := time.Now()
				if errs[w] = v.op(ctx, w); errs[w] != nil {
					return
				}
				took[w] = append(took[w], time.Since(start))
			}
		})
	}
	group.Wait()
	whole := time.Since(began)
	runtime.ReadMemStats(&after)
	for _, err := range errs {
		if err != nil {
			return sample{}, err
		}
	}
	every := slices.Concat(took...)
	slices.Sort(every)
	n := float64(len(every))
	return sample{
		median:     every[len(every)/2],
		perSecond:  n / whole.Seconds(),
		mallocs:    float64(after.Mallocs-before.Mallocs) / n,
		processCPU: float64((processCPU() - cpu).Microseconds()) / n,
	}, nil
}

// ratios formats the median, minimum and maximum of a metric's per-round ratio to the baseline.
func ratios(all map[string][]sample, name, baseline string, figure func(sample) float64) string {
	var list []float64
	for i, s := range all[name] {
		if i < len(all[baseline]) {
			list = append(list, figure(s)/figure(all[baseline][i]))
		}
	}
	return spread(list)
}

func spread(list []float64) string {
	if len(list) == 0 {
		return "-"
	}
	slices.Sort(list)
	return fmt.Sprintf("%.2f (%.2f-%.2f)", list[len(list)/2], list[0], list[len(list)-1])
}

func table(head string, rows [][]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s |\n|%s\n", head, strings.Repeat("---|", strings.Count(head, "|")+1))
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	return b.String()
}

// median returns the median of the rounds' medians.
func median(samples []sample) time.Duration {
	list := make([]time.Duration, 0, len(samples))
	for _, s := range samples {
		list = append(list, s.median)
	}
	slices.Sort(list)
	return list[len(list)/2]
}
