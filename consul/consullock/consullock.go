package consullock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
)

const driver raftkv.Driver = "consullock"

var (
	_ piton.Coordinator = (*Coordinator)(nil)
	_ piton.Queuer      = (*Coordinator)(nil)
	_ piton.Inspector   = (*Coordinator)(nil)
	_ piton.Breaker     = (*Coordinator)(nil)
)

// Coordinator grants locks in one Consul datacenter. It implements [piton.Coordinator],
// [piton.Queuer], [piton.Inspector] and [piton.Breaker]. It is safe for concurrent use and does
// not need to be closed.
type Coordinator struct {
	client        *api.Client
	watches       atomic.Int64 // watch queries in flight
	subscriptions raftkv.Registry[subscription]

	// pendingSessions maps a session name to the ID used by a write whose outcome is unknown.
	// The retry reuses that session, so that releasing the lock also invalidates the earlier
	// write if it is still in transit.
	pendingSessions sync.Map
}

// New returns a coordinator that uses c, with its datacenter, namespace and ACL token. It sends
// no requests.
func New(c *api.Client) (*Coordinator, error) {
	if c == nil {
		return nil, errors.New("consullock: nil client")
	}
	return &Coordinator{client: c}, nil
}

// Acquire implements [piton.Coordinator]. It returns a *[TTLError] if the TTL is below Consul's
// session_ttl_min (10 s by default) or above 24 h. An empty holder and a floor of
// [piton.MaxToken] or more are errors too. Consul does not report a session's remaining time, so
// [piton.HeldError.Remaining] is 0 for a held lock.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := driver.ValidateRequest(r); err != nil {
		return piton.Grant{}, err
	}
	g, err := c.acquire(ctx, r)
	return g, driver.Wrap("acquire", r.Lock, err)
}

// acquire reads before it writes, so that contending for a held lock costs no writes.
func (c *Coordinator) acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	s, err := c.readState(ctx, r.Lock)
	switch {
	case err != nil:
		return piton.Grant{}, err
	case s.Held.IsHeldBy(r.Holder):
		return c.reacquire(ctx, r, s, session{})
	case s.position(r) >= 0:
		return c.queue(ctx, r, &subscription{}) // a waiter keeps its position
	case s.IsTurnOf(waitKey(r.Lock, r.Holder)):
		return c.acquireFree(ctx, r, s)
	}
	return piton.Grant{}, s.HeldError(r.Lock)
}

// acquireFree acquires a lock that has neither a holder nor waiters in s. It loops only when
// another client has made progress in between.
func (c *Coordinator) acquireFree(ctx context.Context, r piton.Request, s state) (piton.Grant, error) {
	if _, _, err := s.planGrant(r, session{}); err != nil {
		return piton.Grant{}, err // fail before creating a session
	}
	sess, err := c.openSession(ctx, r)
	if err != nil {
		return piton.Grant{}, err
	}
	for {
		var g piton.Grant
		switch g, s, err = c.tryGrant(ctx, r, s, sess); {
		case err != nil:
			c.pendingSessions.Store(sessionName(r.Lock, r.Holder), sess.id)
			return piton.Grant{}, err
		case g.Token != 0:
			return g, nil
		case s.Held.IsHeldBy(r.Holder): // an earlier request from this holder arrived late
			return c.reacquire(ctx, r, s, sess)
		case !s.IsTurnOf(waitKey(r.Lock, r.Holder)):
			c.discardSession(ctx, sess)
			return piton.Grant{}, s.HeldError(r.Lock)
		}
	}
}

// reacquire serves the current holder: it restarts the TTL and raises the token above the floor
// if necessary. opened is the session that this call has opened so far, if any.
func (c *Coordinator) reacquire(ctx context.Context, r piton.Request, s state, opened session) (piton.Grant, error) {
	if opened.id != s.Held.Lease {
		c.discardSession(ctx, opened)
	}
	sess, err := c.renewSession(ctx, s.Held.Lease)
	if err != nil {
		return piton.Grant{}, err
	}
	c.pendingSessions.Delete(sessionName(r.Lock, r.Holder))
	if s.Held.Token() > r.Floor {
		return newGrant(r, s.Held.Token(), sess), nil
	}
	g, _, err := c.tryGrant(ctx, r, s, sess)
	if err == nil && g.Token == 0 {
		err = errors.New("a concurrent write prevented raising the token; retry")
	}
	return g, err
}

// tryGrant writes the lock key for r. If s is out of date, it returns a zero grant and the
// current state instead.
func (c *Coordinator) tryGrant(ctx context.Context, r piton.Request, s state, sess session) (piton.Grant, state, error) {
	t, offset, err := s.planGrant(r, sess)
	if err != nil {
		return piton.Grant{}, s, err
	}
	results, committed, err := c.commit(ctx, t)
	if err != nil {
		return piton.Grant{}, s, err
	}
	if !committed {
		s, err = c.readState(ctx, r.Lock)
		return piton.Grant{}, s, err
	}
	// Search backward, because the condition on the same key has a result too.
	for _, result := range slices.Backward(results) {
		if result.KV.Key != holderKey(r.Lock) {
			continue
		}
		// LockIndex would not do as a token: it restarts at 1 when the key is deleted.
		token := piton.Token(int64(result.KV.ModifyIndex) + offset)
		if token > piton.MaxToken {
			c.discardSession(ctx, sess)
			return piton.Grant{}, s, raftkv.ErrTokensExhausted
		}
		return newGrant(r, token, sess), s, nil
	}
	return piton.Grant{}, s, errors.New("the transaction's response lacks the lock key")
}

func newGrant(r piton.Request, token piton.Token, sess session) piton.Grant {
	fence := piton.Fence{Lock: r.Lock, Token: token, Holder: r.Holder}
	return piton.Grant{Fence: fence, TTL: sess.ttl, Ref: sess.id}
}

// Renew implements [piton.Coordinator]. It verifies the grant with a consistent read, then
// restarts the TTL of its session.
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return piton.Grant{}, err
	}
	read := func() (*record, error) { return c.readRecord(ctx, g.Lock) }
	keepAlive := func(id string) (time.Duration, error) {
		sess, err := c.renewSession(ctx, id)
		return sess.ttl, err
	}
	held, err := read()
	if err != nil {
		return piton.Grant{}, driver.Wrap("renew", g.Lock, err)
	}
	renewed, err := held.Renew(g, keepAlive, read)
	return renewed, driver.Wrap("renew", g.Lock, err)
}

// Release implements [piton.Coordinator]. It destroys the grant's session, so that a delayed
// request of the same acquisition has no effect. With token 0, it lists all sessions in the
// datacenter to find the holder's.
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	return driver.Wrap("release", g.Lock, c.release(ctx, g))
}

// release destroys g's session, which makes Consul delete the keys attached to it. g.Ref is the ID
// of that session, and held.Lease is the ID of the current holder's.
func (c *Coordinator) release(ctx context.Context, g piton.Grant) error {
	name := sessionName(g.Lock, g.Holder)
	c.pendingSessions.Delete(name)
	if g.Token == 0 {
		if err := c.destroySessionsNamed(ctx, name); err != nil {
			return err
		}
	}
	held, err := c.readRecord(ctx, g.Lock)
	switch {
	case err != nil:
		return err
	case held == nil:
		return c.destroySession(ctx, g.Ref) // the session of a broken grant outlives its key
	case held.IsHeldBy(g.Holder) && (g.Token == 0 || held.Token() == g.Token):
		return c.destroySession(ctx, held.Lease)
	case held.Lease != g.Ref: // a raised token would still need the session
		if err := c.destroySession(ctx, g.Ref); err != nil {
			return err
		}
	}
	return held.Verify(g)
}
