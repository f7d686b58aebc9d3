package etcdlock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const driver raftkv.Driver = "etcdlock"

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.Queuer       = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

// Coordinator grants locks in one etcd cluster. It implements [piton.Coordinator],
// [piton.Queuer], [piton.BatchRenewer], [piton.Inspector] and [piton.Breaker]. It is safe for
// concurrent use and does not need to be closed.
type Coordinator struct {
	client        *clientv3.Client
	leases        pb.LeaseClient // clientv3 can neither choose a lease ID nor renew without retries
	subscriptions raftkv.Registry[subscription]
}

// New returns a coordinator that uses c. It sends no requests. The caller keeps ownership of c
// and closes it after the last lease has been released.
func New(c *clientv3.Client) (*Coordinator, error) {
	if c == nil {
		return nil, errors.New("etcdlock: nil client")
	}
	if c.ActiveConnection() == nil {
		return nil, errors.New("etcdlock: client has no connection; create it with clientv3.New")
	}
	return &Coordinator{client: c, leases: clientv3.RetryLeaseClient(c)}, nil
}

// Acquire implements [piton.Coordinator]. The TTL is rounded up to whole seconds, and etcd
// raises it to at least 1.5 election timeouts; the grant carries the resulting TTL. An empty
// holder, a TTL that is not positive and a floor of [piton.MaxToken] or more are errors.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := driver.ValidateRequest(r); err != nil {
		return piton.Grant{}, err
	}
	ctx, explain := c.withDialDiagnosis(ctx)
	g, err := c.acquire(ctx, r)
	return g, driver.Wrap("acquire", r.Lock, explain(err))
}

// acquire reads before it writes, so that contending for a held lock costs no writes. It loops
// only when another client has made progress in between.
func (c *Coordinator) acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	q, l := query{lock: r.Lock, holder: r.Holder}, c.newLease(r)
	s, err := c.readState(ctx, q)
	for err == nil {
		if !s.canGrant(r) {
			// An unused lease is left to expire. A revoke request could be delayed until
			// this holder has waited its turn and attached the lock to the same lease.
			return piton.Grant{}, c.heldError(ctx, r.Lock, s)
		}
		var g piton.Grant
		if g, s, err = c.tryGrant(ctx, r, q, s, l); g.Token != 0 {
			return g, nil
		}
	}
	return piton.Grant{}, err
}

// tryGrant grants r, which s must allow. If s is out of date, it returns a zero grant and the
// current state instead.
func (c *Coordinator) tryGrant(ctx context.Context, r piton.Request, q query, s state, l *lease) (piton.Grant, state, error) {
	if s.Held != nil && s.Held.Token() > r.Floor { // a repeated request
		if err := l.refresh(ctx, s.term); err != nil {
			return piton.Grant{}, s, err
		}
		return newGrant(r, s.Held.Revision, s.Held.Offset, l.ttl), s, nil
	}

	txn, err := s.planGrant(r)
	// Prepare the lease that the key will be attached to. planGrant fails only if no token is
	// left.
	switch {
	case err != nil && s.Held == nil:
		err = errors.Join(err, l.discard(ctx))
	case err != nil: // the holder keeps its current grant
	case s.Held != nil:
		err = l.refresh(ctx, s.term)
	case s.First == nil || l.inFlight == nil:
		err = l.createOrRefresh(ctx, s.term)
	default: // a waiter's renewal is in flight and is checked after the transaction
	}
	if err != nil {
		return piton.Grant{}, s, err
	}

	resp, err := c.commit(ctx, txn.conditions, txn.writes, q.reads())
	if err != nil {
		return piton.Grant{}, s, err
	}
	if !resp.Succeeded {
		s, err = q.parse(resp)
		return piton.Grant{}, s, err
	}
	// Wait for a waiter's background renewal. This does nothing if the lease was prepared above.
	if err := l.refresh(ctx, resp.Header.RaftTerm); err != nil {
		return piton.Grant{}, s, err
	}
	g := newGrant(r, resp.Header.Revision, txn.offset, l.ttl)
	if g.Token > piton.MaxToken {
		return piton.Grant{}, s, errors.Join(raftkv.ErrTokensExhausted, l.discard(ctx))
	}
	return g, s, nil
}

// newGrant stores the offset in Ref, so that Release can recover the revision from the token.
func newGrant(r piton.Request, revision, offset int64, ttl time.Duration) piton.Grant {
	return piton.Grant{
		Fence: piton.Fence{Lock: r.Lock, Token: piton.Token(revision + offset), Holder: r.Holder},
		TTL:   ttl,
		Ref:   strconv.FormatInt(offset, 10),
	}
}

// heldError returns the refusal for s, with the holder's remaining time if etcd reports it.
func (c *Coordinator) heldError(ctx context.Context, lock string, s state) *piton.HeldError {
	refusal := s.HeldError(lock)
	if s.Held != nil {
		if held, err := c.describe(ctx, s.Held); err == nil {
			refusal.Remaining = max(held.Remaining, time.Millisecond) // 0 would mean unknown
		}
	}
	return refusal
}

// Release implements [piton.Coordinator]. It also revokes the grant's etcd lease, so that a
// delayed request of the same acquisition has no effect.
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	release := c.releaseGrant
	if g.Token == 0 {
		release = c.releaseHolder
	}
	ctx, explain := c.withDialDiagnosis(ctx)
	return driver.Wrap("release", g.Lock, explain(release(ctx, g)))
}

// releaseHolder removes whatever g.Holder has: the lock, a queue entry or an unused lease.
func (c *Coordinator) releaseHolder(ctx context.Context, g piton.Grant) error {
	if err := c.revoke(ctx, leaseID(g.Lock, g.Holder)); err != nil {
		return err
	}
	held, _, err := c.readRecord(ctx, g.Lock)
	if err != nil || held == nil {
		return err
	}
	return held.Verify(g)
}

// releaseGrant deletes the lock key if it still belongs to g, then revokes the lease. A lock that
// is already free is not an error.
func (c *Coordinator) releaseGrant(ctx context.Context, g piton.Grant) error {
	offset, err := strconv.ParseInt(g.Ref, 10, 64)
	if err != nil {
		return fmt.Errorf("invalid Ref %q; pass the grant that Acquire returned: %w", g.Ref, err)
	}
	id, key := leaseID(g.Lock, g.Holder), lockKey(g.Lock)
	var sent atomic.Int32
	resp, err := hedge(ctx, c, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		sent.Add(1)
		return c.client.Txn(ctx).If(
			modifiedAt(key, int64(g.Token)-offset),
			// After a backup is restored, the same revision may belong to another holder.
			clientv3.Compare(clientv3.LeaseValue(key), "=", id),
		).Then(clientv3.OpDelete(key)).Else(clientv3.OpGet(key)).Commit()
	})
	if err != nil {
		return err
	}
	held, err := parseRecord(firstKV(resp.Responses[0]))
	if err != nil {
		return err
	}
	if held.IsHeldBy(g.Holder) {
		return held.Verify(g) // the token was raised, and the new grant still needs the lease
	}
	if err := c.revoke(ctx, id); err != nil || held == nil {
		return err
	}
	// hedge sent several copies and another may have succeeded, so ErrLost could be wrong.
	if sent.Load() > 1 {
		return errors.New("the lock has a new holder; an unresponsive member may have released it")
	}
	return held.Verify(g)
}
