package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Fault is a kind of failure that a simulation can inject.
type Fault string

// The supported faults.
const (
	Drop      Fault = "drop"      // requests or responses are lost
	Delay     Fault = "delay"     // requests or responses take up to two TTLs
	Duplicate Fault = "duplicate" // requests arrive a second time
	Partition Fault = "partition" // a process temporarily cannot reach any server
	Freeze    Fault = "freeze"    // a process pauses
	Crash     Fault = "crash"     // a process dies and is replaced
	Drift     Fault = "drift"     // the coordinator's clock runs up to 0.9% fast or slow
	ClockJump Fault = "jump"      // the coordinator's clock jumps forward or back
	Wipe      Fault = "wipe"      // the coordinator loses its data
)

// Faults lists every fault.
var Faults = []Fault{Drop, Delay, Duplicate, Partition, Freeze, Crash, Drift, ClockJump, Wipe}

// A Plan holds the parameters of one simulation.
type Plan struct {
	Seed      uint64
	Processes int           // 1 to 9
	Workers   int           // per process, 1 to 9
	Locks     int           // 1 to 9
	Storages  int           // 1 to 9
	TTL       time.Duration // each process uses between one and two times this TTL
	Time      time.Duration // how long workers run and faults are injected
	Faults    []Fault
}

// NewPlan derives a plan from seed. Most plans are short, with two processes and many faults,
// which finds bugs with the fewest requests. One in a hundred is larger and longer.
func NewPlan(seed uint64) Plan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := Plan{Seed: seed, Processes: 2, Workers: 1 + rng.IntN(2), Locks: 1, Storages: 1 + rng.IntN(2), TTL: time.Second, Time: 5 * time.Second}
	if seed%100 == 99 {
		p.Processes, p.Workers, p.Locks = 2+rng.IntN(3), 2, 1+rng.IntN(2)
		p.TTL, p.Time = time.Duration(2+rng.IntN(8))*time.Second, time.Minute
	}
	for _, f := range Faults {
		if rng.IntN(5) < 2 {
			p.Faults = append(p.Faults, f)
		}
	}
	return p
}

func (p Plan) has(f Fault) bool { return slices.Contains(p.Faults, f) }

// String formats p in the syntax that [ParsePlan] accepts.
func (p Plan) String() string {
	var faults []string
	for _, f := range p.Faults {
		faults = append(faults, string(f))
	}
	return fmt.Sprintf("seed=%d processes=%d workers=%d locks=%d storages=%d ttl=%v time=%v faults=%s",
		p.Seed, p.Processes, p.Workers, p.Locks, p.Storages, p.TTL, p.Time, strings.Join(faults, ","))
}

// ParsePlan parses the output of [Plan.String]. Omitted fields are derived from the seed.
func ParsePlan(text string) (Plan, error) {
	words := strings.Fields(text)
	if len(words) == 0 || !strings.HasPrefix(words[0], "seed=") {
		return Plan{}, fmt.Errorf("sim: the plan %q does not begin with seed=N", text)
	}
	seed, err := strconv.ParseUint(words[0][len("seed="):], 10, 64)
	if err != nil {
		return Plan{}, fmt.Errorf("sim: %s: %w", words[0], err)
	}
	p := NewPlan(seed)
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		number, err := strconv.Atoi(value)
		validCount := err == nil && number >= 1 && number <= 9
		d, err := time.ParseDuration(value)
		validDuration := err == nil && d >= 100*time.Millisecond && d <= time.Hour
		switch {
		case name == "processes" && validCount:
			p.Processes = number
		case name == "workers" && validCount:
			p.Workers = number
		case name == "locks" && validCount:
			p.Locks = number
		case name == "storages" && validCount:
			p.Storages = number
		case name == "ttl" && validDuration:
			p.TTL = d
		case name == "time" && validDuration:
			p.Time = d
		case name == "faults":
			p.Faults = nil
			for f := range strings.SplitSeq(value, ",") {
				if f != "" && !slices.Contains(Faults, Fault(f)) {
					return Plan{}, fmt.Errorf("sim: unknown fault %q; want some of %v", f, Faults)
				}
				if f != "" {
					p.Faults = append(p.Faults, Fault(f))
				}
			}
		default:
			return Plan{}, fmt.Errorf("sim: %q in the plan; want processes, workers, locks or storages from 1 to 9, ttl or time from 100ms to 1h, or faults", word)
		}
	}
	return p, nil
}

// Shrink greedily reduces p for as long as fails returns true.
func (p Plan) Shrink(fails func(Plan) bool) Plan {
	for smaller := true; smaller; {
		smaller = false
		for _, q := range p.smaller() {
			if fails(q) {
				p, smaller = q, true
				break
			}
		}
	}
	return p
}

// smaller returns the variants of p that have one parameter reduced.
func (p Plan) smaller() (plans []Plan) {
	less := func(change func(q *Plan)) {
		q := p
		change(&q)
		plans = append(plans, q)
	}
	for i := range p.Faults {
		less(func(q *Plan) { q.Faults = slices.Delete(slices.Clone(p.Faults), i, i+1) })
	}
	if p.Time > p.TTL {
		less(func(q *Plan) { q.Time = p.Time / 2 })
		less(func(q *Plan) { q.Time = p.Time * 9 / 10 })
	}
	if p.Processes > 1 {
		less(func(q *Plan) { q.Processes-- })
	}
	if p.Workers > 1 {
		less(func(q *Plan) { q.Workers-- })
	}
	if p.Locks > 1 {
		less(func(q *Plan) { q.Locks-- })
	}
	if p.Storages > 1 {
		less(func(q *Plan) { q.Storages-- })
	}
	return plans
}
