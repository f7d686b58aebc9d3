package redislock_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// With a primary and its replica down, List returns the other locks and names the dead node.
func TestLongListWithClusterShardDown(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	coordinators := onCluster(t, cluster)
	byGoRedis := coordinators["go-redis"]

	const dead = 1
	var left []string
	for i := range 30 {
		lock := fmt.Sprintf("lock %02d", i)
		grant(t, byGoRedis, piton.Request{Lock: lock, Holder: "me", TTL: time.Hour})
		if cluster.PrimaryOf(t, "{"+lock+"}") != dead {
			left = append(left, lock)
		}
	}
	cluster.Replicas[dead].Kill(t)
	cluster.Primaries[dead].Kill(t)
	for _, alive := range []int{0, 2} {
		cluster.Primaries[alive].Command(t, "CONFIG", "SET", "cluster-node-timeout", "3000")
	}
	servertest.Eventually(t, timeout, func() bool {
		info, _ := cluster.Primaries[0].Command(t, "CLUSTER", "INFO").(string)
		return strings.Contains(info, "cluster_state:fail")
	}, "the Cluster detects the failure")
	for library, c := range coordinators {
		list, err := c.List(t.Context(), "lock", 0)
		var names []string
		for _, held := range list {
			names = append(names, held.Lock)
		}
		if !slices.Equal(names, left) {
			t.Errorf("%s: listed %q; want %q", library, names, left)
		}
		if err == nil || !strings.Contains(err.Error(), cluster.Primaries[dead].Addr()) || !strings.Contains(err.Error(), "CLUSTERDOWN") {
			t.Errorf("%s: %v; want the dead node's address and CLUSTERDOWN", library, err)
		}
		if _, _, err := c.Get(t.Context(), left[0]); err == nil {
			t.Errorf("%s: Get succeeded while the Cluster is down", library)
		}
	}
}

// A planned failover demotes the node that waiters subscribe to without closing their connections.
func TestLongWaiterResubscribesAfterFailover(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	c := onCluster(t, cluster)["go-redis"]
	g := grant(t, c, request("a", "h"))
	enqueue(t, c, "a", "next")
	successor := cluster.Replicas[cluster.PrimaryOf(t, "{a}")]
	successor.Command(t, "CLUSTER", "FAILOVER")
	servertest.Eventually(t, timeout, func() bool {
		role, _ := successor.Command(t, "ROLE").([]any)
		channels, _ := successor.Command(t, "PUBSUB", "SHARDCHANNELS").([]any)
		return len(channels) == 1 && role[0] == "master"
	}, "the waiter subscribes on the new primary")
	servertest.Eventually(t, timeout, func() bool { return c.Release(t.Context(), g) == nil }, "release")
	wantHeldBy(t, c, "a", g.Token)
}

func TestLongReleaseWaitsForSlotMigration(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	for library, c := range onCluster(t, cluster) {
		lock := "moved by " + library
		g := grant(t, c, request(lock, "h"))
		retries, _ := enqueue(t, c, lock, "next")
		must(t, c.Release(t.Context(), g))
		wantRetryAfter(t, retries, 0)
		g, err := c.Queue(t.Context(), request(lock, "next")) // the queue key is gone now
		must(t, err)

		from := cluster.PrimaryOf(t, "{"+lock+"}")
		source, target := cluster.Primaries[from], cluster.Primaries[(from+1)%3]
		slot := fmt.Sprint(source.Command(t, "CLUSTER", "KEYSLOT", "{"+lock+"}"))
		sourceID, targetID := source.Command(t, "CLUSTER", "MYID").(string), target.Command(t, "CLUSTER", "MYID").(string)
		target.Command(t, "CLUSTER", "SETSLOT", slot, "IMPORTING", sourceID)
		source.Command(t, "CLUSTER", "SETSLOT", slot, "MIGRATING", targetID)
		refused := func() int {
			info, _ := source.Command(t, "INFO", "errorstats").(string)
			_, rest, _ := strings.Cut(info, "errorstat_TRYAGAIN:count=")
			var n int
			_, _ = fmt.Sscan(rest, &n)
			return n
		}
		before := refused()
		released := make(chan error, 1)
		var took time.Duration
		go func() {
			start := time.Now()
			err := c.Release(t.Context(), g)
			took = time.Since(start)
			released <- err
		}()
		servertest.Eventually(t, timeout, func() bool { return refused() > before }, "a release that has to wait")
		host, port, _ := strings.Cut(target.Addr(), ":")
		for _, key := range source.Command(t, "CLUSTER", "GETKEYSINSLOT", slot, "100").([]any) {
			source.Command(t, "MIGRATE", host, port, key.(string), "0", "5000")
		}
		for _, node := range []*servertest.Redis{target, source} {
			node.Command(t, "CLUSTER", "SETSLOT", slot, "NODE", targetID)
		}
		if err := <-released; err != nil {
			// Release may give up only if the migration outlasted its timeout.
			if took < redislock.MigrationTimeout || !strings.Contains(err.Error(), "TRYAGAIN") {
				t.Fatalf("Release failed after %v: %v", took, err)
			}
			must(t, c.Release(t.Context(), g))
		}
		grant(t, c, request(lock, "after"))
	}
}

// Reloading a script on one primary must not depend on the other nodes.
func TestLongScriptReloadIgnoresHungNode(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	for library, c := range onCluster(t, cluster) {
		grants := []piton.Grant{grant(t, c, request(library, "h"))}
		must(t, c.RenewBatch(t.Context(), grants)[0].Err)
		at := cluster.PrimaryOf(t, "{"+library+"}")
		hangs := cluster.Replicas[(at+1)%3]
		hangs.Pause(t)
		cluster.Primaries[at].Command(t, "SCRIPT", "FLUSH")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if err := c.RenewBatch(ctx, grants)[0].Err; err != nil {
			t.Errorf("%s: %v", library, err)
		}
		cancel()
		hangs.Resume(t)
	}
}

// Leases on healthy nodes survive although they are renewed in the same batch, even with a client
// that ignores contexts.
func TestLongHungNodeLosesOnlyItsOwnLeases(t *testing.T) {
	t.Parallel()
	const ttl = 9 * time.Second
	cluster := startCluster(t)
	coordinators := onCluster(t, cluster)
	noContext := redis.NewClusterClient(&redis.ClusterOptions{Addrs: cluster.Addrs()})
	c, err := redislock.New(noContext)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close(), noContext.Close()) })
	coordinators["go-redis without contexts"] = c

	leases := map[string]*piton.Lease{}
	at := map[string]int{}
	var failed sync.Map
	for library, c := range coordinators {
		l := locker(t, c, piton.WithTTL(ttl), piton.WithObserver(func(e piton.Event) {
			if e.Kind == piton.EventRenewalFailed {
				failed.Store(e.Lock, e.Err)
			}
		}))
		for n := range 12 {
			lock := fmt.Sprint(library, " ", n)
			lease, err := l.Acquire(t.Context(), lock)
			must(t, err)
			leases[lock], at[lock] = lease, cluster.PrimaryOf(t, "{"+lock+"}")
		}
	}
	cluster.Primaries[0].Pause(t)
	<-time.After(2 * ttl)
	for lock, lease := range leases {
		err, missed := failed.Load(lock)
		switch {
		case at[lock] != 0 && (lease.Err() != nil || missed):
			t.Errorf("%s: %v; a renewal failed: %v", lock, lease.Err(), err)
		case at[lock] == 0 && lease.Err() == nil:
			t.Errorf("%s is renewed by a node that hangs", lock)
		}
	}
	cluster.Primaries[0].Resume(t)
}

// The healthy node has lost its scripts, and the hung node has a lease in the same batch.
func TestLongRenewBatchAbandonsHungNode(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	for library, c := range onCluster(t, cluster) {
		var grants []piton.Grant
		of := map[int]bool{}
		for n := 0; len(grants) < 2; n++ {
			lock := fmt.Sprint(library, " ", n)
			if at := cluster.PrimaryOf(t, "{"+lock+"}"); !of[at] {
				of[at] = true
				grants = append(grants, grant(t, c, request(lock, "h")))
			}
		}
		hangs := cluster.Primaries[cluster.PrimaryOf(t, "{"+grants[0].Lock+"}")]
		cluster.Primaries[cluster.PrimaryOf(t, "{"+grants[1].Lock+"}")].Command(t, "SCRIPT", "FLUSH")
		hangs.Pause(t)
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		results := c.RenewBatch(ctx, grants)
		if results[0].Err == nil || results[1].Err != nil || ctx.Err() != nil {
			t.Errorf("%s: %v, %v, %v; want only the first to fail, and in time", library, results[0].Err, results[1].Err, ctx.Err())
		}
		cancel()
		hangs.Resume(t)
	}
}

// startCluster starts a Cluster that never fails over on its own, however slow its nodes are.
func startCluster(t *testing.T) *servertest.RedisCluster {
	t.Helper()
	cluster := servertest.StartRedisCluster(t)
	for _, node := range cluster.Nodes() {
		node.Command(t, "CONFIG", "SET", "cluster-node-timeout", "600000")
	}
	return cluster
}

// onCluster returns one coordinator per client library.
func onCluster(t *testing.T, cluster *servertest.RedisCluster) map[string]*redislock.Coordinator {
	t.Helper()
	one := redis.NewClusterClient(&redis.ClusterOptions{Addrs: cluster.Addrs(), ContextTimeoutEnabled: true})
	other, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: cluster.Addrs()})
	must(t, err)
	t.Cleanup(func() { must(t, one.Close()); other.Close() })
	byGoRedis, err := redislock.New(one)
	must(t, err)
	byRueidis, err := redislock.NewRueidis(other)
	must(t, err)
	byGoRedis.SetClaim(testClaim)
	byRueidis.SetClaim(testClaim)
	t.Cleanup(func() { must(t, byGoRedis.Close(), byRueidis.Close()) })
	return map[string]*redislock.Coordinator{"go-redis": byGoRedis, "rueidis": byRueidis}
}
