package consullock

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
)

// In these types, Lease is a session ID and Revision is a ModifyIndex.
type (
	record = raftkv.Record[string]
	waiter = raftkv.Waiter[string]
)

// parseRecord parses a lock key. It returns nil if the key is missing or has no session.
func parseRecord(pair *api.KVPair) (*record, error) {
	if pair == nil || pair.Session == "" {
		return nil, nil
	}
	lock, err := unescape(strings.TrimSuffix(strings.TrimPrefix(pair.Key, lockPrefix), holderSuffix))
	if err != nil {
		return nil, err
	}
	r := &record{
		Lock:     lock,
		Created:  int64(pair.CreateIndex),
		Revision: int64(pair.ModifyIndex),
		Lease:    pair.Session,
	}
	if err := r.Decode(pair.Key, pair.Value); err != nil {
		return nil, err
	}
	if _, err := time.ParseDuration(r.TTL); err != nil {
		return nil, raftkv.ForeignKeyError(pair.Key, pair.Value)
	}
	return r, nil
}

// readRecord returns the lock's record, or nil if it is free.
func (c *Coordinator) readRecord(ctx context.Context, lock string) (*record, error) {
	pair, _, err := c.client.KV().Get(holderKey(lock), consistent(ctx))
	if err != nil {
		return nil, err
	}
	return parseRecord(pair)
}

// state is a consistent snapshot of a lock and its whole queue.
type state struct {
	raftkv.State[string]
	index int64     // ModifyIndex of the lock key, or 0 if it does not exist
	queue []*waiter // in order of arrival
}

// position returns the index of r's entry in the queue, or -1.
func (s state) position(r piton.Request) int {
	key := waitKey(r.Lock, r.Holder)
	return slices.IndexFunc(s.queue, func(w *waiter) bool { return w.Key == key })
}

func (c *Coordinator) readState(ctx context.Context, lock string) (s state, err error) {
	results, _, err := c.commit(ctx, txn{ops: api.TxnOps{
		{KV: &api.KVTxnOp{Verb: api.KVGetTree, Key: lockDir(lock) + "/"}},
		// A plain get would fail the transaction if the key does not exist.
		{KV: &api.KVTxnOp{Verb: api.KVGetTree, Key: raftkv.GlobalOffsetKey}},
	}})
	if err != nil {
		return s, err
	}
	s.Offsets = raftkv.NewOffsets(offsetKey(lock))
	lockKey, waitPrefix := holderKey(lock), waitKey(lock, "")
	for _, result := range results {
		switch pair, index := result.KV, int64(result.KV.ModifyIndex); {
		case pair.Key == lockKey:
			s.index = index
			s.Held, err = parseRecord(pair)
		case pair.Key == s.Offsets.Global.Key:
			err = s.Offsets.Global.Decode(pair.Value, index)
		case pair.Key == s.Offsets.PerLock.Key:
			err = s.Offsets.PerLock.Decode(pair.Value, index)
		case strings.HasPrefix(pair.Key, waitPrefix) && pair.Session != "":
			s.queue = append(s.queue, raftkv.ParseWaiter(pair.Key, pair.Value, index, pair.Session))
		}
		if err != nil {
			return s, err
		}
	}
	// Entries are never rewritten, so their indexes give the order of arrival.
	slices.SortFunc(s.queue, func(a, b *waiter) int { return cmp.Compare(a.Revision, b.Revision) })
	if len(s.queue) > 0 {
		s.First = s.queue[0]
	}
	return s, nil
}

// planGrant returns the transaction that creates the lock key for r, or rewrites it to raise
// the token, provided that s is still current. The token is the write's index plus offset.
func (s state) planGrant(r piton.Request, sess session) (t txn, offset int64, err error) {
	global, perLock := s.Offsets.Global, s.Offsets.PerLock
	latestIndex := max(s.index, global.Revision, perLock.Revision, sess.index)
	offset, storeAt, err := s.Offsets.Next(r.Floor, latestIndex)
	if err != nil {
		return t, 0, err
	}
	t.conditions = api.TxnOps{
		checkIndex(holderKey(r.Lock), s.index),
		checkIndex(global.Key, global.Revision),
		checkIndex(perLock.Key, perLock.Revision),
	}
	if i := s.position(r); i >= 0 {
		// The first waiter stays first for as long as its entry exists.
		t.conditions = append(t.conditions, checkIndex(s.queue[i].Key, s.queue[i].Revision))
		t.ops = append(t.ops, deleteOp(s.queue[i].Key))
	}
	if storeAt != "" {
		t.ops = append(t.ops, setOp(storeAt, strconv.FormatInt(offset, 10)))
	}
	value := raftkv.Value{
		Holder: r.Holder, Owner: r.Owner, Offset: offset, TTL: sess.ttl.String(), Floor: r.Floor,
	}
	t.ops = append(t.ops, lockOp(holderKey(r.Lock), value, sess))
	return t, offset, nil
}
