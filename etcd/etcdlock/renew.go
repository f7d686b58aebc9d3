package etcdlock

import (
	"context"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// maxTxnOps stays below etcd's default --max-txn-ops of 128.
const maxTxnOps = 100

// Renew implements [piton.Coordinator]. It verifies the grant with a linearizable read, then
// restarts the TTL that etcd originally granted.
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return piton.Grant{}, err
	}
	held, term, err := c.readRecord(ctx, g.Lock)
	if err != nil {
		return piton.Grant{}, driver.Wrap("renew", g.Lock, err)
	}
	return c.renew(ctx, g, held, term)
}

// renew renews g, given the lock's record and the Raft term in which it was read.
func (c *Coordinator) renew(ctx context.Context, g piton.Grant, held *record, term uint64) (piton.Grant, error) {
	keepAlive := func(id clientv3.LeaseID) (time.Duration, error) {
		return c.keepAlive(ctx, id).verify(term)
	}
	reread := func() (*record, error) {
		held, _, err := c.readRecord(ctx, g.Lock)
		return held, err
	}
	renewed, err := held.Renew(g, keepAlive, reread)
	return renewed, driver.Wrap("renew", g.Lock, err)
}

// RenewBatch implements [piton.BatchRenewer]. It verifies up to 100 grants per transaction and
// renews up to 64 of them concurrently.
func (c *Coordinator) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	results := make([]piton.RenewResult, 0, len(grants))
	for chunk := range slices.Chunk(grants, maxTxnOps) {
		results = append(results, c.renewChunk(ctx, chunk)...)
	}
	return results
}

func (c *Coordinator) renewChunk(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	gets := make([]clientv3.Op, len(grants))
	for i, g := range grants {
		gets[i] = clientv3.OpGet(lockKey(g.Lock))
	}
	readCtx, explain := c.withDialDiagnosis(ctx)
	resp, readErr := c.commit(readCtx, nil, gets, nil)
	readErr = explain(readErr)

	results := make([]piton.RenewResult, len(grants))
	forEachConcurrently(len(grants), func(i int) {
		g, result := grants[i], &results[i]
		if readErr != nil {
			result.Err = driver.Wrap("renew", g.Lock, readErr)
			return
		}
		held, err := parseRecord(firstKV(resp.Responses[i]))
		if err != nil {
			result.Err = driver.Wrap("renew", g.Lock, err)
			return
		}
		result.Grant, result.Err = c.renew(ctx, g, held, resp.Header.RaftTerm)
	})
	return results
}
