package redisguard_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
)

var oddNames = []string{
	"a", "a b", " a", "a/", "{", "}", "{}", "{a}", "}{", "a}b", "{a", "%", "%7B", "%257B", "'", "\"", "\n", "🧗", "\x01", "a:mark", "a}:mark",
	strings.Repeat("{", piton.MaxLockBytes), strings.Repeat("🧗", piton.MaxLockBytes/4),
}

// startCluster starts a Cluster that never fails over on its own, however slow its nodes are.
func startCluster(t *testing.T) *servertest.RedisCluster {
	t.Helper()
	c := servertest.StartRedisCluster(t)
	for _, node := range c.Nodes() {
		node.Command(t, "CONFIG", "SET", "cluster-node-timeout", "600000")
	}
	return c
}

func TestLongKeysAreUniqueAndShareASlot(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: cluster.Addrs(), ContextTimeoutEnabled: true})
	t.Cleanup(func() { must(t, client.Close()) })
	byGoRedis, err := redisguard.New(client)
	must(t, err)
	other := openRueidis(t, cluster.Addrs()...)
	seen := map[string]bool{}
	for token, lock := range oddNames {
		f := piton.Fence{Lock: lock, Token: piton.Token(token + 1), Holder: "h"}
		must(t, byGoRedis.Seal(t.Context(), f))
		for _, name := range oddNames {
			key := byGoRedis.Key(lock, name)
			if seen[key] || strings.HasPrefix(key, "piton:{") {
				t.Errorf("key %q for %q and %q collides with another", key, lock, name)
			}
			seen[key] = true
			do(t, byGoRedis, f, cmd("SET", key, lock+name))
			if got := do(t, other, f, cmd("GET", key)); !reflect.DeepEqual(got, []any{lock + name}) {
				t.Errorf("%q of %q is %q", name, lock, got)
			}
		}
	}
	t.Run("keys outside", func(t *testing.T) {
		for name, g := range map[string]*redisguard.Guard{"go-redis": byGoRedis, "rueidis": other} {
			testKeyOutsideSlot(t, name, g)
		}
	})
}

// testKeyOutsideSlot checks that a Cluster rejects the whole write.
func testKeyOutsideSlot(t *testing.T, name string, g *redisguard.Guard) {
	f := fence("outside", 1)
	inside, outside := g.Key("outside", "x"), g.Key("b", "x")
	must(t, g.Seal(t.Context(), f))
	_, err := g.Do(t.Context(), f, cmd("SET", inside, "1"), cmd("SET", outside, "1"))
	_, scriptErr := g.Script("redis.call('SET', KEYS[1], '1')").Run(t.Context(), f, []string{outside})
	for _, err := range []error{err, scriptErr} {
		if err == nil || errors.Is(err, piton.ErrUnknown) || !strings.Contains(err.Error(), "CROSSSLOT") || !strings.Contains(err.Error(), "Guard.Key") {
			t.Errorf("%s: %v; want CROSSSLOT explained", name, err)
		}
	}
	if got := do(t, g, f, cmd("EXISTS", inside))[0]; got != int64(0) {
		t.Errorf("%s: something was executed", name)
	}
}

// During a migration each write either runs or gets TRYAGAIN, and the mark moves with the slot.
func TestLongWritesDuringSlotMigration(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: cluster.Addrs(), ContextTimeoutEnabled: true})
	t.Cleanup(func() { must(t, client.Close()) })
	guard, err := redisguard.New(client)
	must(t, err)
	guards := []*redisguard.Guard{guard, openRueidis(t, cluster.Addrs()...)}
	old, newer := fence("a", 1), fence("a", 2)
	key := guard.Key("a", "n")
	must(t, guard.Seal(t.Context(), old), guard.Seal(t.Context(), newer))
	do(t, guard, newer, cmd("SET", key, 0))
	done, again := 0, 0
	write := func() {
		t.Helper()
		for _, g := range guards {
			_, err := g.Do(t.Context(), newer, cmd("INCR", key))
			_, oldErr := g.Do(t.Context(), old, cmd("INCR", key))
			switch {
			case err == nil:
				done++
				wantStale(t, oldErr, old, newer)
			case strings.Contains(err.Error(), "TRYAGAIN") && !errors.Is(err, piton.ErrUnknown) && oldErr != nil:
				again++
			default:
				t.Errorf("the holder: %v, the old one: %v", err, oldErr)
			}
		}
	}
	from := cluster.PrimaryOf(t, key)
	source, target := cluster.Primaries[from], cluster.Primaries[(from+1)%3]
	slot := fmt.Sprint(source.Command(t, "CLUSTER", "KEYSLOT", key))
	sourceID, targetID := source.Command(t, "CLUSTER", "MYID").(string), target.Command(t, "CLUSTER", "MYID").(string)
	target.Command(t, "CLUSTER", "SETSLOT", slot, "IMPORTING", sourceID)
	source.Command(t, "CLUSTER", "SETSLOT", slot, "MIGRATING", targetID)
	write()
	host, port, _ := strings.Cut(target.Addr(), ":")
	for _, moving := range []string{"piton:{a}:mark", key} {
		source.Command(t, "MIGRATE", host, port, moving, "0", "5000")
		write()
	}
	for _, node := range []*servertest.Redis{target, source} {
		node.Command(t, "CLUSTER", "SETSLOT", slot, "NODE", targetID)
	}
	write()
	if got := do(t, guard, newer, cmd("GET", key))[0]; got != fmt.Sprint(done) || done != 6 || again != 2 {
		t.Errorf("n is %v after %d writes, %d to be tried again; want 6 and 2", got, done, again)
	}
}

func TestAnyKeyOnASingleServer(t *testing.T) {
	server := servertest.SharedRedis(t)
	g, f := openGoRedis(t, server.Addr()), fence("any key", 1)
	must(t, g.Seal(t.Context(), f))
	do(t, g, f, cmd("SET", "a key of the application", "1"), cmd("SET", "{another}", "2"))
	if got := server.Command(t, "MGET", "a key of the application", "{another}"); !reflect.DeepEqual(got, []any{"1", "2"}) {
		t.Errorf("%q", got)
	}
}
