package consullock

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/internal/raftkv"
)

// txn is a Consul transaction that applies ops if all conditions hold.
type txn struct {
	conditions, ops api.TxnOps
}

// commit runs t. A failed condition is not an error and only leaves committed false. Any other
// rollback is an error, for example for an expired session or a missing ACL permission.
func (c *Coordinator) commit(ctx context.Context, t txn) (results api.TxnResults, committed bool, err error) {
	committed, resp, _, err := c.client.Txn().Txn(slices.Concat(t.conditions, t.ops), consistent(ctx))
	if err != nil {
		return nil, false, err
	}
	if committed {
		return resp.Results, true, nil
	}
	var reasons []string
	for _, e := range resp.Errors {
		if e.OpIndex < len(t.conditions) && !strings.Contains(e.What, "Permission denied") {
			return nil, false, nil
		}
		reasons = append(reasons, e.What)
	}
	return nil, false, fmt.Errorf("consul rolled the transaction back: %s", strings.Join(reasons, "; "))
}

// checkIndex is the condition that key has the given ModifyIndex, or is absent if index is 0.
func checkIndex(key string, index int64) *api.TxnOp {
	if index == 0 {
		return &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVCheckNotExists, Key: key}}
	}
	return &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVCheckIndex, Key: key, Index: uint64(index)}}
}

// lockOp writes a key that Consul deletes when sess ends.
func lockOp(key string, v raftkv.Value, sess session) *api.TxnOp {
	return &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVLock, Key: key, Value: v.Encode(), Session: sess.id}}
}

func setOp(key, value string) *api.TxnOp {
	return &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: key, Value: []byte(value)}}
}

func deleteOp(key string) *api.TxnOp {
	return &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVDelete, Key: key}}
}

// consistent makes the leader confirm its leadership with a quorum before it serves a read.
// Otherwise a deposed leader could return stale data.
func consistent(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

func writeOptions(ctx context.Context) *api.WriteOptions {
	return new(api.WriteOptions).WithContext(ctx)
}
