// Package etcdlock implements a [piton.Coordinator] on etcd 3.4 or newer.
//
//	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
//	coordinator, err := etcdlock.New(client)
//	locker, err := piton.New(coordinator)
//
// Waiters are served in order of arrival. TTLs are whole seconds, and at least 2 s with etcd's
// default settings. The client's role needs READWRITE on the prefix "piton/".
//
// # Keys
//
//	piton/lock/LOCK            the holder, as JSON; deleted with its etcd lease
//	piton/wait/LOCK\x00HOLDER  a queue entry; deleted with its etcd lease
//	piton/offset               added to revisions to form tokens; written after data loss
//	piton/offset/LOCK          the same for one lock, after a floor of 2^44 or more
//
// A token is the revision of the granting write plus the offset.
//
// # Errors
//
// Calls return when their context is canceled. Any error other than [piton.ErrHeld] and
// [piton.ErrLost] means that the outcome is unknown, and wraps etcd's error if there is one.
//
// See docs/backends/etcd.md for operations and limitations.
package etcdlock
