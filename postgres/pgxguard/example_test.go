package pgxguard_test

import (
	"context"
	"errors"
	"log"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/postgres/pgxguard"
)

func Example() {
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, "postgres://app@localhost/app")
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	guard, err := pgxguard.New(pool)
	if err != nil {
		log.Fatal(err)
	}
	if err := guard.Migrate(ctx); err != nil { // once, or at every start
		log.Fatal(err)
	}
	locker, err := piton.New(memlock.New(), piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "UPDATE invoices SET paid = true WHERE id = 7")
			return err
		})
	})
	switch {
	case errors.Is(err, piton.ErrStale):
		log.Print("another holder took over; nothing was written: ", err)
	case errors.Is(err, piton.ErrUnknown):
		outcome, err := guard.Outcome(ctx, err)
		log.Print(outcome, err)
	case err != nil:
		log.Print(err)
	}
}

// One statement under the lease, in one round trip.
func ExampleGuard_Exec() {
	var guard *pgxguard.Guard
	var lease *piton.Lease
	tag, err := guard.Exec(lease.Context(), lease.Fence(), "UPDATE invoices SET paid = true WHERE id = $1", 7)
	log.Print(tag.RowsAffected(), err)
}

// Several statements in one round trip, with a callback that reads a result.
func ExampleGuard_Batch() {
	var guard *pgxguard.Guard
	var lease *piton.Lease
	var balance int64
	b := &pgx.Batch{}
	b.Queue("INSERT INTO payments (id, amount) VALUES ($1, $2)", "a7", 10)
	b.Queue("UPDATE accounts SET balance = balance - $1 WHERE id = $2 RETURNING balance", 10, 1).
		QueryRow(func(row pgx.Row) error { return row.Scan(&balance) })
	err := guard.Batch(lease.Context(), lease.Fence(), b)
	log.Print(balance, err)
}
