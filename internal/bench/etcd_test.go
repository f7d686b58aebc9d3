package bench

import (
	"context"
	"testing"

	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/servertest"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func etcdClient(t *testing.T, addr string) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

func session(t *testing.T, c *clientv3.Client) *concurrency.Session {
	t.Helper()
	s, err := concurrency.NewSession(c, concurrency.WithTTL(30))
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// Measures uncontended locks and handoff between two clients on one etcd server.
func TestLongEtcd(t *testing.T) {
	addr := servertest.StartEtcd(t).Endpoint()
	c := etcdClient(t, addr)
	co, err := etcdlock.New(c)
	must(t, err)
	l := locker(t, co)
	shared := session(t, c)
	writes := func(ctx context.Context, w int) error {
		lease, err := c.Grant(ctx, 30)
		if err != nil {
			return err
		}
		if _, err := c.Put(ctx, name("baseline", w), "me", clientv3.WithLease(lease.ID)); err != nil {
			return err
		}
		if _, err := c.Delete(ctx, name("baseline", w)); err != nil {
			return err
		}
		_, err = c.Revoke(ctx, lease.ID)
		return err
	}
	mutex := func(ctx context.Context, s *concurrency.Session, lock string) error {
		m := concurrency.NewMutex(s, lock)
		if err := m.Lock(ctx); err != nil {
			return err
		}
		return m.Unlock(ctx)
	}
	variants := []variant{
		{"baseline: a lease, put, delete, revoke", writes},
		{"put, delete under an existing lease", func(ctx context.Context, w int) error {
			if _, err := c.Put(ctx, name("put", w), "me", clientv3.WithLease(shared.Lease())); err != nil {
				return err
			}
			_, err := c.Delete(ctx, name("put", w))
			return err
		}},
		{"**piton**, etcdlock", func(ctx context.Context, w int) error { return take(ctx, l, name("piton", w)) }},
		{"concurrency.Mutex, one session", func(ctx context.Context, w int) error { return mutex(ctx, shared, name("mutex", w)) }},
		{"concurrency.Mutex, a session for each lock", func(ctx context.Context, w int) error {
			s, err := concurrency.NewSession(c, concurrency.WithTTL(30))
			if err != nil {
				return err
			}
			if err := mutex(ctx, s, name("mutex2", w)); err != nil {
				return err
			}
			return s.Close()
		}},
	}
	report(t, "etcd", freeLocks(t, variants))
	report(t, "etcd-handoff", handOffs(t, []contenders{
		{"**piton**, etcdlock", func(t *testing.T, _ int) func(context.Context, string) (func() error, error) {
			co, err := etcdlock.New(etcdClient(t, addr))
			must(t, err)
			return byPiton(locker(t, co))
		}},
		{"concurrency.Mutex", func(t *testing.T, _ int) func(context.Context, string) (func() error, error) {
			s := session(t, etcdClient(t, addr))
			return func(ctx context.Context, lock string) (func() error, error) {
				m := concurrency.NewMutex(s, lock)
				return func() error { return m.Unlock(context.WithoutCancel(ctx)) }, m.Lock(ctx)
			}
		}},
	}, contenderCounts()[:2], nil))
}
