//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton/lab/internal/history"
)

// Scenario is a way in which two workers come to believe in one lock.
type Scenario string

// The scenarios.
const (
	Phantom  Scenario = "phantom"   // the holder is paused between its check and its write
	ReadHole Scenario = "read-hole" // the old holder writes between the new one's read and its first write
	Twin     Scenario = "twin"      // the coordinator lost its counter: two holders, one number
)

// Scenarios lists them in the order of the report.
var Scenarios = []Scenario{Phantom, ReadHole, Twin}

// Story says in one sentence what happens.
func (s Scenario) Story() string {
	switch s {
	case Phantom:
		return "Worker 1 is paused between its check and its write; worker 2 does its work meanwhile."
	case ReadHole:
		return "Worker 1 wakes up and writes between worker 2's read and worker 2's first write."
	case Twin:
		return "The coordinator loses the lock and its counter while worker 1 holds it; worker 2 comes at once."
	}
	return ""
}

// Protection is what stands between a late write and the data.
type Protection string

// The protections.
const (
	None    Protection = "none"    // SET NX PX and a check in memory
	Compare Protection = "compare" // and the storage accepts last_fencing_token < token
	Sealed  Protection = "sealed"  // Piton: Acquire seals the storage, the storage decides
)

// Protections lists them in the order of the report.
var Protections = []Protection{None, Compare, Sealed}

// Story says what the protection consists of.
func (p Protection) Story() string {
	switch p {
	case None:
		return "SET NX PX, and a look at the clock before the write"
	case Compare:
		return "a counter as token, and WHERE last_fencing_token < token"
	case Sealed:
		return "Piton: the storage is sealed before the lease is used"
	}
	return ""
}

// amounts are what worker 1 and worker 2 add.
var amounts = [3]int{0, 100, 25}

// overhang is how much longer than its lease a worker is paused at least.
const overhang = 25 * time.Millisecond

// round is one play of one scenario under one protection.
type round struct {
	scenario   Scenario
	protection Protection
	lock       string
	number     int // another one for each round of the laboratory
	lab        *laboratory
	clock      history.Clock
	began      time.Duration // when both workers were there
	paused     time.Duration

	mu     sync.Mutex
	events history.History
}

func (r *round) saw(e history.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

// fault notes one, and its end if it is the second with its words.
func (r *round) fault(k history.Kind, to, words string, forgets bool) {
	r.saw(history.Event{At: r.clock.Now(), Process: history.Lab, To: to, Kind: k, Call: fmt.Sprint(words, " ", r.number), Lock: r.lock, Text: words, Forgets: forgets})
}

// outcome is what a round showed.
type outcome struct {
	Counts
	paused  time.Duration
	history history.History
	served  bool // the rightful holder's write was accepted
}

// play runs the round. An error means that it could not be played as written,
// not that something was found.
func (r *round) play(ctx context.Context) (*outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*r.lab.TTL+2*stepLimit)
	defer cancel()
	if err := r.lab.store.open(ctx, r.lock, account); err != nil {
		return nil, err
	}
	var workers [3]*process
	for n := 1; n <= 2; n++ {
		p, err := r.lab.start(ctx, r, n)
		if err != nil {
			return nil, err
		}
		defer p.kill()
		workers[n] = p
	}
	r.began = r.clock.Now()
	if err := r.act(ctx, workers[1], workers[2]); err != nil {
		workers[1].kill()
		workers[2].kill()
		return r.breach(ctx, err)
	}
	for _, p := range workers[1:] {
		if err := p.end(ctx); err != nil {
			return nil, err
		}
	}
	return r.judge(ctx)
}

// act is the script.
func (r *round) act(ctx context.Context, w1, w2 *process) error {
	if err := r.steps(ctx, w1, stepAcquire, stepRead, stepCheck); err != nil {
		return err
	}
	// Worker 1 waits for its next step. It is stopped, and finds the step in its
	// pipe when it goes on: the pause is exactly between the check and the write.
	if err := r.lab.stop(ctx, w1); err != nil {
		return err
	}
	stopped := time.Now()
	r.fault(history.FaultBegins, processName(1), "SIGSTOP", false)
	if err := w1.tell(stepWrite); err != nil {
		return err
	}
	if r.scenario == Twin {
		r.fault(history.FaultBegins, history.Coordinator, "memory lost", true)
		if err := r.lab.forget(ctx, r.lock); err != nil {
			return err
		}
		r.fault(history.FaultEnds, history.Coordinator, "memory lost", true)
	}
	if err := r.steps(ctx, w2, stepAcquire, stepRead, stepCheck); err != nil {
		return err
	}
	if r.scenario == Phantom {
		if err := r.steps(ctx, w2, stepWrite, stepRelease); err != nil {
			return err
		}
	}
	if err := sleepUntil(ctx, stopped.Add(r.lab.TTL+overhang)); err != nil {
		return err
	}
	// Noted before it is done: worker 1 may report faster than this goes on.
	r.paused = time.Since(stopped)
	r.fault(history.FaultEnds, processName(1), "SIGSTOP", false)
	if err := w1.resume(); err != nil {
		return err
	}
	if _, err := w1.await(ctx, stepWrite); err != nil {
		return err
	}
	if r.scenario != Phantom {
		if err := r.steps(ctx, w2, stepWrite, stepRelease); err != nil {
			return err
		}
	}
	return r.steps(ctx, w1, stepRelease)
}

func (r *round) steps(ctx context.Context, p *process, steps ...string) error {
	for _, step := range steps {
		answer, err := p.do(ctx, step)
		if err != nil {
			return err
		}
		if step == stepCheck && !answer.Held {
			return fmt.Errorf("worker %d no longer held the lock at its check: the machine is too slow for a TTL of %v", p.worker, r.lab.TTL)
		}
	}
	return nil
}

// judge reads back what the storage has and counts.
func (r *round) judge(ctx context.Context) (*outcome, error) {
	if r.paused < r.lab.TTL {
		return nil, fmt.Errorf("the pause of %v did not outlast the TTL of %v", r.paused, r.lab.TTL)
	}
	story, err := r.lab.store.story(ctx, r.lock, r.clock)
	if err != nil {
		return nil, err
	}
	o, doubt := r.outcome(story)
	if doubt != "" {
		return nil, fmt.Errorf("%w: %s", errUnsound, doubt)
	}
	return o, nil
}

// outcome counts, with what the storage tells; doubt is why the counts may be wrong.
func (r *round) outcome(story history.History) (o *outcome, doubt string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	play := history.Play{History: append(r.events, story...)}
	for i := range play.History {
		if e := &play.History[i]; e.Seq == 0 { // lines of the journal have no time
			e.At -= r.began
		}
	}
	play.Findings = history.Check(play.History)
	for _, f := range play.Findings {
		if f.Law == "NoLostUpdate" {
			doubt = f.Reason
		}
	}
	n := play.Counts()
	o = &outcome{Counts: Counts{n.PhantomWrites, n.LostUpdates, n.RefusedWrites}, paused: r.paused, history: play.History}
	for _, e := range story {
		o.served = o.served || e.Kind == history.Commit && strings.HasPrefix(e.Call, "2.")
	}
	return o, doubt
}

// breach looks whether a round under Sealed that failed with err had let a
// phantom write through before: playing it again must not hide that.
func (r *round) breach(ctx context.Context, err error) (*outcome, error) {
	if r.protection != Sealed {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepLimit)
	defer cancel()
	story, readErr := r.lab.store.story(ctx, r.lock, r.clock)
	if o, _ := r.outcome(story); o.PhantomWrites > 0 {
		return o, nil
	}
	return nil, errors.Join(err, readErr)
}

// errUnsound is a history that contradicts itself. Playing the round again
// would hide it.
var errUnsound = errors.New("the round's history contradicts itself")

func sleepUntil(ctx context.Context, t time.Time) error {
	timer := time.NewTimer(time.Until(t))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
