//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
)

const (
	// leases is how many of them a fault lasts that does not say for how long.
	leases = 3
	// patience is how many of them others have to get the lock meanwhile.
	patience = 15
	// recovery is how long nobody may write after a fault, beside what a clock was set back.
	recovery = time.Minute
)

// errInterrupted is why a first step has shown nothing.
var errInterrupted = errors.New("it was interrupted before it was over")

// conduct makes the faults, each at the worst moment: when a worker, the one that it names or
// any, has looked whether it holds the lock and is about to write. That worker writes when
// the fault is over, and another has had its turn; only what breaks the way to the storage
// meets the write itself.
func (c *crew) conduct(ctx context.Context) error {
	steps := 0
	for {
		for _, s := range c.Faults {
			if err := c.play(ctx, s); err != nil {
				if ctx.Err() != nil && steps > 0 {
					return nil // what was played until then counts
				}
				if ctx.Err() != nil {
					err = errInterrupted
				}
				return fmt.Errorf("%s: %w", s, err)
			}
			if steps++; c.Progress != nil {
				c.Progress(steps, c.written())
			}
		}
		if c.clock.Now() >= c.Duration {
			return nil
		}
	}
}

// scene is one step of a plan that is played.
type scene struct {
	*crew
	fault.Step
	victim stand
	held   []stand // those who have not gone on
	began  time.Duration
	made   time.Duration // when all faults were there, from which they last
	ends   []ending
}

// ending ends a fault that lasts.
type ending struct {
	fault fault.Fault
	call  string
	end   func() error
}

func (c *crew) play(ctx context.Context, step fault.Step) error {
	for _, f := range step {
		if err := c.site.Prepare(f); err != nil {
			return err
		}
	}
	s := &scene{crew: c, Step: step}
	var err error
	if s.victim, err = c.await(ctx, victimOf(step), c.clock.Now()); err != nil {
		return err
	}
	s.held = []stand{s.victim}
	defer s.goOn()
	s.began = c.clock.Now()
	for _, f := range step {
		if err := s.begin(ctx, f); err != nil {
			return errors.Join(err, s.end(ctx))
		}
	}
	s.made = c.clock.Now()
	if meetsWrite(step) {
		s.goOn()
	}
	if err := s.end(ctx); err != nil {
		return err
	}
	if s.takesLease() && !c.awaitCommit(ctx, s.began, s.victim.number, patience*c.TTL) && ctx.Err() == nil {
		return fmt.Errorf("nobody else got the lock of worker %d, so that it changed nothing", s.victim.number)
	}
	s.goOn()
	limit := recovery
	for _, f := range step {
		limit += max(0, -f.By)
	}
	if !c.awaitCommit(ctx, c.clock.Now(), 0, limit) && ctx.Err() == nil {
		return fmt.Errorf("nobody could write for %v afterwards%s", limit, c.trouble())
	}
	return ctx.Err()
}

// victimOf is the worker that the step is about, 0 for any.
func victimOf(step fault.Step) int {
	for _, f := range step {
		if f.Worker > 0 {
			return f.Worker
		}
	}
	return 0
}

// meetsWrite reports whether the step breaks the way of a write, which has to be sent then.
func meetsWrite(step fault.Step) bool {
	return slices.ContainsFunc(step, func(f fault.Fault) bool { return f.Target == fault.Storage && f.OnLink() })
}

// takesLease reports whether a lease must end by the step. Whoever has written for how long
// may want less than that.
func (s *scene) takesLease() bool {
	takes := false
	for _, f := range s.Step {
		switch {
		case f.For > 0:
			return false
		case f.Target == fault.Storage, f.Kind == fault.LoseAnswers, f.Kind == fault.Skew && f.By < 0, f.Kind == fault.Delay && f.By < s.TTL:
		default:
			takes = true
		}
	}
	return takes
}

// await waits for worker n, or any for 0, to stand where it is about to write, in a section
// that began after that time.
func (c *crew) await(ctx context.Context, n int, after time.Duration) (stand, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, recovery, errors.New("it never had the lock"))
	defer cancel()
	any := make(chan stand)
	for _, m := range c.members {
		if n != 0 && m.number != n {
			continue
		}
		go func() {
			for {
				select {
				case s := <-m.stands:
					if s.asked < after {
						close(s.goOn)
						continue
					}
					select {
					case any <- s:
					case <-ctx.Done():
						close(s.goOn)
					}
				case <-ctx.Done():
				}
				return
			}
		}()
	}
	select {
	case s := <-any:
		return s, nil
	case <-ctx.Done():
		return stand{}, fmt.Errorf("worker %d could not be met: %w%s", n, context.Cause(ctx), c.trouble())
	}
}

// goOn lets those write who still stand.
func (s *scene) goOn() {
	for _, one := range s.held {
		close(one.goOn)
	}
	s.held = nil
}

// begin makes one fault, and notes it.
func (s *scene) begin(ctx context.Context, f fault.Fault) error {
	e := ending{fault: f, call: fmt.Sprint("fault ", s.clock.Now().Nanoseconds())}
	s.note(history.FaultBegins, e)
	var err error
	switch {
	case f.Target == fault.Worker:
		e.end, err = s.hit(ctx, f)
	case f.Kind == fault.Flush:
		err = s.flush(ctx)
	default:
		e.end, err = s.site.Begin(f)
	}
	if err != nil {
		return err
	}
	if f.Lasts() {
		s.ends = append(s.ends, e)
		return nil
	}
	s.note(history.FaultEnds, e)
	return nil
}

func (s *scene) note(k history.Kind, e ending) {
	to := string(e.fault.Target)
	if e.fault.Worker > 0 {
		to = processName(e.fault.Worker)
	}
	s.saw(history.Event{At: s.clock.Now(), Process: history.Lab, To: to, Kind: k, Call: e.call, Text: e.fault.String(), Forgets: e.fault.Forgets()})
}

// hit stops or kills a worker that is about to write.
func (s *scene) hit(ctx context.Context, f fault.Fault) (end func() error, err error) {
	if f.Worker != s.victim.number {
		other, err := s.await(ctx, f.Worker, 0)
		if err != nil {
			return nil, err
		}
		s.held = append(s.held, other)
	}
	i := slices.IndexFunc(s.held, func(one stand) bool { return one.number == f.Worker })
	if i < 0 {
		return nil, errors.New("that worker is hit already")
	}
	one := s.held[i]
	s.held = slices.Delete(s.held, i, i+1)
	defer close(one.goOn) // it finds the order to write in its pipe when it goes on
	p := one.present()
	if f.Kind == fault.Kill {
		p.kill()
		return nil, nil
	}
	return p.resume, s.lab.stop(ctx, p)
}

// flush makes the coordinator forget the lock, and sees that it has.
func (s *scene) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	if err := errors.Join(s.lab.server.forget(ctx, s.lock), s.lab.piton.Purge(ctx, s.lock)); err != nil {
		return err
	}
	if i, ok := s.lab.piton.Coordinator.(piton.Inspector); ok && s.Protection == Sealed {
		held, ok, err := i.Get(ctx, s.lock)
		if err == nil && ok && held.Owner == ownerName(s.victim.number) {
			err = errors.New("the coordinator still knows the lock")
		}
		return err
	}
	return nil
}

// end ends what lasts, in the order of its times. What hits one worker, and has no time of
// its own, comes last, when another worker has written, if one is left that can.
func (s *scene) end(ctx context.Context) error {
	lasts := func(e ending) time.Duration {
		if e.fault.For == 0 {
			return leases * s.TTL
		}
		return e.fault.For
	}
	forOthers := func(e ending) bool { return e.fault.For == 0 && e.fault.Worker > 0 && s.takesLease() }
	slices.SortStableFunc(s.ends, func(a, b ending) int {
		if forOthers(a) != forOthers(b) {
			return map[bool]int{true: 1, false: -1}[forOthers(a)]
		}
		return cmp.Compare(lasts(a), lasts(b))
	})
	hit := map[int]bool{}
	for _, e := range s.ends {
		if e.fault.Worker > 0 {
			hit[e.fault.Worker] = true
		}
	}
	var errs []error
	for _, e := range s.ends {
		if sleepUntil(ctx, time.Now().Add(s.made+lasts(e)-s.clock.Now())) == nil && forOthers(e) && len(hit) < s.Workers {
			s.awaitCommit(ctx, s.began, e.fault.Worker, patience*s.TTL)
		}
		delete(hit, e.fault.Worker)
		errs = append(errs, e.end())
		s.note(history.FaultEnds, e)
	}
	return errors.Join(errs...)
}
