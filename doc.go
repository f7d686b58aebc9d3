// Package piton provides distributed locks with fencing tokens.
//
// Create one [Locker] per process and run each critical section with [Locker.Do]:
//
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//	...
//	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
//		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
//			_, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = 7")
//			return err
//		})
//	})
//
// Do waits for the lock, renews it while the function runs, cancels the function's context if
// the lock is lost, and releases the lock when the function returns.
//
// # Fencing
//
// A process can pause for longer than its lock lasts, then resume and write while another
// process holds the lock. No lock service can prevent this phantom write, because a pause can
// always fall between the last check and the write. The storage has to reject it.
//
//   - A [Coordinator] grants a lock for a limited time, the TTL. Packages such as redislock,
//     etcdlock, pgxlock and memlock provide coordinators.
//   - A [Lease] is a held lock. Its [Fence] contains a token that increases with each new holder.
//   - A [Guard] protects a storage system. It records the newest fence of each lock, the
//     high-water mark, and admits a write only if it carries that fence. Packages such as
//     sqlguard, pgxguard and s3guard provide guards.
//   - To seal a guard is to raise its high-water mark. A Locker seals its guards before it returns
//     a lease, so no earlier holder can change what the new holder reads.
//
// Writes that bypass the guard are not protected.
//
// # Losing a lease
//
// By default a heartbeat renews each lease every TTL/3. The lease is lost, and its context is
// canceled, when two consecutive heartbeats fail, when the coordinator no longer has the grant,
// or when the lease deadline passes. A lost lease never becomes valid again.
//
// The lease deadline is one TTL after the last successful request was sent, minus 1% of the TTL
// and 2 ms for clock drift. The coordinator counts from when the request arrived, so the
// deadline comes before the grant expires. Clocks of different machines are never compared.
//
// # Errors
//
// Use [errors.Is] to distinguish contention ([ErrHeld]), a lost lease ([ErrLost]), a rejected
// write ([ErrStale]), an outage ([ErrUnavailable]) and cancellation. An error that originates in
// a driver also wraps the driver's error.
package piton
