package redislock_test

import (
	"context"
	"fmt"
	"log"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

func Example() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", ContextTimeoutEnabled: true})
	defer client.Close()
	coordinator, err := redislock.New(client)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
	warnings, err := coordinator.Check(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for _, w := range warnings {
		log.Print(w)
	}
	locker, err := piton.New(coordinator) // add piton.WithGuards to fence your storage
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		fmt.Println("working under", lease.Fence())
		return nil
	})
	if err != nil {
		log.Print(err)
	}
}

func ExampleNewRueidis() {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{"127.0.0.1:6379"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	coordinator, err := redislock.NewRueidis(client)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
	locker, err := piton.New(coordinator)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(context.Background())
	lease, err := locker.Acquire(context.Background(), "invoices/7")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("working under", lease.Fence())
	if err := lease.Release(context.Background()); err != nil {
		log.Print(err)
	}
}
