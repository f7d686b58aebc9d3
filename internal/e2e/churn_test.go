package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

var churn = flag.Int("churn", 20_000, "number of acquisitions in the churn tests")

const (
	churnTTL       = 15 * time.Second
	churnVictimTTL = 2 * time.Second // short, because workers wait for these leases to expire
)

func init() { helpers["churn-victim"] = churnVictim }

// churnVictim acquires random locks and releases most of them until it is killed. Its arguments
// are the number of lock names, followed by those of openFor.
func churnVictim() error {
	names, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return err
	}
	c, err := openFor(os.Args[2], os.Args[3:])
	if err != nil {
		return err
	}
	l, err := piton.New(c, piton.WithTTL(churnVictimTTL))
	if err != nil {
		return err
	}
	fmt.Println("ready")
	for {
		lease, err := l.Acquire(context.Background(), churnName(names))
		if err != nil {
			return err
		}
		if rand.N(10) > 0 {
			_ = lease.Release(context.Background()) // it may be lost
		}
	}
}

func churnName(names int) string { return fmt.Sprint("name ", rand.N(names)) }

// churnLoad acquires and releases random locks, with abandoned attempts and killed processes.
type churnLoad struct {
	locker         *piton.Locker
	workers, names int
	abandonWithin  time.Duration // longest timeout of the attempts that have one

	granted, abandoned, outages, killed atomic.Int64
}

// killVictims starts and kills one churnVictim after another until ctx ends.
func (c *churnLoad) killVictims(ctx context.Context, t *testing.T, kind string, addrs ...string) {
	for ctx.Err() == nil {
		cmd := exec.Command(os.Args[0], append([]string{strconv.Itoa(c.names), kind}, addrs...)...)
		cmd.Env = append(os.Environ(), helperVariable+"=churn-victim")
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Error(err)
			return
		}
		if _, err := out.Read(make([]byte, len("ready\n"))); err == nil {
			<-time.After(rand.N(500 * time.Millisecond))
			c.killed.Add(1)
		}
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

func (c *churnLoad) run(ctx context.Context, t *testing.T, attempts int) {
	var started atomic.Int64
	var all sync.WaitGroup
	for range c.workers {
		all.Go(func() {
			for started.Add(1) <= int64(attempts) {
				switch err := c.attempt(ctx); {
				case errors.Is(err, piton.ErrUnavailable): // a busy machine can stall the server
					c.outages.Add(1)
					t.Log(err)
				case err != nil:
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (c *churnLoad) attempt(ctx context.Context) error {
	cancel := func() {}
	if rand.N(4) == 0 {
		ctx, cancel = context.WithTimeout(ctx, rand.N(c.abandonWithin))
	}
	lease, err := c.locker.Acquire(ctx, churnName(c.names))
	cancel()
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		c.abandoned.Add(1)
		return nil
	case err != nil:
		return err
	}
	c.granted.Add(1)
	if err := lease.Release(context.Background()); !errors.Is(err, piton.ErrLost) {
		return err
	}
	return nil
}

// check verifies that the load included everything it was meant to.
func (c *churnLoad) check(t *testing.T, maxOutages int64) {
	t.Helper()
	granted, abandoned, killed, outages := c.granted.Load(), c.abandoned.Load(), c.killed.Load(), c.outages.Load()
	t.Logf("%d leases, %d abandoned attempts, %d killed processes, %d outages", granted, abandoned, killed, outages)
	if min(granted, abandoned, killed) == 0 || outages > maxOutages {
		t.Errorf("want some of each, and at most %d outages", maxOutages)
	}
}

// Churn on 10,000 names leaks no goroutines, memory, connections or keys. The full size is
// -churn 1000000. The test measures the whole process, so it cannot run in parallel.
func TestLongChurnOnRedis(t *testing.T) {
	const workers = 32
	server := servertest.StartRedis(t, "--appendonly", "no")
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), ContextTimeoutEnabled: true, PoolSize: workers, MaxIdleConns: 4})
	c, err := redislock.New(client)
	must(t, err)
	goroutines, memory := runtime.NumGoroutine(), heap()
	l, err := piton.New(c, piton.WithTTL(churnTTL))
	must(t, err)

	ctx, stop := context.WithCancel(t.Context())
	load := &churnLoad{locker: l, workers: workers, names: 10_000, abandonWithin: 3 * time.Millisecond}
	var victims sync.WaitGroup
	victims.Go(func() { load.killVictims(ctx, t, "redislock", server.Addr()) })
	load.run(ctx, t, *churn)
	stop()
	victims.Wait()
	if grown := heap() - memory; grown > 8<<20 {
		t.Errorf("the heap grew by %d MB before Close", grown>>20)
	}
	must(t, l.Close(context.Background()))
	load.check(t, workers+load.granted.Load()/1000)
	servertest.Eventually(t, time.Minute, func() bool {
		held, err := c.List(context.Background(), "", 0)
		must(t, err)
		queues, err := client.Keys(context.Background(), "*:queue").Result()
		must(t, err)
		return len(held) == 0 && len(queues) == 0
	}, "every lease and queue ends")
	keys, err := client.Keys(context.Background(), "*").Result()
	must(t, err)
	if len(keys) > 10_000 {
		t.Errorf("%d keys are left; want at most a counter for each name", len(keys))
	}
	for _, key := range keys {
		if ttl, err := client.PTTL(context.Background(), key).Result(); err != nil || ttl <= 0 || ttl > redislock.Idle || !strings.HasSuffix(key, ":token") {
			t.Fatalf("%s ends in %v, %v", key, ttl, err)
		}
	}
	must(t, c.Close(), client.Close())
	servertest.Eventually(t, time.Minute, func() bool { return runtime.NumGoroutine() <= goroutines }, "goroutines back at the baseline")
	servertest.Eventually(t, time.Minute, func() bool {
		return strings.Contains(server.Command(t, "INFO", "clients").(string), "connected_clients:1\r\n") // this one
	}, "connections back at the baseline")
	if grown := heap() - memory; grown > 20<<20 {
		t.Errorf("the heap has grown by %d MB", grown>>20)
	}
}
