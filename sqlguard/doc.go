// Package sqlguard makes a SQL database reject writes from stale lock holders. It works with
// PostgreSQL, MySQL, MariaDB and SQLite through database/sql.
//
//	guard, err := sqlguard.New(db, sqlguard.Postgres)
//	err = guard.Migrate(ctx)
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
//		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
//			// Read and write any table.
//		})
//	})
//
// The table piton_marks stores each lock's high-water mark: the newest fence that the database
// has seen. Acquiring a lock seals the database, which raises the mark. [Guard.Tx] and
// [Guard.Admit] admit a transaction only if its fence equals the mark, and keep the mark locked
// until the transaction ends. So after a seal, no earlier holder can commit through the guard.
//
// Writes that bypass the guard are not checked; package sqlfence can reject those. [Rows] is an
// alternative that keeps the token in your own table.
//
// # Timeouts
//
// A seal waits for the previous holder's open transactions. In case that holder is frozen, the
// guard sets server-side timeouts to the time left on the lease when the transaction began.
// Renewals do not extend them, so keep each statement, and each pause between statements, under
// two thirds of the TTL. Without a lease or a deadline, idling and lock waits are limited to 30 s.
//
// See docs/guides/sql-transactions.md in the repository for limitations of each database.
package sqlguard
