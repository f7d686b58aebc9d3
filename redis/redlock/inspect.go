package redlock

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

// Get implements [piton.Inspector]. A lock counts as held if a majority of the servers report the
// same grant.
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	list, err := c.readMajority(ctx, lock, func(ctx context.Context, client redis.UniversalClient) (any, error) {
		return describe(ctx, client, []string{lockPrefix + lock})
	})
	if err != nil || len(list) == 0 {
		return piton.Held{}, false, err
	}
	return list[0], true, nil
}

// List implements [piton.Inspector]. It uses SCAN, so it does not block the servers and may miss
// locks that are acquired or released meanwhile.
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	list, err := c.readMajority(ctx, "", func(ctx context.Context, client redis.UniversalClient) (any, error) {
		found, err := redisclient.Scan(ctx, redisclient.DoWith(client), lockPrefix+prefix, "")
		if err != nil {
			return nil, err
		}
		return describe(ctx, client, found)
	})
	if limit > 0 && len(list) > limit {
		list = list[:limit]
	}
	return list, err
}

// readMajority runs read on every server and returns the grants that a majority has, sorted by
// lock name. read must return the result of describe. It is queued behind other calls for lock.
func (c *Coordinator) readMajority(ctx context.Context, lock string, read callFunc) ([]piton.Held, error) {
	copiesOf := map[piton.Fence][]piton.Held{}
	responded, errs := 0, []error(nil)
	ctxErr := c.gather(ctx, c.toAll(call{lock: lock, do: read}), func(r response) bool {
		if r.err != nil {
			errs = append(errs, r.err)
			return false
		}
		responded++
		for fence, held := range r.value.(map[piton.Fence]piton.Held) {
			copiesOf[fence] = append(copiesOf[fence], held)
		}
		return responded >= c.majority
	})
	if responded < c.majority {
		return nil, fmt.Errorf("redlock: inspect: %w", c.noQuorumError(responded, append(errs, ctxErr)))
	}
	var list []piton.Held
	for _, copies := range copiesOf {
		if len(copies) >= c.majority {
			// Report the copy whose expiry costs the lease its majority.
			slices.SortFunc(copies, func(a, b piton.Held) int { return cmp.Compare(b.Remaining, a.Remaining) })
			list = append(list, copies[c.majority-1])
		}
	}
	slices.SortFunc(list, func(a, b piton.Held) int { return strings.Compare(a.Lock, b.Lock) })
	return list, nil
}

// describe reads lock keys on one server. It omits locks that are free, uncommitted or have no TTL.
func describe(ctx context.Context, client redis.UniversalClient, lockKeys []string) (map[piton.Fence]piton.Held, error) {
	found := make(map[piton.Fence]piton.Held, len(lockKeys))
	for chunk := range slices.Chunk(lockKeys, script.MaxBatch) {
		calls := make([]script.Call, len(chunk))
		for i, key := range chunk {
			calls[i].Keys = []string{key}
		}
		for i, reply := range lease.Describe.Batch(ctx, client, calls) {
			if reply.Err != nil {
				return nil, reply.Err
			}
			lock := strings.TrimPrefix(chunk[i], lockPrefix)
			if e, held := lease.ParseEntry(lock, reply.Values); held && e.Remaining > 0 {
				found[piton.Fence{Lock: lock, Token: e.Token, Holder: e.Holder}] = e.Held
			}
		}
	}
	return found, nil
}
