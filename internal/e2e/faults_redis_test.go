package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

const redisTTL = 9 * time.Second

// evictAll makes the servers evict every key. None accepts writes again until all are empty, so
// renewals cannot restore a lease in between.
func evictAll(tb testing.TB, servers ...*servertest.Redis) {
	tb.Helper()
	for _, s := range servers {
		s.Command(tb, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", "1")
		servertest.Eventually(tb, time.Minute, func() bool { return s.Command(tb, "DBSIZE") == int64(0) }, "eviction of all keys")
	}
	for _, s := range servers {
		s.Command(tb, "CONFIG", "SET", "maxmemory", "0")
	}
}

// awaitOnRedlock waits until each of the servers has the lease. A grant guarantees only a majority.
func awaitOnRedlock(t *testing.T, lease *piton.Lease, servers ...*servertest.Redis) {
	t.Helper()
	for _, s := range servers {
		servertest.Eventually(t, time.Minute, func() bool {
			must(t, lease.Err())
			return s.Command(t, "HGET", "piton:redlock:lock:"+lease.Fence().Lock, "token") == fmt.Sprint(int64(lease.Token()))
		}, "the lease on ", s.Addr())
	}
}

// Redis evicts a held lock and its counter. Check names the setting, the holder finds out at its
// next renewal, and the next token is above the high-water mark.
func TestLongEvictedLockIsReportedLost(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	c := onRedis(t, server.Addr())
	store := newLedger(t)
	must(t, store.Seal(t.Context(), piton.Fence{Lock: "a", Token: 1 << 50, Holder: "a holder of the far future"})) // above any clock
	lease := acquire(t, newLocker(t, c, piton.WithTTL(redisTTL), piton.WithGuards(store)), "a")
	evictAll(t, server)
	if warnings, err := c.Check(t.Context()); err != nil || !strings.Contains(strings.Join(warnings, "\n"), "maxmemory-policy is allkeys-random") {
		t.Errorf("the check says %q, %v", warnings, err)
	}
	next := acquire(t, newLocker(t, c, piton.WithTTL(redisTTL), piton.WithGuards(store)), "a")
	if err := store.write(t.Context(), lease.Fence()); !errors.Is(err, piton.ErrStale) || next.Token() <= lease.Token() {
		t.Errorf("a write with token %d after %d was granted: %v", lease.Token(), next.Token(), err)
	}
	await(t, lease.Done(), redisTTL/2, "loss of the lease")
	wantLost(t, lease.Err(), piton.ReasonTaken, piton.ReasonMissing, piton.ReasonExpired) // expired if it renewed before next
	must(t, next.Err(), store.write(t.Context(), next.Fence()))
	release(t, next)
	store.check(t)
}

// A lease survives eviction on one of three servers. After eviction on the other two it is reported
// lost, and its token is not reused.
func TestLongEvictionOnRedlock(t *testing.T) {
	t.Parallel()
	servers, addrs := startRedlock(t, 3)
	store := newLedger(t)
	locker := func() *piton.Locker {
		return newLocker(t, onRedlock(t, addrs), piton.WithTTL(redisTTL), piton.WithGuards(store))
	}
	lease, other := acquire(t, locker(), "a"), locker()
	awaitOnRedlock(t, lease, servers...)
	evictAll(t, servers[0])
	for start := time.Now(); time.Since(start) < redisTTL; after(t, redisTTL/20) {
		if next, err := other.TryAcquire(t.Context(), "a"); err == nil {
			t.Fatalf("token %d was granted while %d is held: %v", next.Token(), lease.Token(), lease.Err())
		}
	}
	must(t, lease.Err(), store.write(t.Context(), lease.Fence()))
	evictAll(t, servers[1:]...)
	await(t, lease.Done(), redisTTL+time.Second, "loss of the lease")
	if next, err := other.TryAcquire(t.Context(), "a"); err == nil {
		if next.Token() <= lease.Token() {
			t.Errorf("token %d after %d", next.Token(), lease.Token())
		}
		release(t, next)
	} else if errors.Is(err, piton.ErrHeld) {
		t.Errorf("an evicted lock is reported held: %v", err)
	}
	_ = lease.Release(t.Context()) // already lost
	store.check(t)
}

// Servers without persistence restart one at a time. Renewals restore the lease on each, so no
// contender gets the lock even though every original copy is gone.
func TestLongRedlockRollingRestart(t *testing.T) {
	t.Parallel()
	several(t, []string{"three", "five"}, func(t *testing.T, n int) {
		servers, addrs := startRedlock(t, 3+2*n, "--appendonly", "no")
		store := newLedger(t)
		store.db.SetMaxOpenConns(1)
		lease := acquire(t, newLocker(t, onRedlock(t, addrs), piton.WithTTL(redisTTL), piton.WithGuards(store)), "a")
		awaitOnRedlock(t, lease, servers...)
		other := newLocker(t, onRedlock(t, addrs), piton.WithTTL(redisTTL), piton.WithGuards(store))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var attempts atomic.Int64
		over := make(chan struct{})
		go func() {
			defer close(over)
			for ctx.Err() == nil {
				if next, err := other.TryAcquire(ctx, "a"); err == nil {
					t.Errorf("token %d was granted while %d was held: %v", next.Token(), lease.Token(), lease.Err())
					return
				}
				attempts.Add(1)
				after(t, 50*time.Millisecond)
			}
		}()
		for _, server := range servers {
			server.Kill(t)
			server.Restart(t)
			awaitOnRedlock(t, lease, server)
		}
		stop()
		<-over
		if attempts.Load() < 10 {
			t.Errorf("the contender made only %d attempts", attempts.Load())
		}
		must(t, lease.Err(), store.write(t.Context(), lease.Fence()))
		release(t, lease)
		next := acquire(t, other, "a")
		if next.Token() <= lease.Token() {
			t.Errorf("token %d after %d", next.Token(), lease.Token())
		}
		must(t, store.write(t.Context(), next.Fence()))
		release(t, next)
		store.check(t)
	})
}

// While a held lock's slot migrates, the lease continues or is reported lost, no contender gets in,
// and no redirection error reaches the caller.
func TestLongSlotMigrationWhileHeld(t *testing.T) {
	t.Parallel()
	cluster := startStableCluster(t)
	several(t, redisLibraries, func(t *testing.T, n int) {
		lock := "moved by " + redisLibraries[n]
		client := redisClients(t, redisLibraries[n], redis.UniversalOptions{Addrs: cluster.Addrs()})
		store := newLedger(t)
		store.db.SetMaxOpenConns(1)
		locker := func() *piton.Locker {
			return newLocker(t, client(), piton.WithTTL(redisTTL), piton.WithGuards(store))
		}
		lease, other := acquire(t, locker(), lock), locker()
		contend := func() {
			t.Helper()
			next, err := other.TryAcquire(t.Context(), lock)
			switch {
			case err == nil:
				if lease.Err() == nil {
					t.Errorf("token %d was granted while %d is held", next.Token(), lease.Token())
				}
				release(t, next)
			case strings.Contains(err.Error(), "CROSSSLOT") || strings.Contains(err.Error(), "MOVED") || strings.Contains(err.Error(), "ASK "):
				t.Errorf("a contender: %v", err)
			}
		}
		key := "{" + lock + "}"
		from := cluster.PrimaryOf(t, key)
		source, target := cluster.Primaries[from], cluster.Primaries[(from+1)%3]
		slot := fmt.Sprint(source.Command(t, "CLUSTER", "KEYSLOT", key))
		id := func(node *servertest.Redis) string { return node.Command(t, "CLUSTER", "MYID").(string) }
		sourceID, targetID := id(source), id(target)
		target.Command(t, "CLUSTER", "SETSLOT", slot, "IMPORTING", sourceID)
		source.Command(t, "CLUSTER", "SETSLOT", slot, "MIGRATING", targetID)
		contend()
		moved := 0
		for _, key := range source.Command(t, "CLUSTER", "GETKEYSINSLOT", slot, "100").([]any) {
			host, port, _ := strings.Cut(target.Addr(), ":")
			source.Command(t, "MIGRATE", host, port, key.(string), "0", "5000")
			moved++
			contend()
		}
		for _, node := range cluster.Primaries {
			node.Command(t, "CLUSTER", "SETSLOT", slot, "NODE", targetID)
		}
		if moved < 2 {
			t.Errorf("%d keys were moved; want those of the lock and of its counter", moved)
		}
		contend()
		awaitRenewal(t, lease, time.Now().Add(redisTTL)) // on the new node
		contend()
		if err := lease.Err(); err != nil {
			wantLost(t, err, piton.ReasonExpired, piton.ReasonRenewal)
		} else {
			must(t, store.write(t.Context(), lease.Fence()))
			release(t, lease)
		}
		next := acquire(t, other, lock)
		if next.Token() <= lease.Token() {
			t.Errorf("token %d after %d", next.Token(), lease.Token())
		}
		must(t, store.write(t.Context(), next.Fence()))
		release(t, next)
		store.check(t)
	})
}
