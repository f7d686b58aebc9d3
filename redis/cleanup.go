package redis

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

// SCAN patterns for the part of a key that precedes the lock name.
const (
	redislockKeys = "piton:{"
	redlockKeys   = "piton:redlock:*:"
)

// A keyspace finds the keys of test locks, for the cleanup functions of [connect.Conn].
type keyspace struct {
	client  redis.UniversalClient
	pattern string
}

func (k keyspace) countLeftovers(ctx context.Context, prefix string) (int, error) {
	const noTTL = -1
	var count atomic.Int64
	err := k.forEach(ctx, prefix, func(node redis.Cmdable, key string) error {
		ttl, err := node.PTTL(ctx, key).Result()
		if ttl == noTTL || ttl > redislock.Idle {
			count.Add(1)
		}
		return err
	})
	return int(count.Load()), err
}

func (k keyspace) purge(ctx context.Context, prefix string) error {
	return k.forEach(ctx, prefix, func(node redis.Cmdable, key string) error { return node.Del(ctx, key).Err() })
}

// forEach calls f for every key of the locks whose names start with prefix. On a Cluster it
// scans the nodes concurrently.
func (k keyspace) forEach(ctx context.Context, prefix string, f func(node redis.Cmdable, key string) error) error {
	scan := func(ctx context.Context, node redis.Cmdable) error {
		keys := node.Scan(ctx, 0, k.pattern+prefix+"*", 1000).Iterator()
		for keys.Next(ctx) {
			if err := f(node, keys.Val()); err != nil {
				return err
			}
		}
		return keys.Err()
	}
	if c, ok := k.client.(*redis.ClusterClient); ok {
		return c.ForEachMaster(ctx, func(ctx context.Context, node *redis.Client) error { return scan(ctx, node) })
	}
	return scan(ctx, k.client)
}

func (s redlockServers) countLeftovers(ctx context.Context, prefix string) (int, error) {
	var count atomic.Int64
	err := s.onMajority(func(client redis.UniversalClient) error {
		n, err := keyspace{client, redlockKeys}.countLeftovers(ctx, prefix)
		count.Add(int64(n))
		return err
	})
	return int(count.Load()), err
}

func (s redlockServers) purge(ctx context.Context, prefix string) error {
	const aheadSet = "piton:redlock:ahead" // a sorted set whose members are lock keys
	return s.onMajority(func(client redis.UniversalClient) error {
		members := client.ZScan(ctx, aheadSet, 0, "piton:redlock:lock:"+prefix+"*", 1000).Iterator()
		for members.Next(ctx) {
			if err := client.ZRem(ctx, aheadSet, members.Val()).Err(); err != nil {
				return err
			}
			members.Next(ctx) // skip the score
		}
		return errors.Join(members.Err(), keyspace{client, redlockKeys}.purge(ctx, prefix))
	})
}

// onMajority calls f concurrently for every server. It ignores the failures of a minority, whose
// keys expire on their own.
func (s redlockServers) onMajority(f func(redis.UniversalClient) error) error {
	results := make(chan error, len(s))
	for _, client := range s {
		go func() { results <- f(client) }()
	}
	var errs []error
	for range s {
		if err := <-results; err != nil {
			errs = append(errs, err)
		}
	}
	if len(errs) <= len(s)/2 {
		return nil
	}
	return errors.Join(errs...)
}
