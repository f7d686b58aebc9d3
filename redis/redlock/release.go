package redlock

import (
	"context"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
)

// Release implements [piton.Coordinator]. It returns once a majority of the servers no longer has
// the grant.
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	expires := time.Now().Add(max(g.TTL, callTimeout))
	t := c.releaseOnAll(ctx, scriptCall(releaseScript, g.Lock, expires, g.Holder, int64(g.Token), ""))
	switch {
	case t.done+t.free >= c.majority:
		return nil
	case t.free+t.conflicts >= c.majority:
		return t.lostError(g)
	}
	return fmt.Errorf("redlock: release %q: %w", g.Lock, c.noQuorumError(t.responded(), t.errs))
}

// Break implements [piton.Breaker].
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	t := c.releaseOnAll(ctx, scriptCall(breakScript, lock, time.Now().Add(callTimeout), int64(token)))
	if t.responded() < c.majority {
		return false, fmt.Errorf("redlock: break %q: %w", lock, c.noQuorumError(t.responded(), t.errs))
	}
	// Count the servers that may have another grant. On a minority it is only a leftover.
	mayConflict := t.conflicts
	if t.done == 0 {
		mayConflict += len(c.servers) - t.responded()
	}
	if t.newest.Token > 0 && mayConflict >= c.majority {
		return false, t.newest.HeldError(lock)
	}
	return t.done > 0, nil
}

// releaseOnAll sends a release or break to every server and waits for a majority to respond.
func (c *Coordinator) releaseOnAll(ctx context.Context, release call) tally {
	c.releases.add(release.lock)
	var t tally
	ctxErr := c.gather(ctx, c.toAll(release), func(r response) bool {
		t.count(r.reply(), r.err)
		return t.responded() >= c.majority
	})
	t.errs = append(t.errs, ctxErr)
	return t
}
