// Package memlock provides an in-memory coordinator for tests and single-process programs.
//
//	locker, err := piton.New(memlock.New())
//
// It uses Go's monotonic clock, so it works with the fake time of [testing/synctest]. Tokens
// restart at 1 in each new Coordinator; a Locker with a guard raises them above the guard's
// high-water mark automatically.
package memlock

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/clock"
)

// A Coordinator grants locks within one process. It implements [piton.Coordinator],
// [piton.Waiter], [piton.Inspector] and [piton.Breaker], and is safe for concurrent use. Its
// methods do not block, and check their context only on entry.
type Coordinator struct {
	clock *clock.Clock

	mu         sync.Mutex
	lastToken  piton.Token            // shared by all locks, so a free lock needs no entry
	hugeTokens map[string]piton.Token // separate counters for locks above hugeToken
	locks      map[string]entry
	sweepAt    int // size of locks that triggers the next sweep
	watchers   map[string]map[chan struct{}]struct{}
}

type entry struct {
	holder, owner string
	token         piton.Token
	renewedAt     time.Duration
	expiresAt     time.Duration
}

const (
	maxTTL       = 100 * 365 * 24 * time.Hour
	minSweepSize = 64

	// A floor this high must not raise the shared counter, or every lock could run out of tokens.
	hugeToken = piton.Token(1) << 52
)

// New returns a Coordinator with no locks held.
func New() *Coordinator {
	return &Coordinator{
		clock: clock.NewWith(nil), locks: map[string]entry{}, hugeTokens: map[string]piton.Token{},
		watchers: map[string]map[chan struct{}]struct{}{}, sweepAt: minSweepSize,
	}
}

// Acquire implements [piton.Coordinator].
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := piton.ValidateLock(r.Lock); err != nil {
		return piton.Grant{}, err
	}
	if r.Holder == "" || r.TTL <= 0 {
		return piton.Grant{}, fmt.Errorf("memlock: holder %q and TTL %v; want a holder and a TTL above 0", r.Holder, r.TTL)
	}
	if r.TTL > maxTTL {
		return piton.Grant{}, fmt.Errorf("memlock: TTL %v is too long; want at most %v", r.TTL, maxTTL)
	}
	if r.Floor >= piton.MaxToken {
		return piton.Grant{}, fmt.Errorf("memlock: no token above the floor %d is left; want a floor below %d", r.Floor, piton.MaxToken)
	}
	if err := ctx.Err(); err != nil {
		return piton.Grant{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	e, held := c.get(r.Lock, now)
	if held && e.holder != r.Holder {
		return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Owner: e.owner, Token: e.token, Remaining: e.expiresAt - now}
	}
	if !held || e.token <= r.Floor {
		next := max(c.lastToken, c.hugeTokens[r.Lock], r.Floor) + 1
		switch {
		case next > piton.MaxToken:
			return piton.Grant{}, fmt.Errorf("memlock: no token above %d is left; want a floor below %d", next-1, piton.MaxToken)
		case next > hugeToken:
			c.hugeTokens[r.Lock] = next
		default:
			c.lastToken = next
		}
		e.token = next
	}
	e.holder, e.owner, e.renewedAt, e.expiresAt = r.Holder, r.Owner, now, now+r.TTL
	c.locks[r.Lock] = e
	c.sweep(now)
	return grant(r.Lock, e, r.TTL), nil
}

func grant(lock string, e entry, ttl time.Duration) piton.Grant {
	return piton.Grant{Fence: piton.Fence{Lock: lock, Token: e.token, Holder: e.holder}, TTL: ttl}
}

// get returns the lock's entry and reports whether it is held. It deletes an expired entry.
func (c *Coordinator) get(lock string, now time.Duration) (entry, bool) {
	e, ok := c.locks[lock]
	if ok && e.expiresAt <= now {
		delete(c.locks, lock)
		return entry{}, false
	}
	return e, ok
}

// sweep deletes expired entries each time the map has doubled, for a constant amortized cost.
func (c *Coordinator) sweep(now time.Duration) {
	if len(c.locks) < c.sweepAt {
		return
	}
	maps.DeleteFunc(c.locks, func(_ string, e entry) bool { return e.expiresAt <= now })
	c.sweepAt = max(minSweepSize, 2*len(c.locks))
}

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := ctx.Err(); err != nil {
		return piton.Grant{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	e, held := c.get(g.Lock, now)
	switch {
	case !held:
		return piton.Grant{}, lostError(g, piton.ReasonExpired, 0)
	case e.holder != g.Holder:
		return piton.Grant{}, lostError(g, piton.ReasonTaken, e.token)
	case e.token != g.Token:
		return piton.Grant{}, lostError(g, piton.ReasonReplaced, e.token)
	}
	e.renewedAt, e.expiresAt = now, now+g.TTL
	c.locks[g.Lock] = e
	return grant(g.Lock, e, g.TTL), nil
}

func lostError(g piton.Grant, reason piton.Reason, by piton.Token) error {
	return &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: reason, By: by}
}

// Release implements [piton.Coordinator].
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e, held := c.get(g.Lock, c.clock.Now())
	switch {
	case !held:
		return nil
	case e.holder != g.Holder:
		return lostError(g, piton.ReasonTaken, e.token)
	case g.Token != 0 && e.token != g.Token:
		return lostError(g, piton.ReasonReplaced, e.token)
	}
	c.free(g.Lock)
	return nil
}

// free deletes a lock and notifies its watchers.
func (c *Coordinator) free(lock string) {
	delete(c.locks, lock)
	for hint := range c.watchers[lock] {
		select {
		case hint <- struct{}{}:
		default:
		}
	}
}

// Watch implements [piton.Waiter]. Release and Break send a hint; expiry does not.
func (c *Coordinator) Watch(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	hint := make(chan struct{}, 1)
	if c.watchers[lock] == nil {
		c.watchers[lock] = map[chan struct{}]struct{}{}
	}
	c.watchers[lock][hint] = struct{}{}
	return hint, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.watchers[lock], hint)
		if len(c.watchers[lock]) == 0 {
			delete(c.watchers, lock)
		}
	}, nil
}

// Get implements [piton.Inspector].
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := ctx.Err(); err != nil {
		return piton.Held{}, false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	e, held := c.get(lock, now)
	if !held {
		return piton.Held{}, false, nil
	}
	return describe(lock, e, now), true, nil
}

// List implements [piton.Inspector].
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	var list []piton.Held
	for lock, e := range c.locks {
		if e.expiresAt > now && strings.HasPrefix(lock, prefix) {
			list = append(list, describe(lock, e, now))
		}
	}
	slices.SortFunc(list, func(a, b piton.Held) int { return strings.Compare(a.Lock, b.Lock) })
	if limit > 0 && len(list) > limit {
		list = list[:limit]
	}
	return list, nil
}

func describe(lock string, e entry, now time.Duration) piton.Held {
	return piton.Held{Lock: lock, Token: e.token, Owner: e.owner, Remaining: e.expiresAt - now, HeartbeatAge: now - e.renewedAt}
}

// Break implements [piton.Breaker].
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.clock.Now()
	e, held := c.get(lock, now)
	switch {
	case !held:
		return false, nil
	case e.token != token:
		return false, &piton.HeldError{Lock: lock, Owner: e.owner, Token: e.token, Remaining: e.expiresAt - now}
	}
	c.free(lock)
	return true, nil
}
