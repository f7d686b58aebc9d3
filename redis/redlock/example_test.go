package redlock_test

import (
	"context"
	"fmt"
	"log"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

func Example() {
	ctx := context.Background()
	var clients []redis.UniversalClient
	for _, addr := range []string{"redis-a:6379", "redis-b:6379", "redis-c:6379"} {
		client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
		defer client.Close()
		clients = append(clients, client)
	}
	coordinator, err := redlock.New(clients)
	if err != nil {
		log.Fatal(err)
	}
	defer coordinator.Close()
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
