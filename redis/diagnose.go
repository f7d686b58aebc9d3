package redis

import (
	"context"
	"errors"
	"strings"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/redis/go-redis/v9"
)

// probe runs ping as the first request to the servers of t.
func probe(ctx context.Context, t connect.Target, ping func(context.Context) error) error {
	_, addrs, err := parseHosts(t)
	if err != nil {
		return err
	}
	return t.Probe(ctx, connect.Server{Kind: connect.KindRedis, TLS: usesTLS(t), Addrs: addrs}, ping)
}

func probeClient(ctx context.Context, t connect.Target, client redis.UniversalClient) error {
	return probe(ctx, t, func(ctx context.Context) error { return verifyTopology(ctx, t, client, "the server") })
}

// verifyTopology checks that a server responds, accepts writes and is deployed as the scheme
// says. Errors refer to the server by name.
func verifyTopology(ctx context.Context, t connect.Target, client redis.UniversalClient, name string) error {
	want := topologyOf(t)
	switch err := client.Ping(ctx).Err(); {
	case connect.Mentions(err, "cluster support disabled"):
		return t.Errorf("%s is not a Cluster node; use redis://HOST:PORT", name)
	case want == sentinel && errors.Is(err, redis.Nil):
		return t.Errorf("the Sentinel does not know a primary of that name; use %s", syntax[sentinel])
	case want == sentinel && connect.Mentions(err, "unknown command", "Unknown command"):
		return t.Errorf("%s is not a Sentinel; use redis://HOST:PORT", name)
	case err != nil:
		return err
	}

	info, err := client.Info(ctx, "server", "replication", "cluster").Result()
	if err != nil {
		info, _ = client.Info(ctx).Result() // before Redis 7, INFO takes at most one section
	}
	has := func(line string) bool { return strings.Contains(info, line+"\r\n") }
	use := "use"
	if want == independent {
		use = "use independent servers, or"
	}
	switch {
	case has("redis_mode:sentinel"):
		return t.Errorf("%s is a Sentinel; %s %s", name, use, syntax[sentinel])
	case want == sentinel, want == cluster: // these clients find the primary themselves
		return nil
	case has("redis_mode:cluster"), has("cluster_enabled:1"):
		return t.Errorf("%s is a Cluster node; %s %s", name, use, syntax[cluster])
	case has("role:slave") && want == independent:
		return t.Errorf("%s is a replica; use independent servers", name)
	case has("role:slave"):
		return t.Errorf("%s is a replica; use its primary, or %s", name, syntax[sentinel])
	}
	return nil
}

func advice(err error) string {
	switch {
	case connect.Mentions(err, "protected mode"):
		return "set a password on the server, or connect over the loopback interface"
	case connect.Mentions(err, "WRONGPASS", "NOAUTH", "password"):
		return connect.AdviceCredentials
	case connect.Mentions(err, "NOPERM"):
		return "the user needs the keys and channels piton:* and the commands in docs/backends/redis.md"
	case connect.Mentions(err, "READONLY"):
		return "the server is a replica: use its primary"
	case connect.Mentions(err, "CLUSTERDOWN"):
		return "some slots have no primary: restart the node, or run CLUSTER FAILOVER TAKEOVER on its replica"
	case connect.Mentions(err, "DB index is out of range"):
		return "correct the database number in the URL"
	case connect.Mentions(err, "OOM command not allowed"):
		return "the server is full: raise its maxmemory, or remove keys"
	case connect.Mentions(err, "max number of clients"):
		return connect.AdviceConnectionLimit
	}
	return ""
}
