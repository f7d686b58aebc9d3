// Package consul registers the Consul URL schemes with [github.com/pitonlock/piton/backend]:
//
//	import _ "github.com/pitonlock/piton/consul"
//
// The URLs, without and with TLS, are:
//
//	consul://:ACLTOKEN@HOST:8500
//	consuls://:ACLTOKEN@HOST:8500?cacert=FILE&cert=FILE&key=FILE
//
// Both accept the options datacenter, namespace and partition. Consul's environment variables,
// such as CONSUL_HTTP_TOKEN, supply the defaults. If you already have a client, use
// [consullock.New] instead.
package consul

import (
	"context"
	"errors"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/consul/consullock"
	"github.com/pitonlock/piton/internal/connect"
)

const (
	defaultPort = "8500"
	syntax      = "consul://:ACLTOKEN@HOST:8500 (options: datacenter, namespace, partition; with consuls:// also cacert, cert, key)"
)

func init() {
	connect.Register(connect.Backend{
		Name:            "Consul",
		Schemes:         []string{"consul", "consuls"},
		Example:         "consul://HOST",
		OpenCoordinator: openCoordinator,
		Profile: connect.Profile{
			DoubleTTL: true,
			TradeOff:  "short TTLs: replacing a crashed holder takes up to two TTLs",
		},
		Advice:   advice,
		TTLError: ttlError,
		Proxyable: func(t connect.Target) (string, string, bool) {
			return t.URL, defaultPort, t.Scheme() == "consul"
		},
	})
}

// NewClient returns a client for a consul or consuls URL, without contacting the agent. Any
// error is a *backend.URLError.
func NewClient(url string) (*api.Client, error) {
	client, _, err := newClient(connect.Target{Role: connect.Coordinator, URL: url})
	return client, err
}

func newClient(t connect.Target) (*api.Client, *api.Config, error) {
	u, addrs, err := t.ParseHosts(defaultPort)
	switch {
	case err != nil:
		return nil, nil, err
	case len(addrs) > 1:
		return nil, nil, t.Errorf("too many hosts; use one agent, which finds the servers")
	case u.User.Username() != "":
		return nil, nil, t.Errorf("Consul takes an ACL token, not a user; use %s", syntax)
	}
	cfg := api.DefaultConfig()
	cfg.Address, cfg.Scheme = addrs[0], "http"
	if token, ok := u.User.Password(); ok {
		cfg.Token, cfg.TokenFile = token, ""
	}
	options := map[string]*string{"datacenter": &cfg.Datacenter, "namespace": &cfg.Namespace, "partition": &cfg.Partition}
	if u.Scheme == "consuls" {
		cfg.Scheme = "https"
		options["cacert"] = &cfg.TLSConfig.CAFile
		options["cert"] = &cfg.TLSConfig.CertFile
		options["key"] = &cfg.TLSConfig.KeyFile
	}
	if err := connect.ReadOptions(u, options); err != nil {
		return nil, nil, t.SyntaxError(err, syntax)
	}
	client, err := api.NewClient(cfg)
	return client, cfg, t.SyntaxError(err, syntax)
}

func serverOf(cfg *api.Config) connect.Server {
	return connect.Server{Kind: connect.KindConsul, TLS: cfg.Scheme == "https", Addrs: []string{cfg.Address}}
}

func openCoordinator(ctx context.Context, t connect.Target) (connect.Conn, error) {
	client, cfg, err := newClient(t)
	if err != nil {
		return connect.Conn{}, err
	}
	c, err := consullock.New(client)
	if err != nil {
		return connect.Conn{}, err
	}
	keys := keyspace{client}
	conn := connect.Conn{Coordinator: c, CountLeftovers: keys.countLeftovers, Purge: keys.purge}
	conn.Close = func() error {
		cfg.Transport.CloseIdleConnections()
		return nil
	}
	err = t.Probe(ctx, serverOf(cfg), func(ctx context.Context) error {
		_, meta, err := client.KV().Keys("piton/", "/", consistentRead(ctx))
		switch {
		case connect.Mentions(err, "No cluster leader"):
			return connect.Unavailable(err, "%s is unreachable: %v; check that a majority of the servers is running", t, err)
		case err == nil && meta.LastIndex == 0: // Consul sends an index even with a 404
			return errors.New("the response is not from Consul")
		}
		return err
	})
	if err != nil {
		_ = conn.Close()
		return connect.Conn{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	conn.Warnings, _ = c.Check(ctx) // best effort: the ACL token may lack the privilege
	return conn, nil
}

// consistentRead returns options for a read that only a leader with a majority can serve.
func consistentRead(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

func advice(err error) string {
	switch {
	case connect.Mentions(err, "ACL not found"):
		return "check the ACL token"
	case connect.Mentions(err, "No path to datacenter"):
		return "correct the datacenter in the URL"
	case connect.Mentions(err, "Permission denied"):
		return `the ACL token needs key_prefix "piton/" write, session_prefix "" write and, for the first lock, node "piton-locks" write`
	}
	return ""
}

func ttlError(err error) error {
	if ttlErr, ok := errors.AsType[*consullock.TTLError](err); ok {
		return ttlErr
	}
	return nil
}
