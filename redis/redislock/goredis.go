package redislock

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

const (
	subscribeTimeout = 5 * time.Second

	// A subscription is pinged regularly and dropped if nothing arrives for idleTimeout.
	pingInterval = 3 * time.Second
	idleTimeout  = 3 * pingInterval
)

// New returns a coordinator that uses a go-redis client for a single server, a Sentinel primary
// (redis.NewFailoverClient) or a Cluster. It does not contact the server. The caller owns the
// client and closes it after the Coordinator.
//
// New rejects a *redis.Ring, because two Ring clients may route one lock to different servers.
func New(c redis.UniversalClient) (*Coordinator, error) {
	client, err := redisclient.NewGoRedis("redislock", c)
	if err != nil {
		return nil, err
	}
	return newCoordinator(&goRedis{client}, client.Cluster != nil), nil
}

type goRedis struct{ *redisclient.GoRedis }

// batch uses a separate pipeline for each Cluster node.
func (c *goRedis) batch(ctx context.Context, s script.Script, calls []script.Call) []script.Reply {
	if c.Cluster == nil {
		return s.Batch(ctx, c.UniversalClient, calls)
	}
	nodes := map[*redis.Client][]int{} // indexes into calls
	for i, call := range calls {
		node, err := c.Cluster.MasterForKey(ctx, call.Keys[0])
		if err != nil { // the slot map is unavailable
			return slices.Repeat([]script.Reply{{Err: err}}, len(calls))
		}
		nodes[node] = append(nodes[node], i)
	}
	replies := runGroups(ctx, calls, slices.Collect(maps.Values(nodes)), func(subset []script.Call) []script.Reply {
		return s.Batch(ctx, c.UniversalClient, subset)
	})
	for i := range replies {
		replies[i].Err = c.NodeError(ctx, calls[i].Keys[0], replies[i].Err)
	}
	return replies
}

func (c *goRedis) subscribe(ctx context.Context, channel string, confirmed func(), deliver func(payload string)) error {
	if c.Cluster == nil {
		return receive(ctx, c.Subscribe(ctx, channel), func() bool { return true }, confirmed, deliver)
	}
	primary, err := c.Cluster.MasterForKey(ctx, channel)
	if err != nil {
		return err
	}
	// A subscription survives when its node is demoted, but SPUBLISH counts only subscribers on
	// the primary. Reload the slot map at every check: after a failover, a single reload may ask
	// a node that still has the old map.
	isPrimary := func() bool {
		current, err := c.Cluster.MasterForKey(ctx, channel)
		c.Cluster.ReloadState(ctx)
		return err != nil || current == primary
	}
	err = receive(ctx, primary.SSubscribe(ctx, channel), isPrimary, confirmed, deliver)
	if ctx.Err() == nil {
		c.Cluster.ReloadState(ctx)
	}
	return err
}

// receive reads from pubsub until ctx ends, the connection fails or its server is no longer the
// primary. It closes pubsub.
func receive(ctx context.Context, pubsub *redis.PubSub, isPrimary func() bool, confirmed func(), deliver func(payload string)) error {
	defer pubsub.Close()
	defer context.AfterFunc(ctx, func() { _ = pubsub.Close() })()
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case <-ping.C:
				if !isPrimary() {
					_ = pubsub.Close()
					return
				}
				_ = pubsub.Ping(ctx)
			case <-done:
				return
			}
		}
	}()
	for timeout := subscribeTimeout; ; timeout = idleTimeout {
		message, err := pubsub.ReceiveTimeout(ctx, timeout)
		if err != nil {
			return err
		}
		switch m := message.(type) {
		case *redis.Subscription:
			if m.Kind == "sunsubscribe" { // the slot moved to another node
				return nil
			}
			confirmed()
		case *redis.Message:
			deliver(m.Payload)
		}
	}
}
