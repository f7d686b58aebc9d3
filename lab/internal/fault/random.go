package fault

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Random generates a plan from the faults that allowed accepts. Each step has one lasting fault
// and, about half the time, an instantaneous one. The same r yields the same plan.
func Random(r *rand.Rand, steps, workers int, allowed func(Fault) bool) Plan {
	var lasting, instant []Fault
	for _, f := range allFaults(workers) {
		switch {
		case !allowed(f):
		case f.HasDuration():
			lasting = append(lasting, f)
		default:
			instant = append(instant, f)
		}
	}
	var p Plan
	for range steps {
		var s Step
		if len(lasting) > 0 {
			s = append(s, randomizeDurations(r, lasting[r.IntN(len(lasting))]))
		}
		if len(instant) > 0 && r.IntN(2) == 0 {
			if f := instant[r.IntN(len(instant))]; len(s) == 0 || canCombine(s[0], f) {
				s = append(s, randomizeDurations(r, f))
				instant = slices.DeleteFunc(instant, func(other Fault) bool { return !canFollow(f, other) })
			}
		}
		if len(s) > 0 {
			p = append(p, s)
		}
	}
	return p
}

// canCombine reports whether instant can be injected while lasting is active.
func canCombine(lasting, instant Fault) bool {
	switch {
	case lasting.Worker > 0 && instant.Worker > 0:
		return false // only one worker holds the lock
	case lasting.Target == Storage && lasting.IsNetwork() && instant.Worker > 0:
		return false // a killed worker sends no write to disrupt
	case lasting.Target == Coordinator && !lasting.IsNetwork() && instant.Target == Coordinator:
		return false // the coordinator is down
	}
	return true
}

// canFollow reports whether other may come after f. There is only one replica, and its clock is
// not skewed, so a lease from a skewed primary would last for minutes there.
func canFollow(f, other Fault) bool {
	switch f.Kind {
	case Failover:
		return other.Kind != Failover && other.Kind != Skew
	case Skew:
		return other.Kind != Failover
	}
	return true
}

// allFaults returns every kind of fault for every target.
func allFaults(workers int) []Fault {
	all := []Fault{
		{Kind: Pause, Target: Coordinator},
		{Kind: Pause, Target: Storage},
		{Kind: Kill, Target: Coordinator},
		{Kind: Kill, Target: Storage},
		{Kind: Flush, Target: Coordinator},
		{Kind: Evict, Target: Coordinator},
		{Kind: RestartEmpty, Target: Coordinator},
		{Kind: Failover, Target: Coordinator},
		{Kind: Skew, Target: Coordinator, By: time.Minute},
	}
	for n := 1; n <= workers; n++ {
		all = append(all, Fault{Kind: Pause, Target: Worker, Worker: n}, Fault{Kind: Kill, Target: Worker, Worker: n})
	}
	for n := range workers + 1 {
		for _, end := range []Target{Coordinator, Storage} {
			for _, k := range []Kind{Partition, Hole, DropResponses, Reset, Delay} {
				f := Fault{Kind: k, Target: end, Worker: n}
				if k == Delay {
					f.By = time.Millisecond
				}
				if k != Partition || n > 0 {
					all = append(all, f)
				}
			}
		}
	}
	return all
}

func randomizeDurations(r *rand.Rand, f Fault) Fault {
	switch f.Kind {
	case Delay:
		f.By = time.Duration(1+r.IntN(20)) * 100 * time.Millisecond
	case Skew:
		f.By = time.Duration(r.IntN(241)-120) * time.Second
		if f.By == 0 {
			f.By = time.Hour
		}
	}
	if f.HasDuration() {
		f.For = time.Duration(5+r.IntN(40)) * 100 * time.Millisecond
	}
	return f
}
