package consullock

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
)

// Get implements [piton.Inspector]. Consul does not report a session's remaining time, so
// Remaining is always the full TTL and HeartbeatAge is 0.
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	held, err := c.readRecord(ctx, lock)
	if err != nil || held == nil {
		return piton.Held{}, false, driver.Wrap("look up", lock, err)
	}
	return describe(held), true, nil
}

func describe(r *record) piton.Held {
	ttl, _ := time.ParseDuration(r.TTL) // validated by parseRecord
	return piton.Held{Lock: r.Lock, Token: r.Token(), Owner: r.Owner, Remaining: ttl}
}

// List implements [piton.Inspector], with the same durations as [Coordinator.Get]. It fetches
// all locks that start with prefix and applies the limit on the client.
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	pairs, _, err := c.client.KV().List(lockPrefix+escape(prefix), consistent(ctx))
	if err != nil {
		return nil, driver.Wrap("list", prefix, err)
	}
	var locks []piton.Held
	for _, pair := range pairs {
		if !strings.HasSuffix(pair.Key, holderSuffix) {
			continue
		}
		held, err := parseRecord(pair)
		if err != nil {
			return nil, driver.Wrap("list", prefix, err)
		}
		if held != nil {
			locks = append(locks, describe(held))
		}
	}
	slices.SortFunc(locks, func(a, b piton.Held) int { return strings.Compare(a.Lock, b.Lock) })
	if limit > 0 && len(locks) > limit {
		locks = locks[:limit]
	}
	return locks, nil
}

// Break implements [piton.Breaker]. The holder notices at its next renewal.
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	for {
		held, err := c.readRecord(ctx, lock)
		if err != nil || held == nil {
			return false, driver.Wrap("break", lock, err)
		}
		if held.Token() != token {
			return false, held.HeldError()
		}
		// The session is not destroyed: a holder that never received this grant may retry and
		// attach a new grant to it.
		_, broken, err := c.commit(ctx, txn{
			conditions: api.TxnOps{checkIndex(holderKey(lock), held.Revision)},
			ops:        api.TxnOps{deleteOp(holderKey(lock))},
		})
		if err != nil || broken {
			return broken, driver.Wrap("break", lock, err)
		}
	}
}
