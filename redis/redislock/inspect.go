package redislock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
)

// Get implements [piton.Inspector].
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	list, err := c.describe(ctx, []string{lock})
	if err != nil || len(list) == 0 {
		return piton.Held{}, false, err
	}
	return list[0], true, nil
}

// List implements [piton.Inspector]. It uses SCAN, so it does not block the server and may miss
// locks that are acquired or released meanwhile.
//
// If a Cluster primary is down, List returns an error together with the locks on the other
// primaries. Locks that cannot be read are listed by name only.
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	names, anyScanned, scanErr := c.scan(ctx, prefix)
	var list []piton.Held
	var readErr error
	for chunk := range slices.Chunk(names, script.MaxBatch) {
		held, err := c.describe(ctx, chunk)
		list = append(list, held...)
		if err != nil {
			readErr = err
		}
		if limit > 0 && len(list) >= limit {
			list = list[:limit]
			break
		}
	}
	switch {
	case scanErr != nil && anyScanned:
		return list, fmt.Errorf("redislock: list: locks on an unreachable node are missing: %w", errors.Join(scanErr, readErr))
	case scanErr != nil:
		return list, fmt.Errorf("redislock: list: %w", scanErr)
	}
	return list, readErr
}

// scan returns the sorted lock names that start with prefix, and whether any primary responded.
func (c *Coordinator) scan(ctx context.Context, prefix string) (names []string, anyScanned bool, err error) {
	const before, after = "piton:{", "}:lock"
	var mu sync.Mutex
	err = c.client.EachPrimary(ctx, func(ctx context.Context, do redisclient.DoFunc) error {
		found, err := redisclient.Scan(ctx, do, before+redisclient.Escape(prefix), after)
		mu.Lock()
		defer mu.Unlock()
		for _, key := range found {
			escaped := strings.TrimSuffix(strings.TrimPrefix(key, before), after)
			names = append(names, redisclient.Unescape(escaped))
		}
		anyScanned = anyScanned || err == nil
		return err
	})
	slices.Sort(names)
	return slices.Compact(names), anyScanned, err
}

// describe reads the locks and omits those that are free. A lock that cannot be read is listed by
// name only, and the last such error is returned.
func (c *Coordinator) describe(ctx context.Context, locks []string) (list []piton.Held, err error) {
	calls := make([]script.Call, len(locks))
	for i, lock := range locks {
		calls[i].Keys = []string{key(lock, "lock")}
	}
	for i, reply := range c.client.batch(ctx, lease.Describe, calls) {
		if reply.Err != nil {
			list = append(list, piton.Held{Lock: locks[i]})
			err = fmt.Errorf("redislock: inspect: %w", script.Explain(reply.Err))
		} else if entry, ok := lease.ParseEntry(locks[i], reply.Values); ok {
			list = append(list, entry.Held)
		}
	}
	return list, err
}
