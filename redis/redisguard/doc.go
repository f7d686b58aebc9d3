// Package redisguard makes Redis or Valkey reject writes from stale lock holders. It supports a
// single server, Sentinel and Cluster, through go-redis ([New]) or rueidis ([NewRueidis]).
//
//	guard, err := redisguard.New(client)
//	locker, err := piton.New(coordinator, piton.WithGuards(guard)) // Acquire seals
//	total := guard.Key("invoices/7", "total")
//	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
//		_, err := guard.Do(ctx, lease.Fence(),
//			redisguard.Cmd("INCRBY", total, 100),
//			redisguard.Cmd("HSET", guard.Key("invoices/7", "state"), "paid", "yes"))
//		return err
//	})
//
// # How it works
//
// The server keeps a high-water mark for each lock: the newest fence that was sealed. Every write
// is one Lua script that compares the writer's fence with the mark and then runs your commands
// ([Guard.Do]) or your own script ([Script.Run]). Once [Guard.Seal] has succeeded, no earlier
// holder can write through this package.
//
// Read through the guard too. It refuses to run on a replica, which may be behind.
//
// # Limitations
//
// Redis has no rollback. If a command fails, those before it stay applied; see [CommandError].
//
// Redis can lose acknowledged writes, including marks, through failover, eviction or a restart. A
// holder whose mark was lost gets [piton.ErrNotSealed] and must start over with a new lease.
// [Guard.Check] warns about settings that make this likely.
//
// go-redis honors context deadlines only with ContextTimeoutEnabled.
//
// See docs/backends/redis.md for server settings, ACL rules and the key layout.
package redisguard
