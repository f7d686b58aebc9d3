package baseline

import (
	"context"
	"errors"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// keyPrefix is below piton/, so the etcd or Consul privileges that Piton needs also cover the lab.
const keyPrefix = "piton/baseline/"

type etcdServer struct{ client *clientv3.Client }

func (s etcdServer) Close() error { return s.client.Close() }
func (s etcdServer) Lock(name string) Lock {
	return &etcdLock{client: s.client, name: keyPrefix + name}
}

func (s etcdServer) Delete(ctx context.Context, name string) error {
	_, err := s.client.Delete(ctx, keyPrefix+name+"/", clientv3.WithPrefix())
	return err
}

// An etcdLock is a key attached to a lease. Its tokens come from a separate counter key rather
// than from etcd's revisions.
type etcdLock struct {
	client *clientv3.Client
	name   string
	lease  clientv3.LeaseID // set by a successful TryAcquire
}

func (l *etcdLock) key() string     { return l.name + "/lock" }
func (l *etcdLock) counter() string { return l.name + "/counter" }

// TryAcquire reads the key first so that polling does not create a lease each time.
func (l *etcdLock) TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	current, err := l.client.Get(ctx, l.key(), clientv3.WithKeysOnly())
	if err != nil || len(current.Kvs) > 0 {
		return false, err
	}
	lease, err := l.client.Grant(ctx, int64((ttl+time.Second-1)/time.Second))
	if err != nil {
		return false, err
	}
	resp, err := l.client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(l.key()), "=", 0)).
		Then(clientv3.OpPut(l.key(), owner, clientv3.WithLease(lease.ID))).Commit()
	if err == nil && resp.Succeeded {
		l.lease = lease.ID
		return true, nil
	}
	_, revokeErr := l.client.Revoke(ctx, lease.ID)
	return false, errors.Join(err, revokeErr)
}

func (l *etcdLock) NextToken(ctx context.Context) (int64, error) {
	for {
		resp, err := l.client.Get(ctx, l.counter())
		if err != nil {
			return 0, err
		}
		var n, revision int64
		for _, kv := range resp.Kvs {
			revision = kv.ModRevision
			if n, err = strconv.ParseInt(string(kv.Value), 10, 64); err != nil {
				return 0, err
			}
		}
		put, err := l.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(l.counter()), "=", revision)).
			Then(clientv3.OpPut(l.counter(), strconv.FormatInt(n+1, 10))).Commit()
		if err != nil || put.Succeeded {
			return n + 1, err
		}
	}
}

func (l *etcdLock) Renew(ctx context.Context, _ string, _ time.Duration) (bool, error) {
	_, err := l.client.KeepAliveOnce(ctx, l.lease)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return false, nil
	}
	return err == nil, err
}

func (l *etcdLock) Release(ctx context.Context, _ string) error {
	_, err := l.client.Revoke(ctx, l.lease)
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}
