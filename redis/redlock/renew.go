package redlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	r := c.RenewBatch(ctx, []piton.Grant{g})[0]
	return r.Grant, r.Err
}

// RenewBatch implements [piton.BatchRenewer] with pipelines of up to 250 renewals per server. A
// lease that a majority renews is then restored, in the background, on servers that lack it.
func (c *Coordinator) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	results := make([]piton.RenewResult, len(grants))
	for start := 0; start < len(grants); start += script.MaxBatch {
		end := min(start+script.MaxBatch, len(grants))
		c.renewChunk(ctx, grants[start:end], results[start:end])
	}
	return results
}

// renewChunk renews grants with one pipeline per server and fills in results.
func (c *Coordinator) renewChunk(ctx context.Context, grants []piton.Grant, results []piton.RenewResult) {
	var batch []script.Call
	var valid []piton.Grant
	var indexes []int // of the valid grants
	var maxTTL time.Duration
	for i, g := range grants {
		if results[i].Err = lease.ValidateGrant("redlock", g); results[i].Err != nil {
			continue
		}
		batch = append(batch, script.Call{Keys: keys(g.Lock), Args: []any{g.Holder, int64(g.Token), g.TTL.Milliseconds()}})
		valid, indexes = append(valid, g), append(indexes, i)
		maxTTL = max(maxTTL, g.TTL)
	}
	if len(indexes) == 0 {
		return
	}
	tallies := make([]tally, len(indexes))
	responded := 0
	restorer := c.newRestorer(valid)
	calls := make([]*call, len(c.servers))
	for i := range calls {
		renew := func(ctx context.Context, client redis.UniversalClient) (any, error) {
			renewals := parseRenewals(renewScript.Batch(ctx, client, batch))
			restorer.observe(i, renewals) // here, so that late responses are seen too
			return renewals, nil
		}
		calls[i] = &call{lock: valid[0].Lock, expires: restorer.sent.Add(maxTTL), do: renew}
	}
	ctxErr := c.gather(ctx, calls, func(r response) bool {
		renewals, _ := r.value.([]renewal)
		for n := range tallies {
			if r.err != nil {
				tallies[n].count(lease.Reply{}, r.err)
				continue
			}
			tallies[n].count(renewals[n].Reply, c.servers[r.from].wrap(renewals[n].err))
		}
		if r.err == nil && renewals[0].err == nil {
			responded++
		}
		return responded >= c.majority
	})
	confirmed := make([]bool, len(indexes))
	for n, i := range indexes {
		results[i].Grant, results[i].Err = c.renewResult(grants[i], &tallies[n], ctxErr)
		confirmed[n] = results[i].Err == nil
	}
	restorer.confirm(confirmed)
}

// renewal is one server's result for one grant.
type renewal struct {
	lease.Reply
	err error
}

func parseRenewals(replies []script.Reply) []renewal {
	renewals := make([]renewal, len(replies))
	for n, reply := range replies {
		r := &renewals[n]
		if r.err = reply.Err; r.err == nil {
			r.Reply, r.err = lease.ParseReply(reply.Values)
		}
	}
	return renewals
}

// renewResult decides whether g was renewed, is lost, or has an unknown outcome.
func (c *Coordinator) renewResult(g piton.Grant, t *tally, ctxErr error) (piton.Grant, error) {
	switch {
	case t.done >= c.majority:
		return newGrant(g.Fence, g.TTL, g.Ref), nil
	case t.free+t.conflicts >= c.majority:
		return piton.Grant{}, t.lostError(g)
	}
	errs := append(t.errs, ctxErr)
	if t.responded() < c.majority {
		return piton.Grant{}, fmt.Errorf("redlock: renew %q: %w", g.Lock, c.noQuorumError(t.responded(), errs))
	}
	split := fmt.Errorf("%d of %d servers have the lease and %d do not, want %d that agree",
		t.done, len(c.servers), t.free+t.conflicts, c.majority)
	return piton.Grant{}, fmt.Errorf("redlock: renew %q: %w", g.Lock, errors.Join(append([]error{split}, errs...)...))
}
