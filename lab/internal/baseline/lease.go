package baseline

import (
	"context"
	"crypto/rand"
	"sync"
	"time"
)

// A Lock provides the atomic steps of one baseline lock.
type Lock interface {
	// TryAcquire is the equivalent of Redis's SET NX PX.
	TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error)
	// NextToken is the equivalent of INCR.
	NextToken(ctx context.Context) (int64, error)
	// Renew extends the lock and reports whether owner still held it.
	Renew(ctx context.Context, owner string, ttl time.Duration) (bool, error)
	Release(ctx context.Context, owner string) error
}

// A Lease is a held Lock that is renewed in the background.
type Lease struct {
	lock  Lock
	owner string
	ttl   time.Duration

	mu       sync.Mutex
	deadline time.Time

	stop context.CancelFunc
	done chan struct{}
}

// Acquire polls until it gets the lock, a request fails or ctx is done.
func Acquire(ctx context.Context, lock Lock, ttl time.Duration) (*Lease, error) {
	l := &Lease{lock: lock, owner: rand.Text(), ttl: ttl, done: make(chan struct{})}
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		sent := time.Now()
		ok, err := lock.TryAcquire(ctx, l.owner, ttl)
		if err != nil {
			return nil, err
		}
		if ok {
			l.deadline = sent.Add(ttl)
			beat, stop := context.WithCancel(context.WithoutCancel(ctx))
			l.stop = stop
			go l.heartbeat(beat)
			return l, nil
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (l *Lease) heartbeat(ctx context.Context) {
	defer close(l.done)
	tick := time.NewTicker(l.ttl / 3)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		sent := time.Now()
		ok, err := l.lock.Renew(ctx, l.owner, l.ttl)
		if err != nil {
			continue // the deadline passes if no later renewal succeeds
		}
		l.mu.Lock()
		l.deadline = sent.Add(l.ttl)
		if !ok {
			l.deadline = sent
		}
		l.mu.Unlock()
		if !ok {
			return
		}
	}
}

// Held reports whether the lease is still valid by the local clock.
func (l *Lease) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Now().Before(l.deadline)
}

// Release stops renewal and releases the lock.
func (l *Lease) Release(ctx context.Context) error {
	l.stop()
	<-l.done
	return l.lock.Release(ctx, l.owner)
}
