package redislock_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// client is a coordinator that owns its connections.
type client struct {
	*redislock.Coordinator
	close func() error
}

func (c client) Close() error { return errors.Join(c.Coordinator.Close(), c.close()) }

func TestConformance(t *testing.T) {
	t.Parallel()
	runConformance(t, redis.UniversalOptions{Addrs: []string{servertest.StartRedis(t).Addr()}})
}

func TestLongConformanceOnSentinel(t *testing.T) {
	t.Parallel()
	s := servertest.StartRedisSentinel(t)
	for _, sentinel := range s.Sentinels { // a slow primary must not cause a failover
		sentinel.Command(t, "SENTINEL", "SET", s.Name, "down-after-milliseconds", "600000")
	}
	runConformance(t, redis.UniversalOptions{Addrs: s.Addrs(), MasterName: s.Name})
}

// The Cluster is tested with the documented ACL rule, which has commands that only it needs.
func TestLongConformanceOnCluster(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	o := redis.UniversalOptions{Addrs: cluster.Addrs()}
	for _, node := range cluster.Nodes() {
		o.Username, o.Password = node.FewRights(t)
	}
	runConformance(t, o)
}

func TestLongConformanceWithDocumentedACL(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	o := redis.UniversalOptions{Addrs: []string{server.Addr()}}
	o.Username, o.Password = server.FewRights(t)
	runConformance(t, o)
}

// runConformance runs the suite with each client library.
func runConformance(t *testing.T, o redis.UniversalOptions) {
	o.ContextTimeoutEnabled = true
	option := rueidis.ClientOption{
		InitAddress: o.Addrs, Username: o.Username, Password: o.Password,
		Sentinel: rueidis.SentinelOption{MasterSet: o.MasterName},
	}
	admin := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: o.Addrs, MasterName: o.MasterName})
	t.Cleanup(func() { must(t, admin.Close()) })
	for name, connect := range map[string]func() (client, error){
		"go-redis": func() (client, error) {
			r := redis.NewUniversalClient(&o)
			c, err := redislock.New(r)
			return client{c, r.Close}, err
		},
		"rueidis": func() (client, error) {
			r, err := rueidis.NewClient(option)
			if err != nil {
				return client{}, err
			}
			c, err := redislock.NewRueidis(r)
			return client{c, func() error { r.Close(); return nil }}, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			locktest.Run(t, locktest.Harness{
				New: func(context.Context) (piton.Coordinator, error) { return connect() },
				Wipe: func(ctx context.Context) error {
					return onPrimaries(ctx, admin, func(ctx context.Context, r redis.Cmdable) error { return r.FlushAll(ctx).Err() })
				},
				Leftovers: func(ctx context.Context, prefix string) (int, error) { return leftovers(ctx, admin, prefix) },
			})
		})
	}
}

// leftovers counts the keys that would outlast redislock.Idle.
func leftovers(ctx context.Context, admin redis.UniversalClient, prefix string) (int, error) {
	var left atomic.Int64
	err := onPrimaries(ctx, admin, func(ctx context.Context, r redis.Cmdable) error {
		for keys := r.Scan(ctx, 0, "piton:*", 1000).Iterator(); keys.Next(ctx); {
			ttl, err := r.PTTL(ctx, keys.Val()).Result()
			if err != nil {
				return err
			}
			if strings.Contains(keys.Val(), prefix) && (ttl == -1 || ttl > redislock.Idle) {
				left.Add(1)
			}
		}
		return nil
	})
	return int(left.Load()), err
}

func onPrimaries(ctx context.Context, client redis.UniversalClient, f func(ctx context.Context, r redis.Cmdable) error) error {
	if cluster, ok := client.(*redis.ClusterClient); ok {
		return cluster.ForEachMaster(ctx, func(ctx context.Context, r *redis.Client) error { return f(ctx, r) })
	}
	return f(ctx, client)
}

// A Ring may send one lock to several servers.
func TestNewRejectsRing(t *testing.T) {
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { must(t, ring.Close()) })
	if _, err := redislock.New(ring); err == nil || !strings.Contains(err.Error(), "Ring") {
		t.Errorf("got %v", err)
	}
}
