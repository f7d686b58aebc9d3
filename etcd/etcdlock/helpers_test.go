package etcdlock_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/pitonlock/piton/etcd/etcdlock"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// client is a coordinator with its own connection. It implements raftkvtest.Client.
type client struct {
	*etcdlock.Coordinator
	etcd *clientv3.Client
}

func (c client) Close() error { return c.etcd.Close() }

func connect(addr string, opts ...grpc.DialOption) (client, error) {
	opts = append(opts, grpc.WithChainUnaryInterceptor(interceptUnary),
		wrapStreams(func(s grpc.ClientStream) grpc.ClientStream { return interceptedStream{s} }))
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop(), DialOptions: opts})
	if err != nil {
		return client{}, err
	}
	c, err := etcdlock.New(etcd)
	return client{c, etcd}, err
}

func open(t *testing.T, addr string, opts ...grpc.DialOption) client {
	t.Helper()
	c, err := connect(addr, opts...)
	Must(t, err)
	t.Cleanup(func() {
		if err := c.Close(); !errors.Is(err, context.Canceled) {
			Must(t, err)
		}
	})
	return c
}

// startParallel marks the test as parallel and gives it its own server.
func startParallel(t *testing.T) (client, *servertest.Etcd) {
	t.Helper()
	t.Parallel()
	server := servertest.StartEtcd(t)
	return open(t, server.Addr()), server
}

var requestKinds = map[string]string{"Txn": Txn, "Range": Get, "LeaseGrant": Create, "LeaseRevoke": Revoke}

func interceptUnary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return Intercept(ctx, cmp.Or(requestKinds[path.Base(method)], Other), func(ctx context.Context) error {
		return invoke(ctx, method, req, reply, cc, opts...)
	})
}

type interceptedStream struct{ grpc.ClientStream }

func (s interceptedStream) SendMsg(m any) error {
	return Intercept(s.Context(), Other, func(context.Context) error { return s.ClientStream.SendMsg(m) })
}

func wrapStreams(wrap func(grpc.ClientStream) grpc.ClientStream) grpc.DialOption {
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, streamer grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := streamer(ctx, desc, cc, method, opts...)
		return wrap(stream), err
	})
}

func (c client) get(t *testing.T, key string, opts ...clientv3.OpOption) *clientv3.GetResponse {
	t.Helper()
	resp, err := c.etcd.Get(t.Context(), key, opts...)
	Must(t, err)
	return resp
}

func (c client) Waiters(t *testing.T, lock string) (holders []string) {
	prefix := "piton/wait/" + lock + "\x00"
	byArrival := clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend)
	for _, kv := range c.get(t, prefix, clientv3.WithPrefix(), byArrival).Kvs {
		holders = append(holders, strings.TrimPrefix(string(kv.Key), prefix))
	}
	return holders
}

func (c client) Leases(t *testing.T) int {
	resp, err := c.etcd.Leases(t.Context())
	Must(t, err)
	return len(resp.Leases)
}

func (c client) PermanentKeys(ctx context.Context, part string) (n int, err error) {
	resp, err := c.etcd.Get(ctx, "piton/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return 0, err
	}
	for _, kv := range resp.Kvs {
		if kv.Lease == 0 && strings.Contains(string(kv.Key), part) {
			n++
		}
	}
	return n, nil
}

func (c client) Revision(t *testing.T, lock string) int64 {
	return c.get(t, "piton/lock/"+lock).Kvs[0].ModRevision
}

func (c client) status(t *testing.T) *clientv3.StatusResponse {
	resp, err := c.etcd.Status(t.Context(), c.etcd.Endpoints()[0])
	Must(t, err)
	return resp
}

func (c client) Writes(t *testing.T) int { return int(c.status(t).RaftIndex) }

func (c client) PutLock(t *testing.T, lock, value string) {
	_, err := c.etcd.Put(t.Context(), "piton/lock/"+lock, value)
	Must(t, err)
}
