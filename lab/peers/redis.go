package peers

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/pitonlock/piton/lab"
	"github.com/redis/go-redis/v9"
)

// renew calls extend every TTL/3 until the lock is lost or stop is called. Both Redis libraries
// leave renewal to the caller.
func renew(ttl time.Duration, extend func(context.Context) (lost bool)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(ttl / 3)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if extend(ctx) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// openRedsync uses redsync on a single server, and checks the lease with Mutex.Until.
func openRedsync(url, lock string, ttl time.Duration) (func(context.Context) (*lab.PeerLease, error), error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	rs := redsync.New(goredis.NewPool(redis.NewClient(options)))
	return func(ctx context.Context) (*lab.PeerLease, error) {
		m := rs.NewMutex(lock, redsync.WithExpiry(ttl))
		if err := m.LockContext(ctx); err != nil {
			return nil, err
		}
		var until atomic.Pointer[time.Time]
		valid := m.Until()
		until.Store(&valid)
		stop := renew(ttl, func(ctx context.Context) bool {
			ok, err := m.ExtendContext(ctx)
			valid := m.Until()
			if !ok && err == nil { // the lock has another holder
				valid = time.Time{}
			}
			until.Store(&valid)
			return !ok && err == nil
		})
		return &lab.PeerLease{
			Held: func(context.Context) bool { return time.Now().Before(*until.Load()) },
			Release: func(ctx context.Context) error {
				stop()
				_, err := m.UnlockContext(ctx)
				return err
			},
		}, nil
	}, nil
}

// openRedislock uses bsm/redislock, and checks the lease by querying its TTL.
func openRedislock(url, lock string, ttl time.Duration) (func(context.Context) (*lab.PeerLease, error), error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	client := redislock.New(redis.NewClient(options))
	return func(ctx context.Context) (*lab.PeerLease, error) {
		l, err := client.Obtain(ctx, lock, ttl, &redislock.Options{RetryStrategy: redislock.LinearBackoff(50 * time.Millisecond)})
		if err != nil {
			return nil, err
		}
		stop := renew(ttl, func(ctx context.Context) bool { return l.Refresh(ctx, ttl, nil) == redislock.ErrNotObtained })
		return &lab.PeerLease{
			Held: func(ctx context.Context) bool {
				left, err := l.TTL(ctx)
				return err == nil && left > 0
			},
			Release: func(ctx context.Context) error {
				stop()
				return l.Release(ctx)
			},
		}, nil
	}, nil
}
