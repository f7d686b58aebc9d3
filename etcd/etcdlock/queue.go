package etcdlock

import (
	"context"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Queue implements [piton.Queuer]. Each call renews the waiter's queue entry, so a refusal's
// Remaining is at most a third of the TTL. A waiter goes to the back of the queue if it does
// not call for a whole TTL, or does not claim its turn within a second while others wait.
func (c *Coordinator) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := driver.ValidateRequest(r); err != nil {
		return piton.Grant{}, err
	}
	ctx, explain := c.withDialDiagnosis(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops a background renewal that turned out not to be needed
	g, err := c.queue(ctx, r, c.subscriptions.Get(waitKey(r.Lock, r.Holder)))
	return g, driver.Wrap("queue for", r.Lock, explain(err))
}

// queue advances a waiter until it has the lock or must wait. Each step is one etcd transaction,
// whose response is the state that decides the next step.
func (c *Coordinator) queue(ctx context.Context, r piton.Request, sub *subscription) (piton.Grant, error) {
	// A waiter that was notified of its turn skips the read and renews its lease in parallel,
	// so a hand-off takes one round trip. A request with a token floor always reads, because
	// its token offset is computed from etcd's current revision.
	s, isTurn := sub.snapshot()
	q := query{lock: r.Lock, holder: r.Holder, isWaiter: true, joinRevision: s.joinRevision}
	l := c.newLease(r)
	if s.joinRevision != 0 {
		l.startRefresh(ctx)
	}
	var err error
	if !isTurn || r.Floor > 0 {
		previous := s.revision
		if s, err = c.readState(ctx, q); err == nil && s.revision < previous {
			sub.rewind() // revisions decrease only when etcd is restored from a backup
		}
	}

	for err == nil {
		q.joinRevision = s.joinRevision
		switch {
		case s.canGrant(r): // this waiter's turn
			var g piton.Grant
			if g, s, err = c.tryGrant(ctx, r, q, s, l); g.Token != 0 {
				sub.onGranted()
				return g, nil
			}
		case s.joinRevision == 0: // not in the queue
			s, err = c.join(ctx, r, q, s, l)
		case !s.aheadKnown: // the last read missed the waiters ahead
			s, err = c.readState(ctx, q)
		case sub.observe(s) >= raftkv.ClaimTimeout: // the first waiter has not claimed its turn
			s, err = c.skipFirst(ctx, q, s)
		default:
			return piton.Grant{}, c.keepWaiting(ctx, r.Lock, s, l, sub)
		}
	}
	return piton.Grant{}, err
}

// join adds r to the back of the queue.
func (c *Coordinator) join(ctx context.Context, r piton.Request, q query, s state, l *lease) (state, error) {
	if err := l.createOrRefresh(ctx, s.term); err != nil {
		return s, err
	}
	// A delayed copy of this request must not queue a waiter that holds the lock by then.
	notHolder := clientv3.Compare(clientv3.LeaseValue(lockKey(r.Lock)), "!=", l.id)
	return c.updateQueue(ctx, q, putWithLease(waitKey(r.Lock, r.Holder), r, 0), notHolder)
}

// skipFirst removes the first waiter, unless the lock was taken or the waiter has rejoined.
func (c *Coordinator) skipFirst(ctx context.Context, q query, s state) (state, error) {
	return c.updateQueue(ctx, q, clientv3.OpDelete(s.First.Key),
		absent(lockKey(q.lock)), createdAt(s.First.Key, s.First.Revision))
}

// updateQueue applies write if the conditions hold, and returns the resulting state either way.
func (c *Coordinator) updateQueue(ctx context.Context, q query, write clientv3.Op, conditions ...clientv3.Cmp) (state, error) {
	reads := q.reads()
	resp, err := c.commit(ctx, conditions, append([]clientv3.Op{write}, reads...), reads)
	if err != nil {
		return state{}, err
	}
	return q.parse(resp)
}

// keepWaiting updates the waiter's watches, renews its entry and returns its refusal.
func (c *Coordinator) keepWaiting(ctx context.Context, lock string, s state, l *lease, sub *subscription) error {
	signal(sub.updated)
	if err := l.refresh(ctx, s.term); err != nil {
		return err
	}
	refusal := c.heldError(ctx, lock, s)
	// The watch reports an expiry, so there is no need to poll rapidly just before one.
	whileHeld := max(refusal.Remaining, raftkv.ClaimTimeout)
	refusal.Remaining = s.PollDelay(whileHeld, sub.observe(s), l.ttl)
	return refusal
}
