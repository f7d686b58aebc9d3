package backend_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

func ExampleOpenCoordinator() {
	ctx := context.Background()
	coordinator, closeCoordinator, err := backend.OpenCoordinator(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer closeCoordinator()

	locker, err := piton.New(coordinator)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	err = locker.Do(ctx, "report", func(ctx context.Context, lease *piton.Lease) error {
		fmt.Println("token", lease.Token())
		return nil
	})
	if err != nil {
		log.Print(err)
	}
	// Output: token 1
}

func ExampleOpenStorage() {
	ctx := context.Background()
	db, dialect, err := backend.OpenStorage(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	guard, err := sqlguard.New(db, dialect)
	if err != nil {
		log.Fatal(err)
	}
	if err := guard.Migrate(ctx); err != nil {
		log.Fatal(err)
	}
}

func ExampleRegister() {
	backend.Register("mylock", backend.Driver{
		OpenCoordinator: func(ctx context.Context, url string) (piton.Coordinator, func() error, error) {
			return memlock.New(), func() error { return nil }, nil
		},
	})
}

func ExampleRedact() {
	fmt.Println(backend.Redact("redis://app:s3cret@cache:6379"))
	// Output: redis://app:xxxxx@cache:6379
}
