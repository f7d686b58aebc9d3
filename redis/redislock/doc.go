// Package redislock is a Piton coordinator for Redis or Valkey: a single server, a primary behind
// Sentinel, or a Cluster. It works with go-redis ([New]) and rueidis ([NewRueidis]).
//
//	client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
//	coordinator, err := redislock.New(client)
//	...
//	locker, err := piton.New(coordinator, piton.WithGuards(guard))
//
// Redis can lose an acknowledged lock through failover, eviction or a restart, and then grant it
// again. Attach a guard so that storage rejects the stale holder, and call [Coordinator.Check]
// at startup to find unsafe settings.
//
// # How it works
//
// Each operation is one atomic Lua script. A lease is a key with a TTL, rounded down to whole
// milliseconds. A token is max(last token + 1, server time in milliseconds, floor + 1), so tokens
// keep growing after the counter expires or is lost.
//
// Waiters are served in arrival order. A release reserves the lock for the first connected waiter
// and notifies it over Pub/Sub. That waiter has [Claim] to take the lock.
//
// # Errors and cancellation
//
// After an error other than [piton.ErrHeld] or [piton.ErrLost], the request may or may not have
// taken effect. go-redis honors context deadlines only with ContextTimeoutEnabled, and rueidis
// ignores them while connecting. A [piton.Locker] abandons a hung call in either case.
//
// See docs/backends/redis.md for server settings, ACL rules and the key layout.
package redislock
