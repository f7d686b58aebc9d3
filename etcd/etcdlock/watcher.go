package etcdlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	shortestPause = 50 * time.Millisecond // before a watch that was lost is made anew
	longestPause  = 2 * time.Second
	longestLook   = 5 * time.Second
	soon          = time.Millisecond // for one who has to look, though it is not its turn
)

// Turns implements [piton.Queuer]. It sends nothing: what a waiter watches follows from
// its place, which [Coordinator.Queue] gives it. It ends by stop or with the client.
func (c *Coordinator) Turns(ctx context.Context, lock, holder string) (<-chan time.Duration, func(), error) {
	if err := checkRequest(piton.Request{Lock: lock, Holder: holder, TTL: 1}); err != nil {
		return nil, nil, err
	}
	if c.client.Ctx().Err() != nil {
		return nil, nil, fmt.Errorf("etcdlock: wait for %q: %w", lock, errors.New("the client was closed"))
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	key := waitKey(lock, holder)
	p := &place{looks: make(chan time.Duration, 1), changed: make(chan struct{}, 1), begun: make(chan struct{}, 1)}
	c.mu.Lock()
	c.places[key] = p
	c.mu.Unlock()
	w := &watcher{client: c.client, me: asker{lock: lock, holder: holder, waits: true}, place: p, look: c.look}
	go w.run(running)
	return p.looks, func() {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.places[key] == p {
			delete(c.places, key)
		}
	}, nil
}

// placeOf is what is known of a waiter's place; without a subscription, nothing.
func (c *Coordinator) placeOf(lock, holder string) *place {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.places[waitKey(lock, holder)]; p != nil {
		return p
	}
	return &place{}
}

// place is what a waiter knows of its own: Queue has it from its answers, the watcher
// from what it is told.
type place struct {
	looks   chan time.Duration
	changed chan struct{} // last is of another than the watcher, which follows it
	begun   chan struct{} // watches that go on would wait for revisions that were set back

	mu   sync.Mutex
	last state // the newest; zero: it has no place
	end  int64 // the revision at which the lock has ended since
	due  bool  // its turn was told

	// Since when this waiter knows that the lock is free and that one the first.
	free  int64
	since time.Time
}

// recall is the state of the last answer, and whether the turn has come since.
func (p *place) recall() (state, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last, p.due
}

// observe remembers a state and returns for how long, by this waiter's own clock, the
// lock has been free with the same one in front.
func (p *place) observe(s state) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.revision < max(p.last.revision, p.end) {
		return 0 // the watcher knows better
	}
	p.last, p.due = s, false
	switch {
	case s.held != nil || s.first == nil:
		p.free = 0
		return 0
	case s.first.created != p.free:
		p.free, p.since = s.first.created, time.Now()
	}
	return time.Since(p.since)
}

// follow lets the watcher watch what s makes it wait for.
func (p *place) follow(s state) {
	p.observe(s)
	signal(p.changed)
}

func (p *place) served() {
	p.mu.Lock()
	p.last, p.due = state{}, false
	p.mu.Unlock()
	signal(p.changed)
}

// begin forgets what was known.
func (p *place) begin() {
	p.mu.Lock()
	p.last, p.end, p.due = state{}, 0, false
	p.mu.Unlock()
	signal(p.begun)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// ended takes in that the lock ended, and tells the waiter when to look: the first at
// once, the one behind it when the first may be passed over.
func (p *place) ended(revision int64, own string) {
	p.mu.Lock()
	if p.last.first == nil {
		p.mu.Unlock()
		return
	}
	p.last.held, p.end = nil, revision
	look := claim
	if p.last.first.key == own {
		p.due, look = true, 0
	} else {
		p.free, p.since = p.last.first.created, time.Now()
	}
	p.mu.Unlock()
	p.tell(look)
}

// seen takes in what the watcher has read, and tells the waiter when to look.
func (p *place) seen(s state, me asker) {
	p.observe(s)
	switch {
	case s.heldBy(me.holder):
	case s.own == 0:
		p.tell(soon) // it was passed over, or its lease has ended
	case s.turnOf(me.lock, me.holder):
		p.mu.Lock()
		p.due = true
		p.mu.Unlock()
		p.tell(0)
	case s.held == nil && len(s.ahead) == 1:
		p.tell(claim)
	}
}

// tell keeps the least of what the waiter has not read yet. Only the watcher tells.
func (p *place) tell(after time.Duration) {
	select {
	case earlier := <-p.looks:
		after = min(after, earlier)
	default:
	}
	p.looks <- after
}

// watcher watches what stands before one waiter in the line of the lock and its queue:
// the nearest, which it follows, and the one before that, so that it knows when it is
// the second and has to look whether the first takes the lock.
type watcher struct {
	client *clientv3.Client
	me     asker
	place  *place
	look   func(ctx context.Context, me asker) (state, error)
	on     [2]watched
}

type watched struct {
	key     string
	answers clientv3.WatchChan
	cancel  context.CancelFunc
}

// run follows the place until it is stopped. A watch that was lost, as by a member that
// is cut off from its leader, is made anew.
func (w *watcher) run(ctx context.Context) {
	defer w.watch(ctx)
	pause := shortestPause
	var again <-chan time.Time
	for {
		var next heed
		select {
		case <-w.place.changed:
			s, _ := w.place.recall()
			w.watch(ctx, w.before(s)...)
		case <-w.place.begun:
			w.watch(ctx)
			s, _ := w.place.recall()
			w.watch(ctx, w.before(s)...)
		case answer, ok := <-w.on[0].answers:
			next = w.heed(w.on[0].key, answer, ok)
		case answer, ok := <-w.on[1].answers:
			next = w.heed(w.on[1].key, answer, ok)
		case <-again:
			next = outdated
		case <-ctx.Done():
			return
		case <-w.client.Ctx().Done():
			return
		}
		if next == begun {
			pause = shortestPause
		}
		if next == outdated && !w.see(ctx) {
			next = broken
		}
		if next == broken {
			w.watch(ctx)
			again = time.After(pause) // a cluster without a leader; waiters look by themselves, too
			pause = min(2*pause, longestPause)
		}
	}
}

// heed is what an answer of a watch makes the watcher do.
type heed int

const (
	stay     heed = iota
	begun         // the watch was confirmed
	outdated      // to read again
	broken        // to begin again
)

func (w *watcher) heed(key string, answer clientv3.WatchResponse, ok bool) (next heed) {
	s, _ := w.place.recall()
	switch {
	case !ok || answer.Err() != nil:
		return broken
	case answer.Created && answer.Header.Revision > s.revision:
		return outdated // what ended before the watch began is not told
	case answer.Created:
		return begun
	}
	for _, e := range answer.Events {
		switch {
		case e.Type != clientv3.EventTypeDelete || e.Kv.ModRevision <= s.revision: // known
		case key == lockKey(w.me.lock):
			w.place.ended(e.Kv.ModRevision, waitKey(w.me.lock, w.me.holder))
		default:
			next = outdated
		}
	}
	return next
}

// see reads how things stand, and reports whether it could.
func (w *watcher) see(ctx context.Context) bool {
	known, _ := w.place.recall()
	if known.own == 0 {
		return true // it has been served, or its place was lost, which it knows
	}
	w.me.own = known.own
	bounded, cancel := context.WithTimeout(ctx, longestLook)
	defer cancel()
	s, err := w.look(bounded, w.me)
	if err != nil {
		return false
	}
	w.place.seen(s, w.me)
	w.watch(ctx, w.before(s)...)
	return true
}

// before are the keys of the two that stand before the waiter, the nearer one first.
func (w *watcher) before(s state) []string {
	if s.own == 0 || !s.placed {
		return nil
	}
	line := append(slices.Clone(s.ahead), lockKey(w.me.lock))
	return line[:min(len(line), 2)]
}

// watch watches these keys, for their deletion, and no others.
func (w *watcher) watch(ctx context.Context, keys ...string) {
	var on [2]watched
	for _, old := range w.on {
		switch i := slices.Index(keys, old.key); {
		case old.cancel == nil:
		case i < 0:
			old.cancel()
		default:
			on[i] = old
		}
	}
	for i, key := range keys {
		if on[i].cancel == nil {
			ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
			on[i] = watched{key, w.client.Watch(ctx, key, clientv3.WithFilterPut(), clientv3.WithCreatedNotify()), cancel}
		}
	}
	w.on = on
}
