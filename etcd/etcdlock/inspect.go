package etcdlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Get implements [piton.Inspector]. Durations are rounded up to whole seconds. A leader
// election restarts every TTL and so counts as a heartbeat. An expired lock appears held until
// etcd deletes its key, up to about a second later.
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	r, _, err := c.readRecord(ctx, lock)
	if err != nil || r == nil {
		return piton.Held{}, false, driver.Wrap("look up", lock, err)
	}
	held, err := c.describe(ctx, r)
	return held, held.Remaining > 0, driver.Wrap("look up", lock, err)
}

// describe looks up the remaining time of a held lock. It returns the zero value if the lease
// has ended since r was read.
func (c *Coordinator) describe(ctx context.Context, r *record) (piton.Held, error) {
	resp, err := hedge(ctx, c, func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
		return c.client.TimeToLive(ctx, r.Lease)
	})
	if err != nil || resp.TTL < 0 {
		return piton.Held{}, err
	}
	// resp.TTL is rounded down, and can exceed the granted TTL after an election.
	return piton.Held{
		Lock:         r.Lock,
		Token:        r.Token(),
		Owner:        r.Owner,
		Remaining:    time.Duration(min(resp.TTL+1, resp.GrantedTTL)) * time.Second,
		HeartbeatAge: time.Duration(max(resp.GrantedTTL-resp.TTL, 0)) * time.Second,
	}, nil
}

// List implements [piton.Inspector]. It sends one request for the locks, then one per lock for
// its remaining time, up to 64 concurrently.
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	resp, err := c.get(ctx, lockKey(prefix), clientv3.WithPrefix(), clientv3.WithLimit(int64(max(limit, 0))))
	if err != nil {
		return nil, driver.Wrap("list", prefix, err)
	}
	locks, errs := make([]piton.Held, len(resp.Kvs)), make([]error, len(resp.Kvs))
	forEachConcurrently(len(locks), func(i int) {
		var r *record
		if r, errs[i] = parseRecord(resp.Kvs[i]); errs[i] == nil {
			locks[i], errs[i] = c.describe(ctx, r)
		}
	})
	if err := errors.Join(errs...); err != nil {
		return nil, driver.Wrap("list", prefix, err)
	}
	return slices.DeleteFunc(locks, func(h piton.Held) bool { return h.Remaining <= 0 }), nil
}

// Break implements [piton.Breaker]. The holder notices at its next renewal.
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	for {
		var s state
		var err error
		if s.Held, _, err = c.readRecord(ctx, lock); err != nil || s.Held == nil {
			return false, driver.Wrap("break", lock, err)
		}
		if s.Held.Token() != token {
			return false, c.heldError(ctx, lock, s)
		}
		// The lease is not revoked: a holder that never received this grant may retry and
		// attach a new grant to it.
		key := lockKey(lock)
		resp, err := c.client.Txn(ctx).If(modifiedAt(key, s.Held.Revision)).Then(clientv3.OpDelete(key)).Commit()
		if err != nil {
			return false, driver.Wrap("break", lock, err)
		}
		if resp.Succeeded {
			return true, nil
		}
	}
}
