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

// client is a coordinator with a connection of its own, as a process has it.
type client struct {
	*redislock.Coordinator
	close func() error
}

func (c client) Close() error { return errors.Join(c.Coordinator.Close(), c.close()) }

func TestLaws(t *testing.T) {
	server := servertest.StartRedis(t)
	laws(t, func(user, password string) redis.UniversalClient {
		return redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: password, ContextTimeoutEnabled: true})
	}, rueidis.ClientOption{InitAddress: []string{server.Addr()}})
}

func TestLawsBehindSentinel(t *testing.T) {
	s := servertest.StartRedisSentinel(t)
	laws(t, func(user, password string) redis.UniversalClient {
		return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: s.Name, SentinelAddrs: s.Addrs(), Username: user, Password: password, ContextTimeoutEnabled: true})
	}, rueidis.ClientOption{InitAddress: s.Addrs(), Sentinel: rueidis.SentinelOption{MasterSet: s.Name}})
}

func TestLawsOnACluster(t *testing.T) {
	c := servertest.StartRedisCluster(t)
	laws(t, func(user, password string) redis.UniversalClient {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs(), Username: user, Password: password, ContextTimeoutEnabled: true})
	}, rueidis.ClientOption{InitAddress: c.Addrs()})
}

// The user has the rights that the documentation says, and no others.
func TestLawsWithFewRights(t *testing.T) {
	t.Run("one server", func(t *testing.T) {
		server := servertest.StartRedis(t)
		user, password := server.FewRights(t)
		laws(t, func(user, password string) redis.UniversalClient {
			return redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: password, ContextTimeoutEnabled: true})
		}, rueidis.ClientOption{InitAddress: []string{server.Addr()}, Username: user, Password: password})
	})
	t.Run("a Cluster", func(t *testing.T) {
		c := servertest.StartRedisCluster(t)
		var user, password string
		for _, node := range c.Nodes() {
			user, password = node.FewRights(t)
		}
		laws(t, func(user, password string) redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs(), Username: user, Password: password, ContextTimeoutEnabled: true})
		}, rueidis.ClientOption{InitAddress: c.Addrs(), Username: user, Password: password})
	})
}

// laws runs them as the user of option.
func laws(t *testing.T, open func(user, password string) redis.UniversalClient, option rueidis.ClientOption) {
	admin := open("", "")
	t.Cleanup(func() { must(t, admin.Close()) })
	for name, connect := range map[string]func() (client, error){
		"go-redis": func() (client, error) {
			r := open(option.Username, option.Password)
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
				Leftovers: func(ctx context.Context, prefix string) (int, error) { return left(ctx, admin, prefix) },
			})
		})
	}
}

// left counts the keys that would stay.
func left(ctx context.Context, admin redis.UniversalClient, prefix string) (int, error) {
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
func TestARingIsRefused(t *testing.T) {
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { must(t, ring.Close()) })
	if _, err := redislock.New(ring); err == nil || !strings.Contains(err.Error(), "Ring") {
		t.Errorf("got %v", err)
	}
}
