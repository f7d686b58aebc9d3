// Package etcd registers the etcd URL schemes with [github.com/pitonlock/piton/backend]:
//
//	import _ "github.com/pitonlock/piton/etcd"
//
// The URLs, without and with TLS, are:
//
//	etcd://USER:PASSWORD@HOST:2379,HOST:2379
//	etcds://USER:PASSWORD@HOST:2379,HOST:2379?cacert=FILE&cert=FILE&key=FILE
//
// If you already have a client, use [etcdlock.New] instead.
package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/connect"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	defaultPort = "2379"
	syntax      = "etcd://USER:PASSWORD@HOST:2379,HOST:2379 (TLS: etcds:// with ?cacert=FILE&cert=FILE&key=FILE)"
)

func init() {
	connect.Register(connect.Backend{
		Name:            "etcd",
		Schemes:         []string{"etcd", "etcds"},
		Example:         "etcd://HOST,HOST",
		OpenCoordinator: openCoordinator,
		Profile: connect.Profile{
			ExpiryLag: time.Second, // etcd polls for expired leases twice a second
			TradeOff:  "short TTLs",
		},
		Advice: advice,
		Proxyable: func(t connect.Target) (string, string, bool) {
			return t.URL, defaultPort, t.Scheme() == "etcd"
		},
	})
}

// NewClient returns a client for an etcd or etcds URL, with keep-alives on and logging off. It
// waits for a server only if it has to authenticate. A malformed URL is a *backend.URLError.
func NewClient(url string) (*clientv3.Client, error) {
	cfg, err := parseURL(connect.Target{Role: connect.Coordinator, URL: url})
	if err != nil {
		return nil, err
	}
	return clientv3.New(cfg)
}

func parseURL(t connect.Target) (clientv3.Config, error) {
	u, addrs, err := t.ParseHosts(defaultPort)
	if err != nil {
		return clientv3.Config{}, err
	}
	cfg := clientv3.Config{
		Endpoints:   addrs,
		Username:    u.User.Username(),
		DialTimeout: 2 * time.Second,
		// Drop a frozen or partitioned member quickly. Ten seconds is gRPC's minimum.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
		Logger:               zap.NewNop(),
	}
	cfg.Password, _ = u.User.Password()
	if (cfg.Username == "") != (cfg.Password == "") {
		return cfg, t.Errorf("the user or the password is missing; use %s", syntax)
	}
	var files transport.TLSInfo
	var options map[string]*string
	if u.Scheme == "etcds" {
		cfg.TLS = &tls.Config{}
		options = map[string]*string{"cacert": &files.TrustedCAFile, "cert": &files.CertFile, "key": &files.KeyFile}
	}
	err = connect.ReadOptions(u, options)
	if err == nil && (!files.Empty() || files.TrustedCAFile != "") {
		cfg.TLS, err = files.ClientConfig()
	}
	return cfg, t.SyntaxError(err, syntax)
}

// dial returns a client for t on which ping has succeeded.
func dial(ctx context.Context, t connect.Target, ping func(context.Context, *clientv3.Client) error) (*clientv3.Client, error) {
	cfg, err := parseURL(t)
	if err != nil {
		return nil, err
	}
	var client *clientv3.Client
	server := connect.Server{Kind: connect.KindEtcd, TLS: cfg.TLS != nil, Addrs: cfg.Endpoints}
	err = t.Probe(ctx, server, func(ctx context.Context) (err error) {
		// New authenticates, so its errors need diagnosis too.
		if client, err = clientv3.New(cfg); err != nil {
			return err
		}
		if err = ping(ctx, client); err != nil {
			_ = client.Close()
		}
		return err
	})
	return client, err
}

func openCoordinator(ctx context.Context, t connect.Target) (connect.Conn, error) {
	client, err := dial(ctx, t, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Get(ctx, "piton/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		return err
	})
	if err != nil {
		return connect.Conn{}, err
	}
	c, err := etcdlock.New(client)
	if err != nil {
		return connect.Conn{}, errors.Join(err, client.Close())
	}
	keys := keyspace{client}
	conn := connect.Conn{Coordinator: c, Close: client.Close, CountLeftovers: keys.countLeftovers, Purge: keys.purge}
	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	conn.KnownBugs, _ = c.Check(ctx) // best effort: the user may lack the privilege
	return conn, nil
}

func advice(err error) string {
	switch {
	case connect.Mentions(err, "password", "user name is empty"):
		return connect.AdviceCredentials
	case connect.Mentions(err, "etcdserver: permission denied"):
		return "the user's role needs READWRITE on the prefix piton/"
	}
	return ""
}
