// Package redlock is a Piton coordinator for three or more independent Redis or Valkey servers. It
// is the [Redlock] algorithm with the [fencing tokens] that the original lacks, and stays available
// while a majority of the servers is. For a single server, Sentinel or Cluster, use redislock.
//
//	coordinator, err := redlock.New([]redis.UniversalClient{a, b, c})
//	...
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//
// # How it works
//
// An acquisition has two phases. In phase 1, each server that grants the lock proposes a token.
// In phase 2, the highest proposal is written back, and the lease exists once a majority has stored
// it. Any two majorities share a server, so every token is higher than the one before.
//
// A server that has lost its data does not vote until a client has repaired it from a majority of
// the others. Renewals then restore the live leases on it. Both steps are automatic.
//
// Waiters poll with backoff; there is no queue across processes.
//
// # Errors and cancellation
//
// After an error other than [piton.ErrHeld] or [piton.ErrLost], the request may or may not have
// taken effect. The error names each server that failed. Calls return when their context ends;
// requests already sent are completed or undone in the background.
//
// See docs/backends/redlock.md for setup, restarts and recovery.
//
// [Redlock]: https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
// [fencing tokens]: https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html
package redlock
