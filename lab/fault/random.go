package fault

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Random makes a plan of so many steps for so many workers, of faults that may be
// made here. The same r gives the same plan. Every step has a fault that lasts, or
// a worker that stands still, so that others get the lock meanwhile.
func Random(r *rand.Rand, steps, workers int, may func(Fault) bool) Plan {
	var calm, sudden []Fault
	for _, f := range every(workers) {
		switch {
		case !may(f):
		case f.Lasts():
			calm = append(calm, f)
		default:
			sudden = append(sudden, f)
		}
	}
	var p Plan
	for range steps {
		var s Step
		if len(calm) > 0 {
			s = append(s, vary(r, calm[r.IntN(len(calm))]))
		}
		if len(sudden) > 0 && r.IntN(2) == 0 {
			if f := sudden[r.IntN(len(sudden))]; len(s) == 0 || together(s[0], f) {
				s = append(s, vary(r, f))
				sudden = slices.DeleteFunc(sudden, func(other Fault) bool { return !after(f, other) })
			}
		}
		if len(s) > 0 {
			p = append(p, s)
		}
	}
	return p
}

// together reports whether sudden can come while calm lasts.
func together(calm, sudden Fault) bool {
	switch {
	case calm.Worker > 0 && sudden.Worker > 0: // only one at a time has the lock
		return false
	case calm.Target == Storage && calm.OnLink() && sudden.Worker > 0: // the dead write nothing that could be hit
		return false
	case calm.Target == Coordinator && !calm.OnLink() && sudden.Target == Coordinator: // it is away
		return false
	}
	return true
}

// after reports whether other can come after f. There is one replica, and its clock is its
// own: a lease from a clock that was ahead would last for minutes there.
func after(f, other Fault) bool {
	switch f.Kind {
	case Failover:
		return other.Kind != Failover && other.Kind != Skew
	case Skew:
		return other.Kind != Failover
	}
	return true
}

// every is one fault of each kind at each place.
func every(workers int) []Fault {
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
		for _, end := range []Party{Coordinator, Storage} {
			for _, k := range []Kind{Partition, Hole, LoseAnswers, Reset, Delay} {
				if k != Partition || n > 0 {
					all = append(all, Fault{Kind: k, Target: end, Worker: n, By: map[Kind]time.Duration{Delay: time.Millisecond}[k]})
				}
			}
		}
	}
	return all
}

func vary(r *rand.Rand, f Fault) Fault {
	switch f.Kind {
	case Delay:
		f.By = time.Duration(1+r.IntN(20)) * 100 * time.Millisecond
	case Skew:
		f.By = time.Duration(r.IntN(241)-120) * time.Second
		if f.By == 0 {
			f.By = time.Hour
		}
	}
	if f.Lasts() {
		f.For = time.Duration(5+r.IntN(40)) * 100 * time.Millisecond
	}
	return f
}
