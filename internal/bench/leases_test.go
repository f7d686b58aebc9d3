package bench

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	bsm "github.com/bsm/redislock"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// holder takes a lock and keeps it. lost is closed if it is lost, and free releases it.
type holder func(t *testing.T, lock string) (lost <-chan struct{}, free func())

// held is the measured cost of holding many leases.
type held struct {
	cpu        time.Duration // client and server CPU time during the renewals
	perRenewal float64       // CPU time in µs
	bytes      float64       // client heap and stack per lease
	goroutines float64       // per lease
	lost       int
	othersTail time.Duration // p99 of another client's GET meanwhile
}

// keep holds many leases for two heartbeats.
func keep(t *testing.T, addr string, take holder, heartbeat time.Duration) held {
	t.Helper()
	admin := goRedis(t, addr)
	memory := func() (bytes uint64) {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc + m.StackInuse
	}
	bytes, goroutines := memory(), runtime.NumGoroutine()
	lost, free := make([]<-chan struct{}, *leases), make([]func(), *leases)
	each(func(n int) { lost[n], free[n] = take(t, fmt.Sprint("lock ", n)) })
	h := held{bytes: float64(memory()-bytes) / float64(*leases), goroutines: float64(runtime.NumGoroutine()-goroutines) / float64(*leases)}
	cpu := func() time.Duration { return processCPU() + serverCPU(t, admin) }
	before := cpu()
	var tail []time.Duration
	for end := time.After(2 * heartbeat); ; {
		start := time.Now()
		must(t, admin.Set(t.Context(), "another client's", 1, 0).Err())
		tail = append(tail, time.Since(start))
		select {
		case <-end:
		case <-time.After(20 * time.Millisecond):
			continue
		}
		break
	}
	h.cpu = cpu() - before
	h.perRenewal = float64(h.cpu.Microseconds()) / float64(2**leases)
	slices.Sort(tail)
	h.othersTail = tail[len(tail)*99/100]
	for _, l := range lost {
		select {
		case <-l:
			h.lost++
		default:
		}
	}
	each(func(n int) { free[n]() })
	return h
}

// each calls f for every lease, using 64 workers.
func each(f func(n int)) {
	var all sync.WaitGroup
	for w := range 64 {
		all.Go(func() {
			for n := w; n < *leases; n += 64 {
				f(n)
			}
		})
	}
	all.Wait()
}

func serverCPU(t *testing.T, admin *redis.Client) (total time.Duration) {
	t.Helper()
	info, err := admin.InfoMap(t.Context(), "cpu").Result()
	must(t, err)
	for _, name := range []string{"used_cpu_sys", "used_cpu_user"} {
		seconds, err := strconv.ParseFloat(info["CPU"][name], 64)
		must(t, err)
		total += time.Duration(seconds * float64(time.Second))
	}
	return total
}

// Measures the cost of holding many leases in one process.
func TestLongManyLeases(t *testing.T) {
	ttl := 3 * time.Second
	if *leases > 1000 {
		ttl = 30 * time.Second
	}
	heartbeat := ttl / 3
	by := func(l *piton.Locker) holder {
		return func(t *testing.T, lock string) (<-chan struct{}, func()) {
			lease, err := l.TryAcquire(context.Background(), lock)
			must(t, err)
			return lease.Done(), func() { must(t, lease.Release(context.Background())) }
		}
	}
	variants := []struct {
		name string
		open func(t *testing.T, addr string) holder
	}{
		{"rueidislock", func(t *testing.T, addr string) holder {
			l, err := rueidislock.NewLocker(rueidislock.LockerOption{
				ClientOption: rueidis.ClientOption{InitAddress: []string{addr}}, KeyMajority: 1, NoLoopTracking: true, KeyValidity: ttl, ExtendInterval: heartbeat,
				TryNextAfter: time.Second, // also the request timeout
			})
			must(t, err)
			t.Cleanup(l.Close)
			return func(t *testing.T, lock string) (<-chan struct{}, func()) {
				ctx, cancel, err := l.TryWithContext(context.Background(), lock)
				for tries := 0; err != nil && tries < 10; tries++ { // a timeout may leave it held
					ctx, cancel, err = l.TryWithContext(context.Background(), fmt.Sprint(lock, " again ", tries))
				}
				must(t, err)
				return ctx.Done(), cancel
			}
		}},
		{"**piton**, go-redis", func(t *testing.T, addr string) holder { return by(pitonOnRedis(t, addr, piton.WithTTL(ttl))) }},
		{"**piton**, rueidis", func(t *testing.T, addr string) holder {
			c, err := redislock.NewRueidis(rueidisClient(t, addr))
			must(t, err)
			t.Cleanup(func() { must(t, c.Close()) })
			return by(locker(t, c, piton.WithTTL(ttl)))
		}},
		{"bsm/redislock, a goroutine for each", func(t *testing.T, addr string) holder {
			obtain := bsm.New(goRedis(t, addr))
			return func(t *testing.T, lock string) (<-chan struct{}, func()) {
				ctx, cancel := context.WithCancel(context.Background())
				l, err := obtain.Obtain(ctx, lock, ttl, nil)
				must(t, err)
				go func() {
					for {
						select {
						case <-time.After(heartbeat):
						case <-ctx.Done():
							return
						}
						if err := l.Refresh(ctx, ttl, nil); err != nil {
							cancel()
						}
					}
				}()
				return ctx.Done(), func() {
					cancel()
					must(t, l.Release(context.Background()))
				}
			}
		}},
	}
	all := map[string][]held{}
	for range min(*rounds, 2) {
		for _, v := range variants {
			addr := servertest.StartRedis(t, "--appendonly", "no").Addr()
			all[v.name] = append(all[v.name], keep(t, addr, v.open(t, addr), heartbeat))
		}
	}
	var rows [][]string
	for _, v := range variants {
		column := func(figure func(h held, baseline held) float64) string {
			var list []float64
			for i, h := range all[v.name] {
				list = append(list, figure(h, all[variants[0].name][i]))
			}
			return spread(list)
		}
		rows = append(rows, []string{
			v.name,
			column(func(h, baseline held) float64 { return float64(h.cpu) / float64(baseline.cpu) }),
			column(func(h, _ held) float64 { return h.perRenewal }),
			column(func(h, _ held) float64 { return h.bytes }),
			column(func(h, _ held) float64 { return h.goroutines }),
			column(func(h, _ held) float64 { return float64(h.lost) }),
			column(func(h, _ held) float64 { return float64(h.othersTail.Microseconds()) / 1000 }),
		})
	}
	report(t, "leases", table(fmt.Sprintf("%d leases | CPU of client and server, to rueidislock | µs for a renewal | bytes for a lease | goroutines for a lease | lost | another client's p99 in ms", *leases), rows))
}
