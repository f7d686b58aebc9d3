// This worker increments a counter in PostgreSQL under a lock in Redis.
package main

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/redis/go-redis/v9"
)

func main() {
	// A signal cancels the work, rolls back its transaction and releases the lock.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	client := redis.NewClient(&redis.Options{
		Addr:                  os.Getenv("REDIS_ADDR"),
		ContextTimeoutEnabled: true, // lets a hung renewal time out
	})
	defer client.Close()
	coordinator, err := redislock.New(client)
	if err != nil {
		return err
	}
	defer coordinator.Close()

	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer db.Close()
	guard, err := sqlguard.New(db, sqlguard.Postgres)
	if err != nil {
		return err
	}
	if err := guard.Migrate(ctx); err != nil { // creates Piton's tables if they are missing
		return err
	}

	locker, err := piton.New(coordinator, piton.WithGuards(guard), piton.WithTTL(5*time.Second))
	if err != nil {
		return err
	}
	defer locker.Close(context.Background())

	return locker.Do(ctx, "counter", func(ctx context.Context, lease *piton.Lease) error {
		var n int
		if err := db.QueryRowContext(ctx, "SELECT n FROM counter").Scan(&n); err != nil {
			return err
		}
		log.Printf("token %d: read %d", lease.Token(), n)
		time.Sleep(3 * time.Second) // stands for slow work

		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			log.Printf("token %d: writing %d", lease.Token(), n+1)
			_, err := tx.ExecContext(ctx, "UPDATE counter SET n = $1", n+1)
			return err
		})
	})
}
