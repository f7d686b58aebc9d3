package redisguard_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

func Example() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", ContextTimeoutEnabled: true})
	defer client.Close()
	guard, err := redisguard.New(client)
	if err != nil {
		log.Fatal(err)
	}
	warnings, err := guard.Check(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for _, w := range warnings {
		log.Print(w)
	}
	coordinator, err := redislock.New(client)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
	total := guard.Key("invoices/7", "total")
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		replies, err := guard.Do(ctx, lease.Fence(), redisguard.Cmd("GET", total))
		if err != nil {
			return err
		}
		next := fmt.Sprint("100 after ", replies[0])
		_, err = guard.DoOnce(ctx, lease.Fence(), "payment 17",
			redisguard.Cmd("SET", total, next),
			redisguard.Cmd("PUBLISH", "invoices", "7"))
		if errors.Is(err, piton.ErrUnknown) { // the response was lost; retrying is also safe
			outcome, err := guard.Outcome(ctx, lease.Fence(), "payment 17")
			log.Print(outcome, err)
		}
		return err
	})
	switch {
	case errors.Is(err, piton.ErrStale):
		log.Print("a newer holder has the lock; nothing was written: ", err)
	case errors.Is(err, piton.ErrNotSealed):
		log.Print("Redis lost the high-water mark; start over: ", err)
	case err != nil:
		log.Print(err)
	}
}

func ExampleGuard_Do() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", ContextTimeoutEnabled: true})
	defer client.Close()
	coordinator, err := redislock.New(client)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()

	guard, err := redisguard.New(client)
	if err != nil {
		log.Fatal(err)
	}
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	const lock = "invoices/7"
	err = locker.Do(ctx, lock, func(ctx context.Context, lease *piton.Lease) error {
		_, err := guard.Do(ctx, lease.Fence(),
			redisguard.Cmd("INCRBY", guard.Key(lock, "total"), 100),
			redisguard.Cmd("SET", guard.Key(lock, "state"), "paid"))
		return err
	})
	if err != nil {
		log.Print(err)
	}
}

// Redis has no rollback, so a script should validate first and write last.
func ExampleGuard_Script() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", ContextTimeoutEnabled: true})
	defer client.Close()
	guard, err := redisguard.New(client)
	if err != nil {
		log.Fatal(err)
	}
	pay := guard.Script(`
		local balance = tonumber(redis.call('GET', KEYS[1]) or '0')
		if balance < tonumber(ARGV[1]) then return 0 end
		redis.call('DECRBY', KEYS[1], ARGV[1])
		redis.call('RPUSH', KEYS[2], ARGV[1])
		return 1`)
	fence, _ := piton.FenceFromContext(ctx) // ctx as passed to the function of Locker.Do
	paid, err := pay.Run(ctx, fence, []string{guard.Key("accounts/1", "balance"), guard.Key("accounts/1", "log")}, 10)
	fmt.Println(paid, err)
}
