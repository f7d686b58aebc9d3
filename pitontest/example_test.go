package pitontest_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/pitontest"
	"github.com/pitonlock/piton/sqlguard"
)

// pay is the application code under test.
func pay(ctx context.Context, locker *piton.Locker, guard *sqlguard.Guard, invoice int) error {
	return locker.Do(ctx, "invoices", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			const query = "UPDATE invoices SET paid = paid + 1 WHERE id = $1"
			_, err := tx.ExecContext(ctx, query, invoice)
			return err
		})
	})
}

// Explore freezes pay before each of its database calls, while a second holder pays too.
func ExampleExplore() {
	// Write this as TestPay, in a file that imports a SQLite driver.
	_ = func(t *testing.T) {
		setup := pitontest.WithSetup(
			"CREATE TABLE invoices (id INTEGER PRIMARY KEY, paid INTEGER)",
			"INSERT INTO invoices VALUES (7, 0)",
		)
		pitontest.Explore(t, func(env *pitontest.Env) {
			// The frozen holder is expected to fail, so ignore the error.
			_ = pay(env.Context(), env.Locker(), env.Guard(), 7)
		}, setup)
	}
}
