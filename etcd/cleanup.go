package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// keyRoots precede the lock name in the keys of package etcdlock.
var keyRoots = []string{"piton/lock/", "piton/offset/"}

// A keyspace finds the keys of test locks, for the cleanup functions of connect.Conn.
type keyspace struct{ client *clientv3.Client }

func (k keyspace) countLeftovers(ctx context.Context, prefix string) (int, error) {
	count := 0
	for _, root := range keyRoots {
		resp, err := k.client.Get(ctx, root+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return 0, err
		}
		count += int(resp.Count)
	}
	return count, nil
}

// purge does not revoke the etcd leases of held locks; they expire on their own.
func (k keyspace) purge(ctx context.Context, prefix string) error {
	for _, root := range keyRoots {
		if _, err := k.client.Delete(ctx, root+prefix, clientv3.WithPrefix()); err != nil {
			return err
		}
	}
	return nil
}
