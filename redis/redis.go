// Package redis registers the Redis URL schemes with [github.com/pitonlock/piton/backend]:
//
//	import _ "github.com/pitonlock/piton/redis"
//
// The URLs are:
//
//	redis://USER:PASSWORD@HOST:6379/DB
//	redis+sentinel://USER:PASSWORD@SENTINEL:26379,SENTINEL:26379/NAME/DB
//	redis+cluster://USER:PASSWORD@HOST:6379,HOST:6379
//	redlock://USER:PASSWORD@HOST:6379,HOST:6379,HOST:6379/DB
//
// For TLS, use rediss, rediss+sentinel, rediss+cluster or redlocks. Query options are passed to
// go-redis. If you already have a client, use [redislock.New] or [redlock.New] instead.
package redis

import (
	"context"
	"errors"
	"time"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/redis/redislock"
)

// warningsTimeout is short because one hung Cluster node would otherwise delay every open.
const warningsTimeout = 2 * time.Second

func init() {
	connect.Register(connect.Backend{
		Name:            "Redis",
		Schemes:         []string{"redis", "rediss", "redis+sentinel", "rediss+sentinel", "redis+cluster", "rediss+cluster"},
		Example:         "redis://HOST",
		OpenCoordinator: openCoordinator,
		Profile:         connect.Profile{TradeOff: "durability: a failover can lose a grant, so attach a guard"},
		Advice:          advice,
		Proxyable:       proxyable,
	})
	connect.Register(connect.Backend{
		Name:            "Redlock",
		Schemes:         []string{"redlock", "redlocks"},
		Example:         "redlock://HOST,HOST,HOST",
		OpenCoordinator: openRedlock,
		Profile:         connect.Profile{TradeOff: "speed, fairness between processes, and exclusion if a majority loses its data"},
		Proxyable:       proxyable,
	})
}

func proxyable(t connect.Target) (url, port string, ok bool) {
	return t.URL, defaultPort, t.Scheme() == "redis" || t.Scheme() == "redlock"
}

func openCoordinator(ctx context.Context, t connect.Target) (connect.Conn, error) {
	client, err := NewClient(t.URL)
	if err != nil {
		return connect.Conn{}, err
	}
	c, err := redislock.New(client)
	if err != nil {
		return connect.Conn{}, errors.Join(err, client.Close())
	}
	keys := keyspace{client, redislockKeys}
	conn := connect.Conn{
		Coordinator:    c,
		Close:          func() error { return errors.Join(c.Close(), client.Close()) },
		CountLeftovers: keys.countLeftovers,
		Purge:          keys.purge,
	}
	if err := probeClient(ctx, t, client); err != nil {
		_ = conn.Close()
		return connect.Conn{}, err
	}
	if !t.Inspect {
		ctx, cancel := context.WithTimeout(ctx, warningsTimeout)
		defer cancel()
		conn.Warnings, _ = c.Check(ctx) // best effort: the user may lack the privilege
	}
	return conn, nil
}
