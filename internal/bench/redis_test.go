package bench

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	bsm "github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis/rueidislock"

	"github.com/redis/rueidis"
)

const ttl = 30 * time.Second

func goRedis(t *testing.T, addr string) *redis.Client {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true, PoolSize: 100})
	t.Cleanup(func() { must(t, client.Close()) })
	return client
}

func locker(t *testing.T, c piton.Coordinator, opts ...piton.Option) *piton.Locker {
	t.Helper()
	l, err := piton.New(c, append([]piton.Option{piton.WithTTL(ttl)}, opts...)...)
	must(t, err)
	t.Cleanup(func() { must(t, l.Close(context.Background())) })
	return l
}

func pitonOnRedis(t *testing.T, addr string, opts ...piton.Option) *piton.Locker {
	t.Helper()
	c, err := redislock.New(goRedis(t, addr))
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return locker(t, c, opts...)
}

// The baseline is a minimal lock with a fencing token.
var (
	baselineLock   = redis.NewScript("if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return redis.call('INCR', KEYS[2]) end return 0")
	baselineUnlock = redis.NewScript("if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0")
)

func floorPair(ctx context.Context, c redis.UniversalClient, lock string) error {
	if err := floorTake(ctx, c, lock); err != nil {
		return err
	}
	return floorGive(ctx, c, lock)
}

func floorTake(ctx context.Context, c redis.UniversalClient, lock string) error {
	n, err := baselineLock.EvalSha(ctx, c, []string{"{" + lock + "}:l", "{" + lock + "}:t"}, "me", ttl.Milliseconds()).Int64()
	if err == nil && n == 0 {
		err = errors.New("the lock is not free")
	}
	return err
}

func floorGive(ctx context.Context, c redis.UniversalClient, lock string) error {
	return baselineUnlock.EvalSha(ctx, c, []string{"{" + lock + "}:l"}, "me").Err()
}

func take(ctx context.Context, l *piton.Locker, lock string) error {
	lease, err := l.TryAcquire(ctx, lock)
	if err != nil {
		return err
	}
	return lease.Release(ctx)
}

func name(prefix string, worker int) string { return fmt.Sprintf("%s %d", prefix, worker) }

func rueidisClient(t *testing.T, addr string) rueidis.Client {
	t.Helper()
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func floorPairByRueidis(ctx context.Context, c rueidis.Client, lock string) error {
	key, counter := "{"+lock+"}:l", "{"+lock+"}:t"
	n, err := c.Do(ctx, c.B().Evalsha().Sha1(baselineLock.Hash()).Numkeys(2).Key(key, counter).Arg("me", "30000").Build()).AsInt64()
	if err != nil || n == 0 {
		return fmt.Errorf("lock: %d, %v", n, err)
	}
	return c.Do(ctx, c.B().Evalsha().Sha1(baselineUnlock.Hash()).Numkeys(1).Key(key).Arg("me").Build()).Error()
}

// inGoroutine calls f the way the Locker calls a driver, so that the caller can abandon it.
func inGoroutine(ctx context.Context, f func(ctx context.Context) error) error {
	answer := make(chan error, 1)
	go func() { answer <- f(ctx) }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Measures uncontended acquire and release on one Redis server, sequentially and concurrently.
func TestLongFreeLockOnRedis(t *testing.T) {
	addr := servertest.StartRedis(t, "--appendonly", "no").Addr()
	bare, bareRueidis := goRedis(t, addr), rueidisClient(t, addr)
	must(t, baselineLock.Load(t.Context(), bare).Err(), baselineUnlock.Load(t.Context(), bare).Err())
	l := pitonOnRedis(t, addr)
	byRueidis, err := redislock.NewRueidis(rueidisClient(t, addr))
	must(t, err)
	t.Cleanup(func() { must(t, byRueidis.Close()) })
	lr := locker(t, byRueidis)
	obtain := bsm.New(goRedis(t, addr))
	sync := redsync.New(goredis.NewPool(goRedis(t, addr)))
	rueidisLocker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{addr}}, KeyMajority: 1, NoLoopTracking: true, KeyValidity: ttl,
		TryNextAfter: time.Second, // also the request timeout
	})
	must(t, err)
	t.Cleanup(rueidisLocker.Close)
	const onGoRedis, onRueidis = "baseline: two EVALSHA by go-redis", "baseline: two EVALSHA by rueidis"
	variants := []variant{
		{onGoRedis, func(ctx context.Context, w int) error { return floorPair(ctx, bare, name("baseline", w)) }},
		{"the same with a goroutine per call", func(ctx context.Context, w int) error {
			lock := name("left", w)
			if err := inGoroutine(ctx, func(ctx context.Context) error { return floorTake(ctx, bare, lock) }); err != nil {
				return err
			}
			return inGoroutine(ctx, func(ctx context.Context) error { return floorGive(ctx, bare, lock) })
		}},
		{"**piton**, go-redis", func(ctx context.Context, w int) error { return take(ctx, l, name("piton", w)) }},
		{"bsm/redislock", func(ctx context.Context, w int) error {
			lock, err := obtain.Obtain(ctx, name("bsm", w), ttl, nil)
			if err != nil {
				return err
			}
			return lock.Release(ctx)
		}},
		{"redsync", func(ctx context.Context, w int) error {
			m := sync.NewMutex(name("redsync", w), redsync.WithExpiry(ttl))
			if err := m.TryLockContext(ctx); err != nil {
				return err
			}
			_, err := m.UnlockContext(ctx)
			return err
		}},
		{onRueidis, func(ctx context.Context, w int) error { return floorPairByRueidis(ctx, bareRueidis, name("floor2", w)) }},
		{"**piton**, rueidis", func(ctx context.Context, w int) error { return take(ctx, lr, name("piton2", w)) }},
		{"rueidislock", func(ctx context.Context, w int) error {
			_, cancel, err := rueidisLocker.TryWithContext(ctx, name("rueidis", w))
			if err != nil {
				return err
			}
			cancel()
			return nil
		}},
	}
	var rows [][]string
	one, err := measure(t.Context(), *rounds, *ops, 1, variants)
	must(t, err)
	many, err := measure(t.Context(), *rounds, *ops*4, 64, variants)
	must(t, err)
	baseline := onGoRedis
	for _, v := range variants {
		if v.name == onRueidis {
			baseline = onRueidis
		}
		rows = append(rows, []string{
			v.name,
			ratios(one, v.name, baseline, func(s sample) float64 { return float64(s.median) }),
			ratios(one, v.name, baseline, func(s sample) float64 { return s.mallocs }),
			ratios(one, v.name, baseline, func(s sample) float64 { return s.processCPU }),
			ratios(many, v.name, baseline, func(s sample) float64 { return s.perSecond }),
			ratios(many, v.name, onGoRedis, func(s sample) float64 { return s.perSecond }),
		})
	}
	report(t, "redis", table("lock and unlock | p50, one at a time | allocations | client's CPU | throughput of 64 | the same against go-redis' baseline", rows))
}
