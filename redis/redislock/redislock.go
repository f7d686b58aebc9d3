package redislock

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/pitonlock/piton/redis/internal/script"
)

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.Queuer       = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

const (
	// Idle is how long a lock's token counter is kept after a grant. After a renewal it is kept
	// for at least half as long.
	Idle = time.Hour

	// Claim is how long a released lock stays reserved for the first waiter. It limits how long a
	// frozen waiter delays the next one.
	Claim = time.Second

	// migrationTimeout is how long a request is retried while its Cluster slot migrates.
	migrationTimeout = 2 * time.Second

	// queueLinger is how long an abandoned queue outlives the lease it was waiting for.
	queueLinger = 10 * time.Second
)

// Coordinator grants leases on a Redis server or Cluster. It implements [piton.Coordinator],
// [piton.Queuer], [piton.BatchRenewer], [piton.Inspector] and [piton.Breaker], and is safe for
// concurrent use. Create one with [New] or [NewRueidis].
type Coordinator struct {
	client    client
	isCluster bool
	scripts   *scripts
	inboxes   *inboxes
}

func newCoordinator(c client, isCluster bool) *Coordinator {
	s := serverScripts
	if isCluster {
		s = clusterScripts
	}
	return &Coordinator{client: c, isCluster: isCluster, scripts: s, inboxes: newInboxes(c)}
}

// Close ends the Coordinator's subscriptions. It neither releases leases nor closes the client.
// It is safe to call more than once.
func (c *Coordinator) Close() error { return c.inboxes.close() }

// Acquire implements [piton.Coordinator]. It does not jump the queue: a free lock with waiters
// goes to the first of them. The TTL must be at least 1 ms.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	return c.acquire(ctx, r, "")
}

// Queue implements [piton.Queuer]. The claim time is [Claim].
func (c *Coordinator) Queue(ctx context.Context, r piton.Request) (piton.Grant, error) {
	return c.acquire(ctx, r, c.inboxes.id)
}

// acquire makes one attempt. If the lock is held and inbox is not empty, it queues the holder.
func (c *Coordinator) acquire(ctx context.Context, r piton.Request, inbox string) (piton.Grant, error) {
	if err := lease.ValidateRequest("redislock", r); err != nil {
		return piton.Grant{}, err
	}
	args := []any{r.Holder, r.TTL.Milliseconds(), r.Owner, int64(r.Floor), inbox}
	switch { // omit trailing defaults; every argument costs the server time
	case inbox != "":
	case r.Floor > 0:
		args = args[:4]
	case r.Owner != "":
		args = args[:3]
	default:
		args = args[:2]
	}
	reply, err := c.run(ctx, c.scripts.acquire, r.Lock, args...)
	switch {
	case err != nil:
		return piton.Grant{}, fmt.Errorf("redislock: acquire %q: %w", r.Lock, err)
	case reply.Code != lease.Done:
		return piton.Grant{}, reply.HeldError(r.Lock)
	}
	return newGrant(piton.Fence{Lock: r.Lock, Token: reply.Token, Holder: r.Holder}, r.TTL), nil
}

// Release implements [piton.Coordinator]. It atomically hands the lock to the first connected
// waiter.
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	args := []any{g.Holder, int64(g.Token), c.inboxes.id}
	if g.Token > 0 {
		args = args[:2] // the inbox is needed only to leave the queue
	}
	reply, err := c.run(ctx, c.scripts.release, g.Lock, args...)
	switch {
	case err != nil:
		return fmt.Errorf("redislock: release %q: %w", g.Lock, err)
	case reply.Conflict:
		return reply.LostError(g)
	}
	return nil
}

// Break implements [piton.Breaker]. Like Release, it hands the lock to the first waiter.
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	reply, err := c.run(ctx, c.scripts.breakLock, lock, int64(token))
	switch {
	case err != nil:
		return false, fmt.Errorf("redislock: break %q: %w", lock, err)
	case reply.Conflict:
		return false, reply.HeldError(lock)
	}
	return reply.Code == lease.Done, nil
}

// run runs a script on the keys of lock. It retries TRYAGAIN, which a Cluster returns, without
// running the script, while the slot is migrating.
func (c *Coordinator) run(ctx context.Context, s script.Script, lock string, args ...any) (lease.Reply, error) {
	const minBackoff, maxBackoff = 5 * time.Millisecond, 100 * time.Millisecond
	for start, backoff := time.Now(), minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		values, err := c.client.Run(ctx, s, keys(lock), args)
		if err == nil {
			return lease.ParseReply(values)
		}
		if !strings.HasPrefix(err.Error(), "TRYAGAIN") || time.Since(start) > migrationTimeout {
			return lease.Reply{}, script.Explain(err)
		}
		if ctxutil.Sleep(ctx, backoff) != nil {
			return lease.Reply{}, err
		}
	}
}

func newGrant(f piton.Fence, ttl time.Duration) piton.Grant {
	return piton.Grant{Fence: f, TTL: ttl.Truncate(time.Millisecond)}
}

func key(lock, suffix string) string { return "piton:" + redisclient.Tag(lock) + ":" + suffix }

// keys returns the lock, token counter and queue keys. Every request needs them, so they share
// one allocation.
func keys(lock string) []string {
	prefix := key(lock, "")
	all := prefix + "lock" + prefix + "token" + prefix + "queue"
	token, queue := len(prefix)+len("lock"), 2*len(prefix)+len("lock"+"token")
	return []string{all[:token], all[token:queue], all[queue:]}
}
