package bench

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	sync "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

// everywhere calls f concurrently for all servers and waits for the results.
func everywhere(clients []redis.UniversalClient, f func(c redis.UniversalClient) error) error {
	errs := make(chan error, len(clients))
	for _, c := range clients {
		go func() { errs <- f(c) }()
	}
	var failed error
	for range clients {
		if err := <-errs; err != nil {
			failed = err
		}
	}
	return failed
}

// Measures uncontended locks on five Redis servers: all healthy, with one hung and with one down.
func TestLongRedlock(t *testing.T) {
	var servers []*servertest.Redis
	for range 5 {
		servers = append(servers, servertest.StartRedis(t, "--appendonly", "no"))
	}
	clients := func() (all []redis.UniversalClient) {
		for _, s := range servers {
			all = append(all, goRedis(t, s.Addr()))
		}
		return all
	}
	bare := clients()
	for _, c := range bare {
		must(t, baselineLock.Load(t.Context(), c).Err(), baselineUnlock.Load(t.Context(), c).Err())
	}
	c, err := redlock.New(clients())
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	l := locker(t, c)
	var pools []sync.Pool
	for _, c := range clients() {
		pools = append(pools, goredis.NewPool(c))
	}
	rounds3 := func(ctx context.Context, w, locks int) error {
		lock := name("baseline", w)
		for n := range locks {
			err := everywhere(bare, func(c redis.UniversalClient) error {
				if n > 0 { // the second round writes back
					return c.Set(ctx, "{"+lock+"}:t", 1, ttl).Err()
				}
				return floorTake(ctx, c, lock)
			})
			if err != nil {
				return err
			}
		}
		return everywhere(bare, func(c redis.UniversalClient) error { return floorGive(ctx, c, lock) })
	}
	bySync := func(options ...redsync.Option) func(ctx context.Context, w int) error {
		r := redsync.New(pools...)
		return func(ctx context.Context, w int) error {
			m := r.NewMutex(fmt.Sprintf("sync %d %d", w, len(options)), append([]redsync.Option{redsync.WithExpiry(ttl), redsync.WithTries(1)}, options...)...)
			if err := m.LockContext(ctx); err != nil {
				return err
			}
			_, err := m.UnlockContext(ctx)
			return err
		}
	}
	baseline := variant{"baseline: two rounds to lock, one to unlock, each to all five", func(ctx context.Context, w int) error { return rounds3(ctx, w, 2) }}
	healthy := []variant{
		baseline,
		{"one round to lock, one to unlock, without a token", func(ctx context.Context, w int) error { return rounds3(ctx, w, 1) }},
		{"**piton**, redlock", func(ctx context.Context, w int) error { return take(ctx, l, name("piton", w)) }},
		{"redsync", bySync()},
		{"redsync, fail-fast", bySync(redsync.WithFailFast(true))},
	}
	all, err := measure(t.Context(), *rounds, *ops, 1, healthy)
	must(t, err)
	rows := map[string][]string{}
	for _, v := range healthy {
		rows[v.name] = []string{v.name, ratios(all, v.name, baseline.name, func(s sample) float64 { return float64(s.median) })}
	}
	last := servers[4]
	for _, fault := range []struct{ begin, end func(servertest.TB) }{{last.Pause, last.Resume}, {last.Kill, last.Restart}} {
		fault.begin(t)
		for _, v := range healthy {
			few := 40
			if v.name == "redsync" { // waits for its timeouts
				few = 2
			}
			before := runtime.NumGoroutine()
			var took []float64
			slow := quick() && v.name == "redsync" // 25 s
			if v.name != baseline.name && v.name != healthy[1].name && !slow {
				for range few {
					start := time.Now()
					must(t, v.op(t.Context(), 1))
					took = append(took, float64(time.Since(start))/float64(median(all[v.name])))
				}
			}
			rows[v.name] = append(rows[v.name], spread(took), fmt.Sprint(max(0, runtime.NumGoroutine()-before)))
		}
		fault.end(t)
	}
	var list [][]string
	for _, v := range healthy {
		list = append(list, rows[v.name])
	}
	report(t, "redlock", table("lock and unlock, p50 | healthy, to the baseline | one of five hangs, to its own healthy time | extra goroutines | one of five dead, to its own healthy time | extra goroutines", list))
}
