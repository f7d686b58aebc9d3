package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// etcdClient is a coordinator with connections of its own, as a process has it.
type etcdClient struct {
	*etcdlock.Coordinator
	etcd *clientv3.Client
}

func (c etcdClient) Close() error { return c.etcd.Close() }

func connectEtcd(endpoints []string) (etcdClient, error) {
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second, // to leave a frozen member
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

func etcdLaws(t *testing.T, endpoints ...string) {
	admin := onEtcd(t, endpoints...)
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) { return connectEtcd(endpoints) },
		Wipe: func(ctx context.Context) error {
			_, err := admin.etcd.Delete(ctx, "piton/", clientv3.WithPrefix())
			return err
		},
		Leftovers: func(ctx context.Context, prefix string) (int, error) {
			left, err := admin.etcd.Get(ctx, "piton/lock/"+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				return 0, err
			}
			far, err := admin.etcd.Get(ctx, "piton/offset/"+prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
			if err != nil {
				return 0, err
			}
			return int(left.Count + far.Count), nil
		},
		TTL:         time.Second,
		ExpiryDelay: time.Second,
	})
}

// Debian's etcd is of 2019; this is the release that the client is of.
func TestEtcdLawsOnAPresentRelease(t *testing.T) { etcdLaws(t, embedded(t)) }

func TestEtcdLawsOnThreeMembers(t *testing.T) {
	etcdLaws(t, servertest.StartEtcdCluster(t).Endpoints()...)
}

// embedded starts an etcd within this process and returns its address.
func embedded(t *testing.T) string {
	t.Helper()
	server, err := startEmbedded(t, "alone", "127.0.0.1:0", "")
	must(t, err)
	t.Cleanup(server.Close)
	awaitReady(t, server)
	return "http://" + server.Clients[0].Addr().String()
}

// startEmbedded starts a member of a cluster, as etcd writes that; "" is one of its own.
func startEmbedded(t *testing.T, name, peer, cluster string) (*embed.Etcd, error) {
	config := embed.NewConfig()
	config.Name, config.Dir, config.UnsafeNoFsync = name, t.TempDir(), true
	config.TickMs, config.ElectionMs = 20, 200
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	config.ListenClientUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	config.AdvertiseClientUrls = config.ListenClientUrls
	config.ListenPeerUrls = []url.URL{{Scheme: "http", Host: peer}}
	config.AdvertisePeerUrls = config.ListenPeerUrls
	if config.InitialCluster = cluster; cluster == "" {
		config.InitialCluster = config.InitialClusterFromName(name)
	} else {
		config.TickMs, config.ElectionMs = 100, 1000 // which three on a busy machine keep
	}
	return embed.StartEtcd(config)
}

func awaitReady(t *testing.T, server *embed.Etcd) {
	t.Helper()
	select {
	case <-server.Server.ReadyNotify():
	case <-time.After(time.Minute):
		t.Fatal("the embedded etcd is not ready")
	}
}

// embeddedCluster starts three members within this process. stop ends the one of that number.
func embeddedCluster(t *testing.T) (members []*embed.Etcd, stop []func()) {
	t.Helper()
	var peers, cluster []string
	for n := range 3 {
		peers = append(peers, fmt.Sprint("127.0.0.1:", servertest.FreePort(t)))
		cluster = append(cluster, fmt.Sprintf("m%d=http://%s", n, peers[n]))
	}
	for n, peer := range peers {
		m, err := startEmbedded(t, fmt.Sprint("m", n), peer, strings.Join(cluster, ","))
		must(t, err)
		members, stop = append(members, m), append(stop, sync.OnceFunc(m.Close))
		t.Cleanup(stop[n])
	}
	for _, m := range members {
		awaitReady(t, m)
	}
	return members, stop
}

// The leader of a present release is stopped while a lock is held. The holder keeps it, who
// waits has it next, and others go on.
func TestThePresentEtcdLosesItsLeader(t *testing.T) {
	const ttl = 15 * time.Second
	var endpoints []string
	members, stop := embeddedCluster(t)
	for _, m := range members {
		endpoints = append(endpoints, "http://"+m.Clients[0].Addr().String())
	}
	book := newLedger(t)
	opts := []piton.Option{piton.WithTTL(ttl), piton.WithGuards(book)}
	holder := acquire(t, newLocker(t, onEtcd(t, endpoints...), opts...), "a")
	_, granted, _ := waiting(t, onEtcd(t, endpoints...), t.Context(), "a", opts...)

	leader := members[0].Server.Leader()
	for n, m := range members {
		if m.Server.MemberID() == leader {
			stop[n]()
		}
	}
	stopped := time.Now()
	servertest.Eventually(t, 2*ttl, func() bool {
		for _, m := range members {
			if now := m.Server.Leader(); m.Server.MemberID() != leader && (now == 0 || now == leader) {
				return false
			}
		}
		return true
	}, "another leader")
	before := holder.Until()
	release(t, acquire(t, newLocker(t, onEtcd(t, endpoints...), opts...), "b"))
	if took := time.Since(stopped); took > 2*ttl {
		t.Errorf("others went on after %v", took)
	}
	must(t, until(t, ttl, func() error {
		if holder.Err() == nil && !holder.Until().After(before) {
			return errors.New("no renewal")
		}
		return nil
	}))
	must(t, holder.Err(), book.write(t.Context(), holder.Fence()))
	release(t, holder)
	next := await(t, granted, 2*ttl, "lease for who waited")
	if next.Token() <= holder.Token() {
		t.Errorf("token %d after %d", next.Token(), holder.Token())
	}
	must(t, book.write(t.Context(), next.Fence()))
	release(t, next)
	book.check(t)
}
