// Quickstart updates a SQLite database under a lock, then shows a stale write being rejected.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqlite/sqlitelock" // also registers the "sqlite" driver
)

func main() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "quickstart")
	check(err)
	defer os.RemoveAll(dir)

	db, err := sql.Open("sqlite", dir+"/app.db")
	check(err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE account AS SELECT 100 AS balance")
	check(err)

	// The coordinator grants locks. The guard makes the database reject stale holders.
	coordinator, err := sqlitelock.Open(dir + "/locks.db")
	check(err)
	defer coordinator.Close()
	guard, err := sqlguard.New(db, sqlguard.SQLite)
	check(err)
	check(guard.Migrate(ctx))
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	check(err)
	defer locker.Close(ctx)

	var fences []piton.Fence
	for range 2 {
		// Do acquires the lock, renews it while the function runs, and releases it.
		check(locker.Do(ctx, "account", func(ctx context.Context, lease *piton.Lease) error {
			fmt.Println("withdrawing with token", lease.Token())
			fences = append(fences, lease.Fence())
			return guard.Tx(ctx, lease.Fence(), withdraw)
		}))
	}

	// Suppose the first holder had been paused, and writes only now.
	fmt.Println("late write:", guard.Tx(ctx, fences[0], withdraw))
}

func withdraw(ctx context.Context, tx *sql.Tx) error {
	_, err := tx.ExecContext(ctx, "UPDATE account SET balance = balance - 10")
	return err
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
