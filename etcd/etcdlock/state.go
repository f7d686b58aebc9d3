package etcdlock

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/pitonlock/piton"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	lockPrefix = "piton/lock/"
	waitPrefix = "piton/wait/"
	offsetKey  = "piton/offset"
	farPrefix  = "piton/offset/" // of one lock

	// farToken is where a floor is held against its lock alone: the offset of all
	// locks would use up everybody's numbers. Ten thousand writes a second come there
	// after half a century, milliseconds since 1970 after five centuries.
	farToken = piton.Token(1) << 44
)

func lockKey(lock string) string { return lockPrefix + lock }

// waitKey is the place of one who waits. No name and no holder has a zero byte, so that
// the keys of one lock's queue are those between its name with a zero byte and with a one.
func waitKey(lock, holder string) string { return waitPrefix + lock + "\x00" + holder }

func queueOf(lock string) (begin, end string) {
	return waitPrefix + lock + "\x00", waitPrefix + lock + "\x01"
}

// leaseOf is the id of the etcd lease of an acquisition. As it follows from lock
// and holder, a request that is sent again cannot make a second lease, and
// whatever a holder has can be ended without knowing how far its requests came.
func leaseOf(lock, holder string) clientv3.LeaseID {
	sum := sha256.Sum256([]byte(holder + "\x00" + lock)) // neither has a zero byte
	return clientv3.LeaseID(binary.BigEndian.Uint64(sum[:])>>1 | 1)
}

// value is what a lock's key holds, and that of a place in its queue, as JSON.
type value struct {
	Holder string `json:"holder"`
	Owner  string `json:"owner,omitempty"`
	Offset int64  `json:"offset,omitempty"` // what makes the token of the key's revision
}

// record is a lock's key.
type record struct {
	value
	lock     string
	revision int64 // of the write that granted
	lease    clientv3.LeaseID
}

func (r *record) token() piton.Token { return piton.Token(r.revision + r.Offset) }

func parse(kv *mvccpb.KeyValue) (*record, error) {
	r := &record{lock: string(kv.Key[len(lockPrefix):]), revision: kv.ModRevision, lease: clientv3.LeaseID(kv.Lease)}
	if err := json.Unmarshal(kv.Value, &r.value); err != nil || r.Holder == "" {
		return nil, fmt.Errorf("the key %q is not one of piton's: its value is %.100q", kv.Key, kv.Value)
	}
	return r, nil
}

// offset is a number that is added to revisions; it only grows.
type offset struct {
	amount   int64
	revision int64 // of its key, 0 when there is none
}

// waiter is a place in a lock's queue.
type waiter struct {
	key     string
	created int64 // the revision at which it came; who came first is first
	owner   string
}

func waiterOf(kv *mvccpb.KeyValue) *waiter {
	var v value
	_ = json.Unmarshal(kv.Value, &v) // whoever it is, it is passed over when it does not claim
	return &waiter{key: string(kv.Key), created: kv.CreateRevision, owner: v.Owner}
}

// state is what decides about a lock, as one moment had it.
type state struct {
	revision int64  // of the store
	term     uint64 // of the member that answered
	held     *record
	all, far offset
	first    *waiter // of the queue; nil: nobody waits

	// Of the one who asks as a waiter:
	own    int64    // the revision at which it came; 0: it has no place
	ahead  []string // the two places before it, the nearer one first
	placed bool     // ahead is known
}

// asker is who reads a state. Only a waiter reads about its own place.
type asker struct {
	lock, holder string
	waits        bool
	own          int64 // as far as is known
}

// reads are the requests whose answers make a state.
func (a asker) reads() []clientv3.Op {
	begin, end := queueOf(a.lock)
	ops := []clientv3.Op{
		clientv3.OpGet(lockKey(a.lock)), clientv3.OpGet(offsetKey), clientv3.OpGet(farPrefix + a.lock),
		clientv3.OpGet(begin, append(clientv3.WithFirstCreate(), clientv3.WithRange(end))...),
	}
	if !a.waits {
		return ops
	}
	before := []clientv3.OpOption{
		clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithMaxCreateRev(a.own),
		clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend), clientv3.WithLimit(3),
	}
	return append(ops, clientv3.OpGet(waitKey(a.lock, a.holder), clientv3.WithKeysOnly()), clientv3.OpGet(begin, before...))
}

// stateOf reads a state from the last answers of a transaction.
func (a asker) stateOf(answer *clientv3.TxnResponse) (state, error) {
	s := state{revision: answer.Header.Revision, term: answer.Header.RaftTerm}
	responses := answer.Responses[len(answer.Responses)-len(a.reads()):]
	var err error
	if kv := found(responses[0]); kv != nil {
		if s.held, err = parse(kv); err != nil {
			return s, err
		}
	}
	for i, o := range []*offset{&s.all, &s.far} {
		kv := found(responses[1+i])
		if kv == nil {
			continue
		}
		o.revision = kv.ModRevision
		if o.amount, err = strconv.ParseInt(string(kv.Value), 10, 64); err != nil {
			return s, fmt.Errorf("the key %q is not one of piton's: %w", kv.Key, err)
		}
	}
	if kv := found(responses[3]); kv != nil {
		s.first = waiterOf(kv)
	}
	if !a.waits {
		return s, nil
	}
	if kv := found(responses[4]); kv != nil {
		s.own = kv.CreateRevision
	}
	for i, kv := range responses[5].GetResponseRange().GetKvs() {
		switch {
		case kv.CreateRevision == s.own:
			s.placed = i == 0
		case len(s.ahead) < 2:
			s.ahead = append(s.ahead, string(kv.Key))
		}
	}
	return s, nil
}

// heldBy reports whether holder has the lock.
func (s state) heldBy(holder string) bool { return s.held != nil && s.held.Holder == holder }

// turnOf reports whether the lock is free and nobody came before holder.
func (s state) turnOf(lock, holder string) bool {
	return s.held == nil && (s.first == nil || s.first.key == waitKey(lock, holder))
}

// found is the key that one request of a transaction has read; nil: there is none.
func found(r *pb.ResponseOp) *mvccpb.KeyValue {
	if kvs := r.GetResponseRange().GetKvs(); len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

// step is one transaction that grants a lock, if the state is still the same.
type step struct {
	conditions []clientv3.Cmp
	writes     []clientv3.Op
	offset     int64 // added to the transaction's revision it makes the token
}

// grant plans the write that gives the lock to r: a key that was not there, or a
// new revision of r's own. Its token will be above the floor, since the revision
// of the write is above that of the state.
func (s state) grant(r piton.Request) (step, error) {
	t := step{offset: max(s.all.amount, s.far.amount)}
	revision := int64(0)
	if s.held != nil {
		revision = s.held.revision
	}
	t.conditions = []clientv3.Cmp{
		clientv3.Compare(clientv3.ModRevision(lockKey(r.Lock)), "=", revision),
		clientv3.Compare(clientv3.ModRevision(offsetKey), "=", s.all.revision),
		clientv3.Compare(clientv3.ModRevision(farPrefix+r.Lock), "=", s.far.revision),
	}
	if s.held == nil {
		s.inTurn(&t, r.Lock)
	}
	if need := int64(r.Floor) - s.revision; need > t.offset {
		t.offset = need
		key := offsetKey
		if r.Floor >= farToken {
			key = farPrefix + r.Lock
		}
		t.writes = append(t.writes, clientv3.OpPut(key, strconv.FormatInt(need, 10)))
	}
	if t.offset >= int64(piton.MaxToken)-s.revision {
		return t, fmt.Errorf("no token of %q is left: the store's revision is %d, its offset %d; want a sum below %d", r.Lock, s.revision, t.offset, piton.MaxToken)
	}
	text, err := json.Marshal(value{Holder: r.Holder, Owner: r.Owner, Offset: t.offset})
	if err != nil {
		return t, err
	}
	t.writes = append(t.writes, clientv3.OpPut(lockKey(r.Lock), string(text), clientv3.WithLease(leaseOf(r.Lock, r.Holder))))
	return t, nil
}

// inTurn makes it a condition that nobody waits, or takes the place of the first, who gets
// the lock, from the queue. Who was the first is so for as long as its place is there,
// since those who come later have greater revisions.
func (s state) inTurn(t *step, lock string) {
	if s.first == nil {
		begin, end := queueOf(lock)
		t.conditions = append(t.conditions, clientv3.Compare(clientv3.CreateRevision(begin), "=", 0).WithRange(end))
		return
	}
	t.conditions = append(t.conditions, clientv3.Compare(clientv3.CreateRevision(s.first.key), "=", s.first.created))
	t.writes = append(t.writes, clientv3.OpDelete(s.first.key))
}
