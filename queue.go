package piton

import (
	"context"
	"slices"
	"sync"
)

// A localQueue orders the goroutines of one Locker that wait for the same lock. Only the one at
// the front contacts the coordinator, so its load does not grow with their number.
type localQueue struct {
	mu      sync.Mutex
	waiters map[string][]*ticket // by lock name, in arrival order
}

// A ticket is a waiter's position in a localQueue.
type ticket struct {
	lock    string
	atFront chan struct{} // closed when the ticket reaches the front
	wake    chan struct{} // receives when one of this Locker's leases on the lock ends
}

// join blocks until the caller is at the front and returns a ticket to pass to leave. It returns
// nil if ctx is done or closing is closed first.
func (q *localQueue) join(ctx context.Context, closing <-chan struct{}, lock string) *ticket {
	t := &ticket{lock: lock, atFront: make(chan struct{}), wake: make(chan struct{}, 1)}
	q.mu.Lock()
	if q.waiters == nil {
		q.waiters = map[string][]*ticket{}
	}
	q.waiters[lock] = append(q.waiters[lock], t)
	if q.waiters[lock][0] == t {
		close(t.atFront)
	}
	q.mu.Unlock()
	select {
	case <-t.atFront:
		return t
	case <-ctx.Done():
	case <-closing:
	}
	q.leave(t)
	return nil
}

func (q *localQueue) leave(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	waiters := q.waiters[t.lock]
	i := slices.Index(waiters, t)
	waiters = slices.Delete(waiters, i, i+1)
	if len(waiters) == 0 {
		delete(q.waiters, t.lock)
		return
	}
	q.waiters[t.lock] = waiters
	if i == 0 {
		close(waiters[0].atFront)
	}
}

// notify tells the first waiter that the lock may be free.
func (q *localQueue) notify(lock string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if waiters := q.waiters[lock]; len(waiters) > 0 {
		select {
		case waiters[0].wake <- struct{}{}:
		default:
		}
	}
}
