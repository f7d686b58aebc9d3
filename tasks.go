package piton

import "sync"

// A taskGroup counts what Locker.Close waits for: acquisitions, work functions, leases, releases
// and background cleanups. Unlike a sync.WaitGroup, it can be closed to new tasks.
type taskGroup struct {
	mu      sync.Mutex
	active  int
	closed  bool
	drained chan struct{} // closed once the group is closed and no task is active
}

// start adds a task unless the group is closed. If it returns true, the caller must call done.
func (g *taskGroup) start() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.active++
	return true
}

// startFollowUp is like start, for a task that completes an earlier one, such as a release.
// It fails only after the group has drained.
func (g *taskGroup) startFollowUp() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed && g.active == 0 {
		return false
	}
	g.active++
	return true
}

func (g *taskGroup) done() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.active--
	if g.closed && g.active == 0 {
		close(g.drained)
	}
}

// background runs f in a new goroutine as a follow-up task.
func (g *taskGroup) background(f func()) {
	tracked := g.startFollowUp()
	go func() {
		if tracked {
			defer g.done()
		}
		f()
	}()
}

// close makes start fail from now on and reports whether this is the first call.
func (g *taskGroup) close() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := !g.closed
	g.closed = true
	if first && g.active == 0 {
		close(g.drained)
	}
	return first
}
