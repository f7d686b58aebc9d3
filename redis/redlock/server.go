package redlock

import (
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

const (
	lanesPerServer = 16  // concurrent calls to one server
	maxLaneBacklog = 256 // calls queued in one lane
)

var seed = maphash.MakeSeed()

// server is one Redis server. It has its own request queues (lanes), so a hung server delays no
// other. All calls for a lock use the same lane, so a release cannot overtake the acquire it
// undoes.
type server struct {
	name   string
	client redis.UniversalClient
	late   atomic.Bool // a caller stopped waiting for it, and no call has finished since
	lanes  [lanesPerServer]lane
}

// wrap prefixes a non-nil err with the server's name.
func (s *server) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", s.name, err)
}

func laneOf(lock string) uint64 { return maphash.String(seed, lock) % lanesPerServer }

// lane runs functions one at a time, in order. It has a goroutine only while there is work.
type lane struct {
	mu      sync.Mutex
	waiting []func()
	running bool
}

// enqueue schedules f and reports whether the lane had room for it.
func (l *lane) enqueue(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) >= maxLaneBacklog {
		return false
	}
	l.waiting = append(l.waiting, f)
	if !l.running {
		l.running = true
		go l.run()
	}
	return true
}

func (l *lane) run() {
	for {
		l.mu.Lock()
		if len(l.waiting) == 0 {
			l.running, l.waiting = false, nil
			l.mu.Unlock()
			return
		}
		f := l.waiting[0]
		l.waiting = l.waiting[1:]
		l.mu.Unlock()
		f()
	}
}

// taskCounter is like a sync.WaitGroup whose wait can be used in a select.
type taskCounter struct {
	mu   sync.Mutex
	n    int
	zero chan struct{} // closed when n reaches 0; nil without waiters
}

func (c *taskCounter) add(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n += n; c.n == 0 && c.zero != nil {
		close(c.zero)
		c.zero = nil
	}
}

// idle returns a channel that is closed once no tasks are running.
func (c *taskCounter) idle() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.zero == nil {
		c.zero = make(chan struct{})
	}
	zero := c.zero
	if c.n == 0 {
		close(zero)
		c.zero = nil
	}
	return zero
}
