// Package pgxguard makes PostgreSQL reject writes from stale lock holders. It is the pgx version
// of package [sqlguard], with the same tables and guarantees but fewer round trips. The two can be
// used together on one database.
//
//	guard, err := pgxguard.New(pool)
//	err = guard.Migrate(ctx)
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
//		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx pgx.Tx) error {
//			// Read and write any table.
//		})
//	})
//
// # Round trips
//
// [Guard.Seal], [Guard.Admit], [Guard.Exec] and [Guard.Batch] take one round trip. [Guard.Tx] takes
// one fewer than an unguarded transaction. The first transaction on a connection also reads the
// session's timeouts, and pgx may need to prepare statements.
//
// Behind a transaction pooler such as PgBouncer, set default_query_exec_mode to exec,
// cache_describe or simple_protocol.
//
// # Timeouts
//
// The guard sets server-side timeouts as sqlguard does, so keep each statement, and each pause
// between statements, under two thirds of the TTL. It keeps a session's shorter timeouts, but reads
// them only once per connection. Set them on the role or in AfterConnect, and do not change them.
//
// See docs/guides/sql-transactions.md in the repository for limitations.
package pgxguard
