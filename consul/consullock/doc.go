// Package consullock implements a [piton.Coordinator] on Consul 1.8 or newer.
//
//	client, err := api.NewClient(api.DefaultConfig())
//	coordinator, err := consullock.New(client)
//	locker, err := piton.New(coordinator, piton.WithTTL(30*time.Second))
//
// Waiters are served in order of arrival. Consul accepts TTLs from session_ttl_min (10 s by
// default) to 24 h, and may keep a crashed holder's lock for up to twice its TTL.
//
// The ACL token needs write access to key_prefix "piton/" and session_prefix "". The first
// acquisition in a datacenter also needs write access to node "piton-locks".
//
// # Keys
//
//	piton/lock/LOCK/holder       the holder, as JSON; deleted with its session
//	piton/lock/LOCK/wait-HOLDER  a queue entry; deleted with its session
//	piton/offset                 added to indexes to form tokens; written after data loss
//	piton/lock/LOCK/offset       the same for one lock, after a floor of 2^44 or more
//
// In LOCK and HOLDER, bytes other than ASCII letters, digits, "-" and "_" are written as "~" and
// two hex digits. A token is the ModifyIndex of the granting write plus the offset.
//
// # Errors
//
// Calls return when their context is canceled. Any error other than [piton.ErrHeld] and
// [piton.ErrLost] means that the outcome is unknown, and wraps Consul's error if there is one.
//
// See docs/backends/consul.md for operations and limitations.
package consullock
