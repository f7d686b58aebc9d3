// The build tag keeps "make test" from compiling an etcd server.

//go:build etcdserver

package e2e

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// Debian ships etcd 3.4. The embedded server has the same version as the client.
func TestLongEtcdConformanceOnCurrentRelease(t *testing.T) {
	t.Parallel()
	runEtcdConformance(t, time.Second, embedded(t))
}

// embedded starts an in-process etcd and returns its endpoint.
func embedded(t *testing.T) string {
	t.Helper()
	server, err := startEmbedded(t, "alone", "127.0.0.1:0", "")
	must(t, err)
	t.Cleanup(server.Close)
	awaitReady(t, server)
	return "http://" + server.Clients[0].Addr().String()
}

// startEmbedded starts one member. cluster is as for --initial-cluster, or empty for a lone one.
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
		config.TickMs, config.ElectionMs = 100, 1000 // avoids spurious elections under load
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

// embeddedCluster starts three in-process members. stop[n] stops member n.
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

// The holder keeps its lock, the waiter gets it next, and other locks make progress.
func TestLongEtcdCurrentReleaseLosesLeader(t *testing.T) {
	t.Parallel()
	const ttl = 15 * time.Second
	var endpoints []string
	members, stop := embeddedCluster(t)
	for _, m := range members {
		endpoints = append(endpoints, "http://"+m.Clients[0].Addr().String())
	}
	store := newLedger(t)
	opts := []piton.Option{piton.WithTTL(ttl), piton.WithGuards(store)}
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
		t.Errorf("acquiring another lock took %v", took)
	}
	must(t, until(t, ttl, func() error {
		if holder.Err() == nil && !holder.Until().After(before) {
			return errors.New("no renewal")
		}
		return nil
	}))
	must(t, holder.Err(), store.write(t.Context(), holder.Fence()))
	release(t, holder)
	next := await(t, granted, 2*ttl, "the waiter's lease")
	if next.Token() <= holder.Token() {
		t.Errorf("token %d after %d", next.Token(), holder.Token())
	}
	must(t, store.write(t.Context(), next.Fence()))
	release(t, next)
	store.check(t)
}
