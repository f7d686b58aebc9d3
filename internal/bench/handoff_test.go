package bench

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	bsm "github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// contenders are clients of one implementation that compete for a lock.
type contenders struct {
	name string
	// client creates the nth client. take blocks until it has acquired the lock.
	client func(t *testing.T, n int) (take func(ctx context.Context, lock string) (release func() error, err error))
}

const hold = 20 * time.Millisecond // how long each client holds the lock

// contending returns the length of the measured period.
func contending() time.Duration {
	if quick() {
		return 200 * time.Millisecond
	}
	return 2500 * time.Millisecond
}

// handOff is the result of one round of contention.
type handOff struct {
	median   time.Duration // from the start of a release to the next acquisition; 0 if none
	requests float64       // received by the server per handoff
	starved  int           // clients that never acquired the lock
}

// run measures handoffs after a warm-up in which the clients connect. A client contends again only
// after another has acquired the lock, so every acquisition is a handoff. A round may time out
// without any, because waiters in some libraries can miss a release.
func (c contenders) run(t *testing.T, lock string, many int, sent func() int) handOff {
	t.Helper()
	takes := make([]func(context.Context, string) (func() error, error), many)
	for n := range takes {
		takes[n] = c.client(t, n)
	}
	warm := time.Duration(many) * hold * 3 / 2
	ctx, cancel := context.WithTimeout(t.Context(), warm+contending()+5*time.Second)
	defer cancel()
	var mu sync.Mutex
	began, released := time.Now(), time.Time{}
	var gaps []time.Duration
	before, after, counting := 0, 0, false
	served := make([]bool, many)
	next := make(chan struct{}) // closed at the next acquisition
	var all sync.WaitGroup
	for n, take := range takes {
		all.Go(func() {
			for ctx.Err() == nil {
				release, err := take(ctx, lock)
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("%s: %v", c.name, err)
					}
					return
				}
				mu.Lock()
				now := time.Now()
				switch {
				case after != 0:
				case counting:
					gaps = append(gaps, now.Sub(released))
					if now.Sub(began) >= warm+contending() {
						after = sent() // before cancel, which causes more requests
						cancel()
					}
				case now.Sub(began) >= warm:
					before, counting = sent(), true
				}
				served[n] = served[n] || counting
				close(next)
				next = make(chan struct{})
				mine := next
				mu.Unlock()
				<-time.After(hold)
				mu.Lock()
				released = time.Now()
				mu.Unlock()
				if err := release(); err != nil && ctx.Err() == nil {
					t.Errorf("%s: release: %v", c.name, err)
					return
				}
				select {
				case <-mine:
				case <-ctx.Done():
				}
			}
		})
	}
	all.Wait()
	if len(gaps) == 0 {
		if strings.HasPrefix(c.name, "**piton**") {
			t.Errorf("%s: nothing was handed over", c.name)
		}
		return handOff{starved: many}
	}
	if after == 0 { // the round timed out
		after = sent()
	}
	h := handOff{requests: float64(after-before) / float64(len(gaps))}
	for _, ok := range served {
		if !ok {
			h.starved++
		}
	}
	slices.Sort(gaps)
	h.median = gaps[len(gaps)/2]
	return h
}

// handOffs returns a table that compares the variants under contention. sent returns the server's
// request count, and is nil if that is unavailable.
func handOffs(t *testing.T, variants []contenders, contenderCounts []int, sent func() int) string {
	counts := sent != nil
	if !counts {
		sent = func() int { return 0 }
	}
	head := "lock held for 20 ms"
	for _, many := range contenderCounts {
		head += fmt.Sprintf(" | ms, %d contending", many)
		if counts {
			head += " | requests"
		}
		head += " | starved"
	}
	var rows [][]string
	for _, v := range variants {
		row := []string{v.name}
		for _, many := range contenderCounts {
			var medians, requests []float64
			starved := 0
			for round := range min(*rounds, 3) {
				var h handOff
				// The subtest closes its clients when it ends.
				t.Run(fmt.Sprintf("%s %d %d", v.name, many, round), func(t *testing.T) {
					h = v.run(t, t.Name(), many, sent) // a new lock, in case the last one leaked
				})
				if h.median > 0 {
					medians, requests = append(medians, float64(h.median.Microseconds())/1000), append(requests, h.requests)
				}
				starved = max(starved, h.starved)
			}
			row = append(row, spread(medians))
			if counts {
				row = append(row, spread(requests))
			}
			row = append(row, fmt.Sprint(starved))
		}
		rows = append(rows, row)
	}
	return table(head, rows)
}

func byPiton(l *piton.Locker) func(ctx context.Context, lock string) (func() error, error) {
	return func(ctx context.Context, lock string) (func() error, error) {
		lease, err := l.Acquire(ctx, lock)
		if err != nil {
			return nil, err
		}
		return func() error { return lease.Release(context.WithoutCancel(ctx)) }, nil
	}
}

// sharedClient makes all contenders share one client.
func sharedClient[C any](make func(t *testing.T, n int) C) func(t *testing.T, n int) C {
	var shared C
	return func(t *testing.T, n int) C {
		if n == 0 {
			shared = make(t, n)
		}
		return shared
	}
}

// Measures handoff on one Redis server. Each contender has its own client, like a separate
// process.
func TestLongHandOffOnRedis(t *testing.T) {
	addr := servertest.StartRedis(t, "--appendonly", "no").Addr()
	admin := goRedis(t, addr)
	sent := func() int { // one socket read per request, unless the client pipelines
		info, err := admin.InfoMap(t.Context(), "stats", "commandstats").Result()
		must(t, err)
		n, err := strconv.Atoi(info["Stats"]["total_reads_processed"])
		must(t, err)
		pings := 0 // rueidis pings each of its connections once a second
		_, _ = fmt.Sscanf(info["Commandstats"]["cmdstat_ping"], "calls=%d", &pings)
		return n - pings
	}
	type taker = func(ctx context.Context, lock string) (func() error, error)
	ofPiton := func(t *testing.T, _ int) taker { return byPiton(pitonOnRedis(t, addr)) }
	ofRueidis := func(t *testing.T, _ int) taker {
		l, err := rueidislock.NewLocker(rueidislock.LockerOption{
			ClientOption: rueidis.ClientOption{InitAddress: []string{addr}}, KeyMajority: 1, NoLoopTracking: true, KeyValidity: ttl,
			TryNextAfter: time.Second, // also the request timeout
		})
		must(t, err)
		t.Cleanup(l.Close)
		return func(ctx context.Context, lock string) (func() error, error) {
			_, cancel, err := l.WithContext(ctx, lock)
			return func() error { cancel(); return nil }, err
		}
	}
	ofRedsync := func(options ...redsync.Option) func(t *testing.T, _ int) taker {
		return func(t *testing.T, _ int) taker {
			sync := redsync.New(goredis.NewPool(goRedis(t, addr)))
			return func(ctx context.Context, lock string) (func() error, error) {
				m := sync.NewMutex(lock, append([]redsync.Option{redsync.WithExpiry(ttl), redsync.WithTries(1 << 20)}, options...)...)
				return func() error { _, err := m.Unlock(); return err }, m.LockContext(ctx)
			}
		}
	}
	variants := []contenders{
		{"**piton**, go-redis", ofPiton},
		{"**piton**, rueidis", func(t *testing.T, _ int) taker {
			c, err := redislock.NewRueidis(rueidisClient(t, addr))
			must(t, err)
			t.Cleanup(func() { must(t, c.Close()) })
			return byPiton(locker(t, c))
		}},
		{"**piton**, all in one process", sharedClient(ofPiton)},
		{"rueidislock", ofRueidis},
		{"rueidislock, all in one process", sharedClient(ofRueidis)},
		{"bsm/redislock, polls every 10 ms", func(t *testing.T, _ int) taker {
			obtain := bsm.New(goRedis(t, addr))
			return func(ctx context.Context, lock string) (func() error, error) {
				l, err := obtain.Obtain(ctx, lock, ttl, &bsm.Options{RetryStrategy: bsm.LinearBackoff(10 * time.Millisecond)})
				return func() error { return l.Release(context.WithoutCancel(ctx)) }, err
			}
		}},
		{"redsync", ofRedsync()},
		{"redsync, polls every 10 ms", ofRedsync(redsync.WithRetryDelay(10 * time.Millisecond))},
	}
	report(t, "redis-handoff", handOffs(t, variants, contenderCounts(), sent))
}

// contenderCounts are the numbers of clients: one has the lock, the others wait.
func contenderCounts() []int {
	if quick() {
		return []int{2, 4}
	}
	return []int{2, 11, 101}
}
