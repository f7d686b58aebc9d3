package piton

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/pitonlock/piton/internal/clock"
)

const (
	defaultTTL = 30 * time.Second
	// minTTL leaves room for two heartbeats, the drift margin and some scheduling delay.
	minTTL = 20 * time.Millisecond
	// maxTTL is the longest TTL that every coordinator supports. Consul sets the limit:
	// https://developer.hashicorp.com/consul/api-docs/session#ttl
	maxTTL = 24 * time.Hour
)

// An Option configures a [Locker]. [New] validates the options.
type Option func(*config)

type config struct {
	ttl       time.Duration
	heartbeat time.Duration // 0 means a third of the granted TTL
	guards    []Guard
	owner     string
	logger    *slog.Logger
	observer  func(Event)
	clock     *clock.Clock
}

// WithTTL sets how long a lock lasts without renewal, from 20 ms to 24 h. The default is 30 s.
//
// The TTL determines how long waiters are blocked after a holder crashes. It does not limit how
// long the work may take. If the coordinator grants a different TTL, the lease uses that one.
func WithTTL(d time.Duration) Option { return func(c *config) { c.ttl = d } }

// WithHeartbeat sets the interval between renewals. The default is a third of the TTL. The maximum
// is half of the TTL, which leaves time to retry a failed renewal.
func WithHeartbeat(d time.Duration) Option { return func(c *config) { c.heartbeat = d } }

// WithGuards adds guards that every acquisition seals, in order, before it returns a lease.
// Once sealed, they reject writes from earlier holders.
func WithGuards(g ...Guard) Option {
	return func(c *config) { c.guards = append(c.guards, g...) }
}

// WithOwner sets a label, such as a host name and process ID, that tells waiters and operators who
// holds a lock. It need not be unique and does not affect locking.
func WithOwner(label string) Option { return func(c *config) { c.owner = label } }

// WithLogger logs each [Event] to l: failures, losses and repairs at Warn level, and the rest at
// Debug. By default nothing is logged.
func WithLogger(l *slog.Logger) Option { return func(c *config) { c.logger = l } }

// WithObserver calls observe for each [Event]. The function must be safe for concurrent use and
// should return quickly, because it can delay renewals. It runs with no internal mutex held.
func WithObserver(observe func(Event)) Option { return func(c *config) { c.observer = observe } }

func newConfig(opts []Option) (config, error) {
	c := config{ttl: defaultTTL, clock: clock.New()}
	for i, o := range opts {
		if o == nil {
			return c, fmt.Errorf("piton: option %d is nil", i+1)
		}
		o(&c)
	}
	switch {
	case c.ttl < minTTL:
		return c, fmt.Errorf("piton: TTL %v is too short; want at least %v", c.ttl, minTTL)
	case c.ttl > maxTTL:
		return c, fmt.Errorf("piton: TTL %v is too long; want at most %v (leases are renewed automatically)", c.ttl, maxTTL)
	case c.heartbeat < 0:
		return c, fmt.Errorf("piton: heartbeat %v is negative; want more than 0 and at most %v", c.heartbeat, c.ttl/2)
	case c.heartbeat > c.ttl/2:
		return c, fmt.Errorf("piton: heartbeat %v is more than half of the TTL %v; want at most %v", c.heartbeat, c.ttl, c.ttl/2)
	}
	for _, g := range c.guards {
		if g == nil {
			return c, errors.New("piton: nil guard")
		}
	}
	return c, nil
}

// driftMargin returns how much to subtract from a TTL to allow for clock drift and timer latency.
// The formula is Redlock's:
// https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
func driftMargin(ttl time.Duration) time.Duration { return ttl/100 + 2*time.Millisecond }

// heartbeatInterval returns the time between renewals for the TTL that was actually granted.
func (c *config) heartbeatInterval(granted time.Duration) time.Duration {
	if c.heartbeat > 0 && c.heartbeat <= granted/2 {
		return c.heartbeat
	}
	return granted / 3
}
