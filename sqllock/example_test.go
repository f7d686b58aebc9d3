package sqllock_test

import (
	"context"
	"database/sql"
	"errors"
	"log"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqllock"
)

// One database serves as both coordinator and guarded storage.
func Example() {
	ctx := context.Background()
	db, err := sql.Open("mysql", "app@tcp(127.0.0.1:3306)/app")
	if err != nil {
		log.Fatal(err)
	}
	coordinator, err := sqllock.New(db, sqllock.MySQL)
	if err != nil {
		log.Fatal(err)
	}
	guard, err := sqlguard.New(db, sqlguard.MySQL)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(coordinator.Migrate(ctx), guard.Migrate(ctx)); err != nil {
		log.Fatal(err)
	}
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = 7")
			return err
		})
	})
	if err != nil {
		log.Print(err)
	}
}
