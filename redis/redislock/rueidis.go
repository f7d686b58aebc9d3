package redislock

import (
	"context"

	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/rueidis"
)

// NewRueidis is like [New] for a rueidis client in any mode. rueidis pipelines concurrent
// requests, which helps when many leases are acquired at once. Waiting uses a connection from its
// blocking pool. DisableRetry has no effect on the coordinator's scripts.
//
// After a planned Cluster failover, a waiter may stay subscribed to the old primary for a while
// and lose its place in the queue.
func NewRueidis(c rueidis.Client) (*Coordinator, error) {
	client, err := redisclient.NewRueidis("redislock", c)
	if err != nil {
		return nil, err
	}
	return newCoordinator(&rueidisClient{client}, client.Cluster), nil
}

type rueidisClient struct{ *redisclient.Rueidis }

// batch runs the calls concurrently and relies on rueidis to pipeline them.
func (c *rueidisClient) batch(ctx context.Context, s script.Script, calls []script.Call) []script.Reply {
	each := make([][]int, len(calls))
	for i := range calls {
		each[i] = []int{i}
	}
	return runGroups(ctx, calls, each, func(one []script.Call) []script.Reply {
		values, err := c.Run(ctx, s, one[0].Keys, one[0].Args)
		return []script.Reply{{Values: values, Err: err}}
	})
}

func (c *rueidisClient) subscribe(ctx context.Context, channel string, confirmed func(), deliver func(payload string)) error {
	conn, _ := c.Dedicate()
	defer conn.Close()
	command := conn.B().Subscribe().Channel(channel).Build()
	if c.Cluster {
		command = conn.B().Ssubscribe().Channel(channel).Build()
	}
	ctx = rueidis.WithOnSubscriptionHook(ctx, func(s rueidis.PubSubSubscription) {
		if s.Kind == "subscribe" || s.Kind == "ssubscribe" {
			confirmed()
		}
	})
	return conn.Receive(ctx, command, func(m rueidis.PubSubMessage) { deliver(m.Message) })
}
