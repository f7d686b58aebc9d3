package baseline

import (
	"context"
	_ "embed"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

//go:embed renew.lua
var renewLua string

//go:embed release.lua
var releaseLua string

var (
	renewScript   = redis.NewScript(renewLua)
	releaseScript = redis.NewScript(releaseLua)
)

type redisServer struct{ client redis.UniversalClient }

func (s redisServer) Close() error          { return s.client.Close() }
func (s redisServer) Lock(name string) Lock { return redisLock{s.client, name} }

func (s redisServer) Delete(ctx context.Context, name string) error {
	l := redisLock{s.client, name}
	//piton:ignore 1b the flush fault deletes the lock on purpose
	return s.client.Del(ctx, l.key(), l.counter()).Err()
}

// A redisLock uses only the key prefix and commands that Piton uses, so the same ACL covers both.
type redisLock struct {
	client redis.UniversalClient
	name   string
}

func (l redisLock) key() string     { return "piton:{" + l.name + "}:baseline" }
func (l redisLock) counter() string { return "piton:{" + l.name + "}:counter" }

func (l redisLock) TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	err := l.client.SetArgs(ctx, l.key(), owner, redis.SetArgs{Mode: "NX", TTL: ttl}).Err()
	if errors.Is(err, redis.Nil) {
		return false, nil
	}
	return err == nil, err
}

func (l redisLock) NextToken(ctx context.Context) (int64, error) {
	return l.client.HIncrBy(ctx, l.counter(), "last", 1).Result()
}

func (l redisLock) Renew(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	return renewScript.Run(ctx, l.client, []string{l.key()}, owner, ttl.Milliseconds()).Bool()
}

func (l redisLock) Release(ctx context.Context, owner string) error {
	return releaseScript.Run(ctx, l.client, []string{l.key()}, owner).Err()
}
