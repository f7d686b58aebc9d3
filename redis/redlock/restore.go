package redlock

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

// restorer follows one batch of renewals and writes the leases that a majority renewed to the
// servers where they are missing. This lets a lease survive a rolling restart of servers without
// persistence. It works in the background, and may get responses after RenewBatch has returned.
type restorer struct {
	c        *Coordinator
	grants   []piton.Grant
	sent     time.Time // taken before the first request
	releases []uint32  // by grant: the lock's release count at that time

	mu        sync.Mutex
	confirmed []bool // by grant: whether a majority renewed it; nil until known
	pending   []gap  // found while confirmed was nil
}

// gap is what one server is missing.
type gap struct {
	server        int
	missing       []missingLease
	uninitialized bool
}

type missingLease struct {
	grant      int           // index into restorer.grants
	serverTime time.Duration // the server's clock when it reported the lock free
}

func (c *Coordinator) newRestorer(grants []piton.Grant) *restorer {
	return &restorer{c: c, grants: grants, sent: time.Now(), releases: c.releases.snapshot(grants)}
}

// observe records one server's results.
func (r *restorer) observe(server int, renewals []renewal) {
	g := gap{server: server}
	for n, renewal := range renewals {
		switch {
		case renewal.err != nil:
		case renewal.Code == codeFree:
			// With this code, the Token field carries the server's time.
			g.missing = append(g.missing, missingLease{n, time.Duration(renewal.Token) * time.Millisecond})
		case renewal.Code == codeUninitialized:
			g.uninitialized = true
		}
	}
	if len(g.missing) == 0 && !g.uninitialized {
		return
	}
	r.mu.Lock()
	decided := r.confirmed != nil
	if !decided {
		r.pending = append(r.pending, g)
	}
	r.mu.Unlock()
	if decided {
		r.restore(g)
	}
}

// confirm records which grants a majority renewed and starts restoring them. Restoring any earlier
// could revive an expired lease.
func (r *restorer) confirm(confirmed []bool) {
	r.mu.Lock()
	pending := r.pending
	r.confirmed, r.pending = confirmed, nil
	r.mu.Unlock()
	for _, g := range pending {
		r.restore(g)
	}
}

// restore writes the confirmed leases in g to its server, with one batch per lane (request queue).
func (r *restorer) restore(g gap) {
	// A confirmed renewal shows that a majority has its data, so a repair can succeed.
	if g.uninitialized && slices.Contains(r.confirmed, true) {
		r.c.repairInBackground()
	}
	byLane := map[uint64][]missingLease{}
	for _, m := range g.missing {
		if r.confirmed[m.grant] {
			lane := laneOf(r.grants[m.grant].Lock)
			byLane[lane] = append(byLane[lane], m)
		}
	}
	for _, missing := range byLane {
		r.enqueue(g.server, missing)
	}
}

// enqueue restores leases that share a lane. It holds releases.mu throughout, so a release either
// came first and the lease is skipped, or is queued behind the restore.
func (r *restorer) enqueue(server int, missing []missingLease) {
	var batch []script.Call
	var restore call
	r.c.releases.mu.Lock()
	defer r.c.releases.mu.Unlock()
	for _, m := range missing {
		g := r.grants[m.grant]
		expires := r.sent.Add(g.TTL)
		remaining := time.Until(expires)
		released := r.c.releases.n[stripeOf(g.Lock)] != r.releases[m.grant]
		if released || remaining < time.Millisecond {
			continue
		}
		// serverTime lies in the past, so this deadline on the server's own clock is no later
		// than expires, however long the request is delayed.
		deadline := m.serverTime + remaining
		batch = append(batch, script.Call{
			Keys: keys(g.Lock),
			Args: []any{g.Holder, int64(g.Token), g.Ref, deadline.Milliseconds(), g.TTL.Milliseconds()},
		})
		restore.lock = g.Lock
		if expires.After(restore.expires) {
			restore.expires = expires
		}
	}
	if len(batch) == 0 {
		return
	}
	restore.do = func(ctx context.Context, client redis.UniversalClient) (any, error) {
		return restoreScript.Batch(ctx, client, batch), nil
	}
	r.c.send(context.Background(), r.c.toSome(restore, server))
}

const releaseStripes = 1024

// releaseCounts lets a restorer detect that a lock was released during the renewal. Locks share
// counters; a collision only postpones a restore to the next renewal.
type releaseCounts struct {
	mu sync.Mutex
	n  [releaseStripes]uint32
}

func stripeOf(lock string) uint64 { return maphash.String(seed, lock) >> 32 % releaseStripes }

// add must be called before the release is queued.
func (e *releaseCounts) add(lock string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.n[stripeOf(lock)]++
}

func (e *releaseCounts) snapshot(grants []piton.Grant) []uint32 {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := make([]uint32, len(grants))
	for i, g := range grants {
		n[i] = e.n[stripeOf(g.Lock)]
	}
	return n
}
