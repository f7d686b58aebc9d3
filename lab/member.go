//go:build linux

package lab

import (
	"context"
	"errors"
	"sync"
	"time"
)

// member is one worker of a crew, over the lives of its processes.
type member struct {
	*crew
	number int
	life   int
	stands chan stand // taken by who wants the worker to wait there

	mu      sync.Mutex
	process *process
	last    error // of the newest section; nil when it was a good one
}

func (m *member) note(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = err
}

// trouble is what the workers have, "" for none.
func (c *crew) trouble() string {
	for _, m := range c.members {
		m.mu.Lock()
		err := m.last
		m.mu.Unlock()
		if err != nil {
			return ": " + lastLine(err.Error())
		}
	}
	return ""
}

// stand is a worker that has looked whether it holds the lock, and is about to write.
type stand struct {
	*member
	asked time.Duration // when it began to ask for the lock
	goOn  chan struct{} // closed to let it write
}

// rest is how long a worker does without the lock after each turn.
const rest = 20 * time.Millisecond

// work repeats sections until no more shall begin.
func (m *member) work(ctx context.Context) {
	defer m.retire(ctx)
	for {
		select {
		case <-m.stop:
			return
		case <-ctx.Done():
			return
		default:
		}
		err := m.section(ctx)
		if errors.Is(err, errEnded) {
			m.dismiss()
		}
		m.note(err)
		_ = sleepUntil(ctx, time.Now().Add(rest)) // the loop looks at ctx
	}
}

// retire lets the present process give back what it holds.
func (m *member) retire(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	if p := m.present(); p != nil && p.end(ctx) == nil {
		m.employ(nil)
	}
	m.dismiss()
}

// dismiss ends the present process at once.
func (m *member) dismiss() {
	if p := m.present(); p != nil {
		p.kill()
		m.employ(nil)
	}
}

func (m *member) present() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process
}

func (m *member) employ(p *process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.process = p
}

// section is one turn with the lock: acquire, read, look, write, release. Its errors are
// those of servers that are away, as faults make them.
func (m *member) section(ctx context.Context) error {
	p := m.present()
	if p == nil {
		var err error
		if p, err = m.start(ctx); err != nil {
			return err
		}
		m.employ(p)
	}
	asked := m.clock.Now()
	if _, err := p.do(ctx, stepAcquire); err != nil {
		return err
	}
	workErr := m.update(ctx, p, asked)
	if errors.Is(workErr, errEnded) || ctx.Err() != nil {
		return errors.Join(workErr, errEnded)
	}
	_, err := p.do(ctx, stepRelease)
	return errors.Join(workErr, err)
}

func (m *member) update(ctx context.Context, p *process, asked time.Duration) error {
	if _, err := p.do(ctx, stepRead); err != nil {
		return err
	}
	e, err := p.do(ctx, stepCheck)
	if err != nil || !e.Held {
		return err
	}
	s := stand{m, asked, make(chan struct{})}
	select {
	case m.stands <- s:
		select {
		case <-s.goOn:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if m.Heeds && !p.stopped.Swap(false) {
			if e, err := p.do(ctx, stepCheck); err != nil || !e.Held {
				return err
			}
		}
	default: // nobody wants it to wait
	}
	if e, err = p.do(ctx, stepWrite); err == nil && e.Refused == "" {
		m.wrote(m.number)
	}
	return err
}

func (m *member) start(ctx context.Context) (*process, error) {
	m.life++
	o := orders{
		Coordinator: m.site.Coordinator(m.number), Storage: m.site.Storage(m.number), Prefix: m.lab.prefix, Protection: m.Protection,
		Lock: m.lock, Worker: m.number, TTL: m.TTL, Workload: m.Workload, Amount: 1, Seed: m.Seed, Life: m.life, Clock: m.clock,
	}
	ctx, cancel := context.WithTimeout(ctx, 2*stepLimit)
	defer cancel()
	return m.lab.nursery.startWorker(ctx, m.Worker, m.WorkerEnv, o, m.saw)
}
