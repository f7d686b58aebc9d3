package conformance

// Advice returns the likely causes and fixes for a failure of the named guarantee.
func Advice(guarantee string) string { return advice[guarantee] }

const inconsistentState = "Requests saw inconsistent state. Look for a load balancer or proxy in " +
	"front of several servers, reads from a replica, or other software writing to Piton's data. " +
	"Connect to the primary, and give Piton its own prefix, schema or database."

var advice = map[string]string{
	"IdempotentPerHolder": inconsistentState,
	"RenewOnlyOwn":        inconsistentState,
	"ReleaseOnlyOwn":      inconsistentState,
	"LostIsFinal":         inconsistentState,
	"ReleaseAfterWork":    inconsistentState,
	"OneHolder":           "Two clients held a lock at once. " + inconsistentState,
	"UnknownIsNotNo":      "Retrying after a lost response failed. " + inconsistentState,
	"SealedBeforeUse":     "This guarantee does not depend on the server; please report a bug.",

	"TokenGrows": "The server lost a lock's counter, or two servers are responding. Connect to the " +
		"primary. On Redis, set maxmemory-policy noeviction and let nothing else write piton:* " +
		"keys. In a database, do not modify piton_locks or piton_floor.",
	"FloorIsHonoured": "The server altered a large number. A proxy rewrites values, or the server " +
		"is only partly compatible. Use a server and version listed in docs/backends.",
	"NoSharedClock": "Leases expire too early or too late. Look for clock steps (NTP, virtual " +
		"machines), a paused or overloaded server, or network latency close to the test's TTL.",
	"OddNames": "Lock names are case-folded or truncated. In a database, the name column has the " +
		"wrong type or collation: stop all clients, drop piton_locks and piton_floor, and let " +
		"Piton recreate them. Tokens may then repeat unless a guard is attached.",
	"WakeUp": "Notifications do not arrive. On PostgreSQL, bypass the transaction pooler, which " +
		"breaks LISTEN. On etcd, look for a proxy that closes long-lived streams.",
	"FirstComeFirstServed": "The wait queue does not work. On Redis, grant access to the piton:* " +
		"channels (ACL SETUSER name &piton:*). A Cluster needs Redis 7 for sharded channels.",
	"TokenHeals": "After a lock's data was deleted, its next token was not above the high-water " +
		"mark. Something restores old data: look for replication from a stale copy, or a restore.",
	"LostBeforeExpired": "A lease expired on the server before its holder's deadline. The server's " +
		"clock runs fast or was stepped, or the server was paused. Check its time service.",
	"NothingLeft": "Released locks leave data behind forever. On Redis, look for a module or proxy " +
		"that removes TTLs. In a database, look for triggers on Piton's tables.",
}
