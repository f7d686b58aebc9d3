package redis_test

import (
	"context"
	"log"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	_ "github.com/pitonlock/piton/redis"
)

func Example() {
	ctx := context.Background()
	coordinator, closeCoordinator, err := backend.OpenCoordinator(ctx, "redis://localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	defer closeCoordinator()

	locker, err := piton.New(coordinator)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
}
