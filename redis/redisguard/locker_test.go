package redisguard_test

import (
	"context"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

// The guard rejects a holder whose lease was broken, and raises tokens that fall behind the mark.
func TestGuardAndCoordinatorShareServer(t *testing.T) {
	server := servertest.StartRedis(t)
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), ContextTimeoutEnabled: true})
	t.Cleanup(func() { must(t, client.Close()) })
	coordinator, err := redislock.New(client)
	must(t, err)
	t.Cleanup(func() { must(t, coordinator.Close()) })
	guard, err := redisguard.New(client)
	must(t, err)
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	must(t, err)
	t.Cleanup(func() { must(t, locker.Close(context.Background())) })
	const lock = "{a} %"
	key := guard.Key(lock, "n")

	first, err := locker.TryAcquire(t.Context(), lock)
	must(t, err)
	do(t, guard, first.Fence(), cmd("INCR", key))
	if broken, err := coordinator.Break(t.Context(), lock, first.Token()); !broken || err != nil {
		t.Fatal(broken, err)
	}
	second, err := locker.TryAcquire(t.Context(), lock)
	must(t, err)
	_, err = guard.Do(t.Context(), first.Fence(), cmd("INCR", key))
	wantStale(t, err, first.Fence(), second.Fence())
	do(t, guard, second.Fence(), cmd("INCR", key))
	_ = first.Release(t.Context()) // it is lost
	must(t, second.Release(t.Context()))

	ahead := piton.Fence{Lock: lock, Token: second.Token() + 1_000_000_000, Holder: "before the clock went back"}
	must(t, guard.Seal(t.Context(), ahead))
	third, err := locker.TryAcquire(t.Context(), lock)
	must(t, err)
	if third.Token() <= ahead.Token {
		t.Errorf("token %d after %d", third.Token(), ahead.Token)
	}
	do(t, guard, third.Fence(), cmd("INCR", key))
	held, err := coordinator.List(t.Context(), "", 0)
	if err != nil || len(held) != 1 || held[0].Lock != lock {
		t.Errorf("the coordinator lists %v, %v", held, err)
	}
	must(t, third.Release(t.Context()))
	if got := server.Command(t, "GET", key); got != "3" {
		t.Errorf("n is %v; want 3", got)
	}
}
