package etcdlock

import (
	"context"
	"strconv"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	lockPrefix   = "piton/lock/"
	waitPrefix   = "piton/wait/"
	offsetPrefix = "piton/offset/"
)

func lockKey(lock string) string { return lockPrefix + lock }

func waitKey(lock, holder string) string { return waitPrefix + lock + "\x00" + holder }

// queueRange returns the key range of a lock's queue. Lock names contain no zero byte, so the
// range includes no other lock's entries.
func queueRange(lock string) (begin, end string) {
	return waitPrefix + lock + "\x00", waitPrefix + lock + "\x01"
}

type record = raftkv.Record[clientv3.LeaseID]

// parseRecord parses a lock key. It returns nil if kv is nil.
func parseRecord(kv *mvccpb.KeyValue) (*record, error) {
	if kv == nil {
		return nil, nil
	}
	r := &record{
		Lock:     string(kv.Key[len(lockPrefix):]),
		Created:  kv.CreateRevision,
		Revision: kv.ModRevision,
		Lease:    clientv3.LeaseID(kv.Lease),
	}
	return r, r.Decode(string(kv.Key), kv.Value)
}

// readRecord returns the lock's record, or nil if it is free, and the current Raft term.
func (c *Coordinator) readRecord(ctx context.Context, lock string) (held *record, term uint64, err error) {
	resp, err := c.get(ctx, lockKey(lock))
	if err != nil {
		return nil, 0, err
	}
	if len(resp.Kvs) > 0 {
		held, err = parseRecord(resp.Kvs[0])
	}
	return held, resp.Header.RaftTerm, err
}

// state is a lock and its queue at one revision of the store.
type state struct {
	raftkv.State[clientv3.LeaseID]
	revision int64
	term     uint64 // Raft term of the member that responded

	// The remaining fields are read only for waiters.
	joinRevision int64    // revision of the waiter's queue entry, or 0 if it has none
	ahead        []string // keys of up to two entries before it, nearest first
	aheadKnown   bool     // false if the query's joinRevision was out of date
}

// canGrant reports whether r's holder already has the lock or may take it now.
func (s state) canGrant(r piton.Request) bool {
	return s.Held.IsHeldBy(r.Holder) || s.IsTurnOf(waitKey(r.Lock, r.Holder))
}

// A query reads the state of a lock on behalf of one holder.
type query struct {
	lock, holder string
	isWaiter     bool
	joinRevision int64 // last known value of state.joinRevision
}

// Positions of the operations in query.reads.
const (
	readLock = iota
	readGlobalOffset
	readLockOffset
	readFirstWaiter
	readOwnEntry
	readEntriesAhead
)

func (q query) reads() []clientv3.Op {
	begin, end := queueRange(q.lock)
	ops := []clientv3.Op{
		clientv3.OpGet(lockKey(q.lock)),
		clientv3.OpGet(raftkv.GlobalOffsetKey),
		clientv3.OpGet(offsetPrefix + q.lock),
		clientv3.OpGet(begin, append(clientv3.WithFirstCreate(), clientv3.WithRange(end))...),
	}
	if !q.isWaiter {
		return ops
	}
	return append(ops,
		clientv3.OpGet(waitKey(q.lock, q.holder), clientv3.WithKeysOnly()),
		// The waiter's own entry and the two before it, newest first.
		clientv3.OpGet(begin, clientv3.WithRange(end), clientv3.WithKeysOnly(),
			clientv3.WithMaxCreateRev(q.joinRevision), clientv3.WithLimit(3),
			clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend)))
}

// parse extracts the state from a transaction that ended with q.reads.
func (q query) parse(resp *clientv3.TxnResponse) (s state, err error) {
	s.revision, s.term = resp.Header.Revision, resp.Header.RaftTerm
	results := resp.Responses[len(resp.Responses)-len(q.reads()):]
	if s.Held, err = parseRecord(firstKV(results[readLock])); err != nil {
		return s, err
	}
	s.Offsets = raftkv.NewOffsets(offsetPrefix + q.lock)
	if err := parseOffset(&s.Offsets.Global, results[readGlobalOffset]); err != nil {
		return s, err
	}
	if err := parseOffset(&s.Offsets.PerLock, results[readLockOffset]); err != nil {
		return s, err
	}
	if kv := firstKV(results[readFirstWaiter]); kv != nil {
		s.First = raftkv.ParseWaiter(string(kv.Key), kv.Value, kv.CreateRevision, clientv3.LeaseID(kv.Lease))
	}
	if !q.isWaiter {
		return s, nil
	}
	if kv := firstKV(results[readOwnEntry]); kv != nil {
		s.joinRevision = kv.CreateRevision
	}
	// The entries are newest first, so the rest are ahead of the waiter only if its own is first.
	for i, kv := range results[readEntriesAhead].GetResponseRange().GetKvs() {
		switch {
		case kv.CreateRevision == s.joinRevision:
			s.aheadKnown = i == 0
		case len(s.ahead) < 2:
			s.ahead = append(s.ahead, string(kv.Key))
		}
	}
	return s, nil
}

func parseOffset(offset *raftkv.Offset, result *pb.ResponseOp) error {
	if kv := firstKV(result); kv != nil {
		return offset.Decode(kv.Value, kv.ModRevision)
	}
	return nil
}

// firstKV returns the first key that an operation read, or nil.
func firstKV(result *pb.ResponseOp) *mvccpb.KeyValue {
	if kvs := result.GetResponseRange().GetKvs(); len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

func (c *Coordinator) readState(ctx context.Context, q query) (state, error) {
	resp, err := c.commit(ctx, nil, q.reads(), nil)
	if err != nil {
		return state{}, err
	}
	return q.parse(resp)
}

// grantTxn is a transaction that grants a lock if the state it was planned from is current.
type grantTxn struct {
	conditions []clientv3.Cmp
	writes     []clientv3.Op
	offset     int64 // the token is the transaction's revision plus offset
}

// planGrant returns the transaction that creates the lock key for r, or rewrites it to raise
// the token. s.canGrant(r) must be true.
func (s state) planGrant(r piton.Request) (grantTxn, error) {
	offset, storeAt, err := s.Offsets.Next(r.Floor, s.revision)
	if err != nil {
		return grantTxn{}, err
	}
	key := lockKey(r.Lock)
	txn := grantTxn{offset: offset}
	switch {
	case s.Held != nil:
		txn.conditions = []clientv3.Cmp{modifiedAt(key, s.Held.Revision)}
	case s.First != nil:
		// r is the first waiter, and stays first for as long as its entry exists.
		txn.conditions = []clientv3.Cmp{absent(key), createdAt(s.First.Key, s.First.Revision)}
		txn.writes = []clientv3.Op{clientv3.OpDelete(s.First.Key)}
	default:
		begin, end := queueRange(r.Lock)
		txn.conditions = []clientv3.Cmp{absent(key), absent(begin).WithRange(end)}
	}
	txn.conditions = append(txn.conditions,
		modifiedAt(s.Offsets.Global.Key, s.Offsets.Global.Revision),
		modifiedAt(s.Offsets.PerLock.Key, s.Offsets.PerLock.Revision))
	if storeAt != "" {
		txn.writes = append(txn.writes, clientv3.OpPut(storeAt, strconv.FormatInt(offset, 10)))
	}
	txn.writes = append(txn.writes, putWithLease(key, r, offset))
	return txn, nil
}

// putWithLease writes a lock key or a queue entry that is attached to r's lease.
func putWithLease(key string, r piton.Request, offset int64) clientv3.Op {
	value := raftkv.Value{Holder: r.Holder, Owner: r.Owner, Offset: offset}
	return clientv3.OpPut(key, string(value.Encode()), clientv3.WithLease(leaseID(r.Lock, r.Holder)))
}

func modifiedAt(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

func createdAt(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(key), "=", revision)
}

func absent(key string) clientv3.Cmp { return createdAt(key, 0) }
