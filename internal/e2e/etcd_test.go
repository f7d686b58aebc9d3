package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcdClient is a coordinator with its own connections, like a separate process.
type etcdClient struct {
	*etcdlock.Coordinator
	etcd *clientv3.Client
}

func (c etcdClient) Close() error { return c.etcd.Close() }

func connectEtcd(endpoints []string) (etcdClient, error) {
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second, // drops a frozen member
	})
	if err != nil {
		return etcdClient{}, err
	}
	c, err := etcdlock.New(etcd)
	return etcdClient{c, etcd}, err
}

func onEtcd(tb testing.TB, endpoints ...string) etcdClient {
	tb.Helper()
	c, err := connectEtcd(endpoints)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close()) })
	return c
}

func runEtcdConformance(t *testing.T, ttl time.Duration, endpoints ...string) {
	admin := onEtcd(t, endpoints...)
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) { return connectEtcd(endpoints) },
		Wipe: func(ctx context.Context) error {
			_, err := admin.etcd.Delete(ctx, "piton/", clientv3.WithPrefix())
			return err
		},
		Leftovers: func(ctx context.Context, prefix string) (int, error) {
			locks, err := admin.etcd.Get(ctx, "piton/lock/"+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				return 0, err
			}
			offsets, err := admin.etcd.Get(ctx, "piton/offset/"+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				return 0, err
			}
			return int(locks.Count + offsets.Count), nil
		},
		TTL:         ttl,
		ExpiryDelay: time.Second,
	})
}

// An election restarts all TTLs, so the timeout is long enough for a busy machine.
func TestLongEtcdConformanceOnCluster(t *testing.T) {
	t.Parallel()
	cluster := servertest.StartEtcdCluster(t, "--election-timeout", "2000")
	runEtcdConformance(t, 3*time.Second, cluster.Endpoints()...)
}
