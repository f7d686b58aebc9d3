// Package sim tests the real Locker in virtual time against a simulated coordinator, storage and
// network. It injects the faults of a [Plan] and checks Piton's guarantees at every step. Runs are
// seeded, so failures can be reproduced:
//
//	go test ./internal/sim -seeds 10000
//	go test ./internal/sim -plan 'seed=7 faults=delay,freeze' -v
//
// The simulated parts are minimal implementations of the Coordinator and Guard contracts.
// Packages locktest and guardtest check the real drivers against the same contracts.
package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/clock"
)

// A Result is the outcome of one simulation.
type Result struct {
	Plan      Plan
	Violation string // name of the first guarantee violated, or ""
	Trace     string // the violation and the events that led to it
	Steps     int    // requests that reached a server
	Writes    int    // writes that storage accepted
	events    []event
}

// A world is the state of one simulation. Its mutex also guards the server, the storages and the
// processes, which makes each server step atomic.
type world struct {
	plan      Plan
	startTime time.Time
	running   sync.WaitGroup

	mu           sync.Mutex
	rng          *rand.Rand
	server       *server
	storages     []*storage
	processes    []*process                // including crashed ones
	disturbedAt  time.Duration             // the server's latest data loss or clock jump, or -1
	tokens       map[string]piton.Token    // by lock: highest token since the latest data loss
	leases       map[string][]*piton.Lease // by lock: leases returned to workers
	firstGranted map[string]time.Duration  // by holder
	working      map[string]bool           // by holder: in the critical section
	Result
}

// An event is one line of the trace.
type event struct {
	at      time.Duration
	process int
	action  string
	fence   piton.Fence
	value   int
	err     error
}

func (e event) String() string {
	s := fmt.Sprintf("%10s  process %d  %-9s", e.at.Round(10*time.Microsecond), e.process, e.action)
	if e.fence.Lock != "" {
		s += fmt.Sprintf(" %s, token %d", e.fence.Lock, e.fence.Token)
	}
	if e.value > 0 {
		s += fmt.Sprintf(", value %d", e.value)
	}
	if e.err != nil {
		s += ": " + e.err.Error()
	}
	return s
}

func newWorld(p Plan) *world {
	w := &world{
		plan:         p,
		startTime:    time.Now(),
		rng:          rand.New(rand.NewPCG(p.Seed, 2)),
		disturbedAt:  -1,
		tokens:       map[string]piton.Token{},
		leases:       map[string][]*piton.Lease{},
		firstGranted: map[string]time.Duration{},
		working:      map[string]bool{},
		Result:       Result{Plan: p},
	}
	w.server = newServer(w)
	if p.has(Drift) {
		w.server.rate += (w.rng.Float64()*2 - 1) * 0.009
	}
	for range p.Storages {
		w.storages = append(w.storages, newStorage())
	}
	return w
}

// Run simulates a plan in a synctest bubble.
func Run(t *testing.T, p Plan) (r Result) {
	clock.Repeatable()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(p)
		for range p.Processes {
			w.startProcess()
		}
		w.running.Go(w.injectFaults)
		w.running.Wait()
		w.checkProgress()
		r = w.checkFinalState()
	})
	return r
}

func (w *world) now() time.Duration { return time.Since(w.startTime) }

// record appends an event to the trace. The caller holds w.mu.
func (w *world) record(p *process, action string, f piton.Fence, value int, err error) {
	w.events = append(w.events, event{w.now(), p.number, action, f, value, err})
}

// violated records a violation along with the lock's most recent events. The caller holds w.mu.
func (w *world) violated(guarantee, lock, format string, args ...any) {
	if w.Violation != "" {
		return // later violations may be consequences of the first
	}
	var trace strings.Builder
	fmt.Fprintf(&trace, "%s violated after %v: %s\n", guarantee, w.now(), fmt.Sprintf(format, args...))
	var lines []event
	for _, e := range w.events {
		if e.fence.Lock == lock || e.fence.Lock == "" {
			lines = append(lines, e)
		}
	}
	for _, e := range lines[max(0, len(lines)-25):] {
		fmt.Fprintln(&trace, e)
	}
	w.Violation, w.Trace = guarantee, trace.String()
}

// startProcess starts a process whose driver implements a random set of optional interfaces.
// Once the simulation is running, the caller must hold w.mu.
func (w *world) startProcess() {
	p := &process{w: w, number: len(w.processes) + 1}
	p.ttl = w.plan.TTL * time.Duration(2+w.rng.IntN(3)) / 2
	var guards []piton.Guard
	for _, s := range w.storages {
		p.guards = append(p.guards, guard{p, s})
		guards = append(guards, guard{p, s})
	}
	var driver piton.Coordinator
	switch w.rng.IntN(8) {
	case 0:
		driver = client{p} // waiters poll
	case 1, 2, 3:
		driver = watcher{client{p}}
	case 4:
		driver = batcher{watcher{client{p}}}
	default:
		driver = queuer{batcher{watcher{client{p}}}}
	}
	locker, err := piton.New(driver, piton.WithTTL(p.ttl), piton.WithGuards(guards...))
	if err != nil {
		panic(err) // the options are constant
	}
	p.locker = locker
	w.processes = append(w.processes, p)
	for n := range w.plan.Workers {
		w.running.Go((&worker{p, rand.New(rand.NewPCG(w.plan.Seed, uint64(100*p.number+n)))}).run)
	}
}

// injectFaults injects faults at random times. beginWork injects more right after an acquisition,
// when they do the most harm.
func (w *world) injectFaults() {
	for {
		w.mu.Lock()
		d := time.Duration(w.rng.Int64N(int64(w.plan.Time / 2)))
		w.mu.Unlock()
		time.Sleep(d)
		if w.now() >= w.plan.Time {
			return
		}
		w.mu.Lock()
		w.injectFault(w.processes[w.rng.IntN(len(w.processes))])
		w.mu.Unlock()
	}
}

// injectFault applies one of the plan's faults to p or the server. The caller holds w.mu.
func (w *world) injectFault(p *process) {
	if len(w.plan.Faults) == 0 || w.now() >= w.plan.Time {
		return
	}
	until := w.now() + time.Duration(w.rng.Int64N(int64(3*p.ttl)))
	fault := w.plan.Faults[w.rng.IntN(len(w.plan.Faults))]
	switch fault {
	case Partition:
		p.partitionedUntil = until
	case Freeze:
		p.frozenUntil = until
	case Crash:
		if p.crashed {
			return
		}
		p.crashed = true
		w.startProcess()
	case ClockJump:
		w.server.offset = time.Duration(w.rng.Int64N(int64(4 * w.plan.TTL)))
		w.disturbedAt = w.now()
	case Wipe:
		clear(w.server.grants)
		clear(w.server.last)
		clear(w.server.queues)
		clear(w.tokens)
		w.disturbedAt = w.now()
	default: // applied per request by planDelivery, or for the whole run
		return
	}
	w.record(p, string(fault), piton.Fence{}, 0, nil)
}

// checkExclusive checks that all other leases on the lock were canceled before f was granted.
// Leases that predate a data loss or clock jump on the server are exempt.
func (w *world) checkExclusive(f piton.Fence) {
	live := w.leases[f.Lock][:0]
	for _, l := range w.leases[f.Lock] {
		if l.Context().Err() != nil {
			continue
		}
		live = append(live, l)
		if l.Fence().Holder != f.Holder && w.firstGranted[l.Fence().Holder] > w.disturbedAt {
			w.violated("LostBeforeExpired", f.Lock, "token %d granted while token %d is valid for another %v", f.Token, l.Token(), time.Until(l.Until()))
		}
	}
	w.leases[f.Lock] = live
}

// settleTime is long enough for every delayed request to arrive and for any grant it creates to
// expire, even if the clock jumps back. Each of the three takes at most four times p.TTL.
func (p Plan) settleTime() time.Duration { return 12*p.TTL + 10*time.Second }

// checkProgress checks that, once the faults stop, every live process can acquire every lock and
// every Locker closes.
func (w *world) checkProgress() {
	for _, p := range w.processes {
		p.waitWhileFrozen()
		time.Sleep(p.partitionedUntil - w.now())
		for n := range w.plan.Locks {
			if p.crashed {
				break
			}
			if err := p.acquireAndRelease(lockName(n)); err != nil {
				p.violated("Progress", lockName(n), "process %d, after the last fault: %v", p.number, err)
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), w.plan.settleTime())
	defer cancel()
	for _, p := range w.processes {
		if err := p.locker.Close(ctx); err != nil {
			p.violated("NothingLeft", "", "%v", err)
		}
	}
	time.Sleep(w.plan.settleTime())
}

func (p *process) acquireAndRelease(lock string) error {
	ctx, cancel := context.WithTimeout(context.Background(), p.w.plan.settleTime())
	defer cancel()
	lease, err := p.locker.Acquire(ctx, lock)
	if err != nil {
		return err
	}
	return lease.Release(context.Background())
}

// checkFinalState checks that no lock is still held and no acknowledged write is missing.
func (w *world) checkFinalState() Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	for lock := range w.server.grants {
		if g, held := w.server.current(lock); held {
			w.violated("NothingLeft", lock, "token %d is still held", g.Token)
		}
	}
	for _, s := range w.storages {
		for lock, value := range s.values {
			w.Writes += value
			if s.acked[lock] > value {
				w.violated("StorageDecides", lock, "%d writes were acknowledged, and the value is %d", s.acked[lock], value)
			}
		}
	}
	return w.Result
}

func lockName(n int) string { return string(rune('a' + n)) }
