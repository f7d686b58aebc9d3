package consullock

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
)

// maxPollDelay is how long a waiter relies on its watch before it polls anyway.
const maxPollDelay = 5 * time.Second

// Queue implements [piton.Queuer]. Each call renews the waiter's session, so a refusal's
// Remaining is at most a third of the TTL. A waiter goes to the back of the queue if its session
// expires, or if it does not claim its turn within a second while others wait.
func (c *Coordinator) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := driver.ValidateRequest(r); err != nil {
		return piton.Grant{}, err
	}
	g, err := c.queue(ctx, r, c.subscriptions.Get(waitKey(r.Lock, r.Holder)))
	return g, driver.Wrap("queue for", r.Lock, err)
}

// queue advances a waiter, one step per iteration, until it has the lock or must wait. It opens a
// session, joins the queue and takes the lock if it is free and the waiter is first. If another
// waiter is first and has left the lock unclaimed for too long, queue removes it.
func (c *Coordinator) queue(ctx context.Context, r piton.Request, sub *subscription) (piton.Grant, error) {
	var sess session // created or renewed by this call, so a grant gets its full TTL
	s, err := c.readState(ctx, r.Lock)
	for err == nil {
		position := s.position(r)
		if position >= 0 && s.queue[position].Lease != sess.id {
			// An earlier request created the entry, so continue with its session.
			c.discardSession(ctx, sess)
			if sess, err = c.renewSession(ctx, s.queue[position].Lease); err != nil {
				break
			}
		}
		switch {
		case s.Held.IsHeldBy(r.Holder):
			return c.reacquire(ctx, r, s, sess)
		case sess.id == "":
			sess, err = c.openSession(ctx, r)
		case position < 0:
			s, err = c.join(ctx, r, s, sess)
		case position == 0 && s.Held == nil:
			var g piton.Grant
			if g, s, err = c.tryGrant(ctx, r, s, sess); g.Token != 0 {
				return g, nil
			}
		case sub.observe(s) >= raftkv.ClaimTimeout:
			s, err = c.skipFirst(ctx, r.Lock, s)
		default:
			c.setWatch(sub, s.watchTarget(position))
			refusal := s.HeldError(r.Lock)
			refusal.Remaining = s.PollDelay(maxPollDelay, sub.observe(s), sess.ttl)
			return piton.Grant{}, refusal
		}
	}
	return piton.Grant{}, err
}

// join adds r to the back of the queue. A copy of the request that arrives after r was served
// has no effect, because by then the lock key has changed or the session is gone.
func (c *Coordinator) join(ctx context.Context, r piton.Request, s state, sess session) (state, error) {
	key := waitKey(r.Lock, r.Holder)
	s, err := c.updateQueue(ctx, r.Lock, txn{
		conditions: api.TxnOps{checkIndex(holderKey(r.Lock), s.index), checkIndex(key, 0)},
		ops:        api.TxnOps{lockOp(key, raftkv.Value{Holder: r.Holder, Owner: r.Owner}, sess)},
	})
	if err != nil {
		// The write may still arrive, so the retry must use the same session.
		c.pendingSessions.Store(sessionName(r.Lock, r.Holder), sess.id)
	}
	return s, err
}

// skipFirst removes the first waiter, unless the lock was taken or the waiter has rejoined.
func (c *Coordinator) skipFirst(ctx context.Context, lock string, s state) (state, error) {
	return c.updateQueue(ctx, lock, txn{
		conditions: api.TxnOps{checkIndex(holderKey(lock), s.index), checkIndex(s.First.Key, s.First.Revision)},
		ops:        api.TxnOps{deleteOp(s.First.Key)},
	})
}

// updateQueue commits t if its conditions hold, and returns the resulting state either way.
func (c *Coordinator) updateQueue(ctx context.Context, lock string, t txn) (state, error) {
	if _, _, err := c.commit(ctx, t); err != nil {
		return state{}, err
	}
	return c.readState(ctx, lock)
}
