package locktest_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
)

// queuer adds a queue, with an optional bug, to memlock.
type queuer struct {
	*memlock.Coordinator
	bug string

	mu      sync.Mutex
	waiting map[string][]string           // holders by lock
	hints   map[string]chan time.Duration // by holder
}

func newQueuer(bug string) *queuer {
	return &queuer{Coordinator: memlock.New(), bug: bug, waiting: map[string][]string{}, hints: map[string]chan time.Duration{}}
}

func (q *queuer) Turns(_ context.Context, _, holder string) (<-chan time.Duration, func(), error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hints[holder] = make(chan time.Duration, 1)
	return q.hints[holder], func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.hints, holder)
	}, nil
}

func (q *queuer) notify(holder string, delay time.Duration) bool {
	hints := q.hints[holder]
	if hints == nil {
		return false
	}
	select {
	case earlier := <-hints:
		delay = min(delay, earlier)
	default:
	}
	hints <- delay
	return true
}

// offer grants a free lock to the next waiter, unless that is the caller.
func (q *queuer) offer(lock, caller string) {
	claim := time.Second
	if q.bug == "skips waiters early" {
		claim /= 2
	}
	for len(q.waiting[lock]) > 0 && q.bug != "ignores the queue" {
		at := 0
		if q.bug == "last come, first served" {
			at = len(q.waiting[lock]) - 1
		}
		next := q.waiting[lock][at]
		q.waiting[lock] = slices.Delete(q.waiting[lock], at, at+1)
		if next == caller {
			return
		}
		if q.notify(next, 0) {
			_, _ = q.Coordinator.Acquire(context.Background(), piton.Request{Lock: lock, Holder: next, TTL: claim})
			if rest := q.waiting[lock]; len(rest) > 0 && q.bug != "does not notify the second waiter" {
				q.notify(rest[0], claim)
			}
			return
		}
	}
}

func (q *queuer) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, held, _ := q.Get(ctx, r.Lock); !held && q.bug != "ignores the queue after expiry" {
		q.offer(r.Lock, r.Holder)
	}
	return q.Coordinator.Acquire(ctx, r)
}

func (q *queuer) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	g, err := q.Acquire(ctx, r)
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil && !slices.Contains(q.waiting[r.Lock], r.Holder) {
		q.waiting[r.Lock] = append(q.waiting[r.Lock], r.Holder)
	}
	return g, err
}

func (q *queuer) Release(ctx context.Context, g piton.Grant) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if g.Token == 0 && q.bug != "keeps canceled waiters" {
		q.waiting[g.Lock] = slices.DeleteFunc(q.waiting[g.Lock], func(h string) bool { return h == g.Holder })
	}
	err := q.Coordinator.Release(ctx, g)
	if err == nil {
		q.offer(g.Lock, "")
	}
	return err
}

func TestFairQueuePasses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		wantError(t, check(t, "FirstComeFirstServed", harness(newQueuer(""))).Err, "")
	})
}

func TestSuiteFindsQueueBugs(t *testing.T) {
	for bug, want := range map[string]string{
		"last come, first served":           "waiter 3 out of turn: succeeded",
		"ignores the queue":                 "a newcomer while others wait: succeeded",
		"does not notify the second waiter": "waiter 2 was not notified",
		"keeps canceled waiters":            "waiter 3 was not notified",
		"ignores the queue after expiry":    "waiter 2 after the holder crashed: succeeded",
		"skips waiters early":               "2 waiters were skipped after only",
	} {
		t.Run(bug, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				wantError(t, check(t, "FirstComeFirstServed", harness(newQueuer(bug))).Err, want)
			})
		})
	}
}
