package redislock

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
)

// client adds what only the coordinator needs to [redisclient.Client].
type client interface {
	redisclient.Client

	// batch pipelines the calls and returns their replies in order. A call may run twice.
	batch(ctx context.Context, s script.Script, calls []script.Call) []script.Reply

	// subscribe passes the messages on channel to deliver until ctx ends or the subscription is
	// lost. It calls confirmed when the server acknowledges the subscription.
	subscribe(ctx context.Context, channel string, confirmed func(), deliver func(payload string)) error
}

// keepSubscribed is like c.subscribe, but resubscribes with backoff until ctx ends. It gives up
// only if the first subscription fails.
func keepSubscribed(ctx context.Context, c client, channel string, confirmed func(), deliver func(payload string)) error {
	const minBackoff, maxBackoff = 50 * time.Millisecond, time.Second
	backoff := minBackoff
	var everConfirmed atomic.Bool
	onConfirm := func() {
		everConfirmed.Store(true)
		confirmed()
	}
	for {
		start := time.Now()
		err := c.subscribe(ctx, channel, onConfirm, deliver)
		if ctx.Err() != nil || !everConfirmed.Load() {
			return err
		}
		if time.Since(start) > maxBackoff {
			backoff = minBackoff
		}
		if ctxutil.Sleep(ctx, backoff) != nil {
			return nil
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// runGroups runs groups of calls concurrently; each group lists indexes into calls. When ctx ends
// it fails the unfinished groups and returns, so a hung node cannot hold back the replies of the
// others even if the client library ignores ctx.
func runGroups(ctx context.Context, calls []script.Call, groups [][]int, run func(subset []script.Call) []script.Reply) []script.Reply {
	type result struct {
		group   int
		replies []script.Reply
	}
	results := make(chan result, len(groups))
	for g, indexes := range groups {
		subset := make([]script.Call, len(indexes))
		for n, i := range indexes {
			subset[n] = calls[i]
		}
		go func() { results <- result{g, run(subset)} }()
	}
	replies := make([]script.Reply, len(calls))
	for range groups {
		select {
		case a := <-results:
			for n, i := range groups[a.group] {
				replies[i] = a.replies[n]
			}
			groups[a.group] = nil // finished
		case <-ctx.Done():
			for _, i := range slices.Concat(groups...) {
				replies[i].Err = context.Cause(ctx)
			}
			return replies
		}
	}
	return replies
}
