package sim

import (
	"context"
	"time"

	"github.com/pitonlock/piton"
)

// A server is the simulated coordinator. Its methods require world.mu to be held.
type server struct {
	w           *world
	rate        float64                // clock speed relative to the processes
	offset      time.Duration          // size of the clock jump
	last        map[string]piton.Token // by lock
	grants      map[string]grantRecord // by lock
	watches     map[*watch]bool
	queues      map[string][]string    // by lock: holder IDs of the waiters
	subscribers map[string]*subscriber // by holder
}

func newServer(w *world) *server {
	return &server{
		w:           w,
		rate:        1,
		last:        map[string]piton.Token{},
		grants:      map[string]grantRecord{},
		watches:     map[*watch]bool{},
		queues:      map[string][]string{},
		subscribers: map[string]*subscriber{},
	}
}

// A watch is a subscription to the releases of a lock.
type watch struct {
	*process
	lock string
	hint chan struct{}
}

type grantRecord struct {
	piton.Grant
	expiresAt   time.Duration
	acquisition *acquisition
}

func (s *server) now() time.Duration {
	return time.Duration(float64(s.w.now())*s.rate) + s.offset
}

// current returns the lock's grant and reports whether it is unexpired.
func (s *server) current(lock string) (grantRecord, bool) {
	g, ok := s.grants[lock]
	return g, ok && s.now() < g.expiresAt
}

func (s *server) acquire(p *process, t *acquisition, r piton.Request) (piton.Grant, error) {
	g, held := s.current(r.Lock)
	if !held {
		s.offer(r.Lock, r.Holder)
		g, held = s.current(r.Lock)
	}
	if held && g.Holder != r.Holder {
		if t != nil && t == g.acquisition && t.try {
			s.w.violated("UnknownIsNotNo", r.Lock, "TryAcquire was blocked by its own grant, token %d", g.Token)
		}
		return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Token: g.Token, Remaining: g.expiresAt - s.now()}
	}
	if !held || g.Token <= r.Floor {
		g.Fence = s.nextFence(r.Lock, r.Holder, r.Floor)
	}
	g.TTL, g.expiresAt, g.acquisition = r.TTL, s.now()+r.TTL, t
	s.grants[r.Lock] = g
	s.recordGrant(p, "granted", g.Fence)
	return g.Grant, nil
}

// nextFence issues the next token of a lock.
func (s *server) nextFence(lock, holder string, floor piton.Token) piton.Fence {
	before := s.last[lock]
	f := piton.Fence{Lock: lock, Token: max(before, floor) + 1, Holder: holder}
	s.last[lock] = f.Token
	if newest := s.w.tokens[lock]; f.Token <= newest {
		s.w.violated("TokenGrows", lock, "token %d is granted after %d", f.Token, newest)
	}
	s.w.tokens[lock] = f.Token
	return f
}

// recordGrant adds a grant to the trace and checks that it overlaps no valid lease.
func (s *server) recordGrant(p *process, what string, f piton.Fence) {
	if _, known := s.w.firstGranted[f.Holder]; !known {
		s.w.firstGranted[f.Holder] = s.w.now()
	}
	s.w.record(p, what, f, 0, nil)
	s.w.checkExclusive(f)
}

func (s *server) renew(g piton.Grant) (piton.Grant, error) {
	cur, held := s.current(g.Lock)
	if err := checkOwner(g, cur, held); err != nil {
		return piton.Grant{}, err
	}
	cur.expiresAt = s.now() + cur.TTL
	s.grants[g.Lock] = cur
	return cur.Grant, nil
}

func (s *server) release(p *process, g piton.Grant) error {
	if g.Token == 0 {
		s.leave(g.Lock, g.Holder)
	}
	cur, held := s.current(g.Lock)
	if !held {
		return nil
	}
	if g.Token == 0 {
		g.Token = cur.Token // matches any grant of this holder
	}
	if err := checkOwner(g, cur, held); err != nil {
		return err
	}
	delete(s.grants, g.Lock)
	s.notifyWatchers(g.Lock)
	s.w.record(p, "released", cur.Fence, 0, nil)
	s.offer(g.Lock, "")
	if s.w.working[cur.Holder] {
		s.w.violated("ReleaseAfterWork", g.Lock, "token %d is released while its work runs", cur.Token)
	}
	return nil
}

// notifyWatchers sends release notifications over the faulty network.
func (s *server) notifyWatchers(lock string) {
	for watch := range s.watches {
		if watch.lock != lock {
			continue
		}
		delivery := watch.planDelivery(hint, lock)
		s.w.running.Go(func() {
			time.Sleep(delivery.requestDelay)
			watch.waitWhileFrozen()
			if !delivery.requestLost {
				select {
				case watch.hint <- struct{}{}:
				default:
				}
			}
		})
	}
}

// checkOwner returns a *piton.LostError unless g is the current grant.
func checkOwner(g piton.Grant, cur grantRecord, held bool) error {
	lost := &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder}
	switch {
	case !held:
		lost.Reason = piton.ReasonExpired
	case cur.Holder != g.Holder:
		lost.Reason, lost.By = piton.ReasonTaken, cur.Token
	case cur.Token != g.Token:
		lost.Reason, lost.By = piton.ReasonReplaced, cur.Token
	default:
		return nil
	}
	return lost
}

// A client is a process's driver. It implements only piton.Coordinator.
type client struct{ *process }

func (c client) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	t, _ := ctx.Value(acquisitionKey{}).(*acquisition)
	return roundTrip(ctx, c.process, acquire, r.Lock, func() (piton.Grant, error) { return c.w.server.acquire(c.process, t, r) })
}

func (c client) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	return roundTrip(ctx, c.process, renew, g.Lock, func() (piton.Grant, error) { return c.serveRenewal(g) })
}

// serveRenewal runs a renewal on the server and checks the result independently.
func (c client) serveRenewal(g piton.Grant) (piton.Grant, error) {
	before, held := c.w.server.current(g.Lock)
	renewed, err := c.w.server.renew(g)
	if err == nil && (!held || before.Fence != g.Fence) {
		c.w.violated("RenewOnlyOwn", g.Lock, "token %d was renewed after it ended", g.Token)
	}
	return renewed, err
}

func (c client) Release(ctx context.Context, g piton.Grant) error {
	_, err := roundTrip(ctx, c.process, release, g.Lock, func() (piton.Grant, error) { return piton.Grant{}, c.w.server.release(c.process, g) })
	return err
}

// A watcher adds piton.Waiter to a client.
type watcher struct{ client }

func (c watcher) Watch(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
	watch := &watch{c.process, lock, make(chan struct{}, 1)}
	stop := func() {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		delete(c.w.server.watches, watch)
	}
	_, err := roundTrip(ctx, c.process, subscribe, lock, func() (int, error) {
		c.w.server.watches[watch] = true
		return 0, nil
	})
	if err != nil {
		stop()
		return nil, nil, err
	}
	return watch.hint, stop, nil
}

// A batcher adds piton.BatchRenewer to a watcher.
type batcher struct{ watcher }

func (c batcher) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	each := func(renewed func(piton.Grant) (piton.Grant, error)) []piton.RenewResult {
		results := make([]piton.RenewResult, len(grants))
		for i, g := range grants {
			results[i].Grant, results[i].Err = renewed(g)
		}
		return results
	}
	results, err := roundTrip(ctx, c.process, renew, grants[0].Lock, func() ([]piton.RenewResult, error) { return each(c.serveRenewal), nil })
	if err != nil {
		return each(func(piton.Grant) (piton.Grant, error) { return piton.Grant{}, err })
	}
	return results
}
