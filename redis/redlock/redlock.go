package redlock

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
	"github.com/redis/go-redis/v9"
)

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

// closeTimeout is how long Close waits for background requests.
const closeTimeout = time.Second

// Coordinator grants leases on a majority of several Redis servers. It implements
// [piton.Coordinator], [piton.BatchRenewer], [piton.Inspector] and [piton.Breaker], and is safe for
// concurrent use. Create one with [New].
type Coordinator struct {
	servers  []*server
	majority int
	grace    time.Duration // stragglerGrace, except in tests
	repairs  repairState
	releases releaseCounts
	inFlight taskCounter // calls and repairs
	closed   atomic.Bool
}

// New returns a coordinator that uses one go-redis client per server. The number of clients must
// be odd and at least three. New does not contact the servers. The caller owns the clients and
// closes them after the Coordinator.
//
// The servers must be independent primaries. New rejects Cluster and Ring clients. It cannot detect
// a Sentinel client, which must not be used either. [Coordinator.Check] reports replicas and
// servers that are listed under two addresses.
func New(clients []redis.UniversalClient) (*Coordinator, error) {
	n := len(clients)
	switch {
	case n < 3:
		return nil, fmt.Errorf("redlock: got %d clients; want 3 or more, or use redislock for one server", n)
	case n%2 == 0:
		return nil, fmt.Errorf("redlock: got %d clients, which tolerate no more failures than %d; want an odd number", n, n-1)
	}
	c := &Coordinator{majority: n/2 + 1, grace: stragglerGrace}
	for i, client := range clients {
		switch client.(type) {
		case nil:
			return nil, fmt.Errorf("redlock: client %d of %d is nil", i+1, n)
		case *redis.ClusterClient, *redis.Ring:
			return nil, fmt.Errorf("redlock: client %d of %d is a %T; want a single-server client, or use redislock for a Cluster", i+1, n, client)
		}
		if slices.Contains(clients[:i], client) {
			return nil, fmt.Errorf("redlock: client %d of %d is a duplicate; want one client per server", i+1, n)
		}
		name := fmt.Sprintf("server %d of %d", i+1, n)
		if single, ok := client.(*redis.Client); ok {
			name += " (" + single.Options().Addr + ")"
		}
		c.servers = append(c.servers, &server{name: name, client: client})
	}
	return c, nil
}

// Close waits up to one second for background requests and drops those still queued. It neither
// releases leases nor closes the clients. It is safe to call more than once; other methods must not
// be called afterward.
func (c *Coordinator) Close() error {
	select {
	case <-c.inFlight.idle():
	case <-time.After(closeTimeout):
	}
	c.closed.Store(true)
	return nil
}

// newGrant keeps the owner in Ref, because a renewal needs it to restore the lease on a server.
func newGrant(f piton.Fence, ttl time.Duration, owner string) piton.Grant {
	return piton.Grant{Fence: f, TTL: ttl.Truncate(time.Millisecond), Ref: owner}
}
