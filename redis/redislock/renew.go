package redislock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/script"
)

const (
	// maxRenewalsPerScript limits how long one script call blocks the server.
	maxRenewalsPerScript = 100

	// codeRenewError starts a reply of renew.lua that carries an error message for one grant.
	codeRenewError int64 = -1
)

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := lease.ValidateGrant("redislock", g); err != nil {
		return piton.Grant{}, err
	}
	call := renewCall(g)
	replies, err := c.client.Run(ctx, c.scripts.renew, call.Keys, call.Args)
	return renewResult(g, replies, 0, err)
}

// RenewBatch implements [piton.BatchRenewer]. It uses one script call per 100 grants on a single
// server, and one pipeline per node on a Cluster.
func (c *Coordinator) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	results := make([]piton.RenewResult, len(grants))
	size, renew := maxRenewalsPerScript, c.renewInOneScript
	if c.isCluster {
		size, renew = script.MaxBatch, c.renewInPipeline
	}
	valid := make([]int, 0, len(grants))
	for i, g := range grants {
		if results[i].Err = lease.ValidateGrant("redislock", g); results[i].Err == nil {
			valid = append(valid, i)
		}
	}
	for indexes := range slices.Chunk(valid, size) {
		renew(ctx, grants, results, indexes)
	}
	return results
}

// renewInOneScript renews the grants at indexes with one call. A Cluster would reject it, because
// the keys span slots.
func (c *Coordinator) renewInOneScript(ctx context.Context, grants []piton.Grant, results []piton.RenewResult, indexes []int) {
	keys, args := make([]string, 0, 2*len(indexes)), make([]any, 0, 3*len(indexes))
	for _, i := range indexes {
		call := renewCall(grants[i])
		keys, args = append(keys, call.Keys...), append(args, call.Args...)
	}
	replies, err := c.client.Run(ctx, c.scripts.renew, keys, args)
	for n, i := range indexes {
		results[i].Grant, results[i].Err = renewResult(grants[i], replies, n, err)
	}
}

// renewInPipeline renews the grants at indexes with one call each.
func (c *Coordinator) renewInPipeline(ctx context.Context, grants []piton.Grant, results []piton.RenewResult, indexes []int) {
	// Abandon a hung node early, so the caller gets the other nodes' results before its deadline.
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*3/4)
		defer cancel()
	}
	calls := make([]script.Call, len(indexes))
	for n, i := range indexes {
		calls[n] = renewCall(grants[i])
	}
	for n, reply := range c.client.batch(ctx, c.scripts.renew, calls) {
		i := indexes[n]
		results[i].Grant, results[i].Err = renewResult(grants[i], reply.Values, 0, reply.Err)
	}
}

func renewCall(g piton.Grant) script.Call {
	return script.Call{
		Keys: keys(g.Lock)[:2], // the queue is not needed
		Args: []any{g.Holder, int64(g.Token), g.TTL.Milliseconds()},
	}
}

// renewResult returns the result for g, the nth grant of a call that returned replies and err.
func renewResult(g piton.Grant, replies []any, n int, err error) (piton.Grant, error) {
	var reply lease.Reply
	if err == nil {
		reply, err = parseRenewal(replies, n)
	}
	switch {
	case err != nil:
		return piton.Grant{}, fmt.Errorf("redislock: renew %q: %w", g.Lock, script.Explain(err))
	case reply.Code != lease.Done:
		return piton.Grant{}, reply.LostError(g)
	}
	return newGrant(g.Fence, g.TTL), nil
}

func parseRenewal(replies []any, n int) (lease.Reply, error) {
	if n >= len(replies) {
		return lease.Reply{}, script.UnexpectedReply(replies)
	}
	values, _ := replies[n].([]any)
	if len(values) == 2 && values[0] == codeRenewError {
		return lease.Reply{}, fmt.Errorf("%v", values[1])
	}
	return lease.ParseReply(values)
}
