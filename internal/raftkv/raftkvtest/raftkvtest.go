// Package raftkvtest holds the tests that etcdlock and consullock share. Unlike locktest, they
// look inside the server and intercept individual requests.
package raftkvtest

import (
	"context"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
)

// Client is a driver with direct access to its server. It must send every request through
// [Intercept].
type Client interface {
	piton.Coordinator
	piton.Queuer
	piton.Inspector
	piton.Breaker

	// Waiters returns the holder IDs in a lock's queue, in order.
	Waiters(t *testing.T, lock string) []string
	// Leases counts the server's leases or sessions.
	Leases(t *testing.T) int
	// PermanentKeys counts the keys without a lease whose names contain part.
	PermanentKeys(ctx context.Context, part string) (int, error)
	// Revision returns the revision of a held lock's key.
	Revision(t *testing.T, lock string) int64
	// Writes returns the index of the server's last Raft log entry.
	Writes(t *testing.T) int
	// PutLock writes a lock key directly, ignoring the queue.
	PutLock(t *testing.T, lock, value string)
}

// Backend describes a driver to the shared tests.
type Backend struct {
	Start   func(t *testing.T) *servertest.Server
	Connect func(t *testing.T, addr string) Client

	// Requests lists the kinds of request sent by the operations "acquire", "join", "claim",
	// "renew" and "release".
	Requests map[string][]string

	HandOffRequests, HandOffWrites float64       // budget for one hand-off
	TokenSlack                     piton.Token   // how far a raised token may exceed floor+1
	PollDelay                      time.Duration // maximum for a waiter with a TTL of a minute

	// DerivedLeaseID reports that an acquisition always uses the same lease ID. It never
	// creates a second lease, but must leave an unused one to expire.
	DerivedLeaseID bool
}

// env is one test's own server and a client of it.
type env struct {
	Backend
	Client
	server *servertest.Server
}

// Run runs the quick shared tests.
func Run(t *testing.T, b Backend) {
	b.run(t, map[string]func(*testing.T, env){
		"TokenIsRevisionPlusOffset":   testTokenIsRevisionPlusOffset,
		"RaisedTokenKeepsItsLease":    testRaisedTokenKeepsItsLease,
		"TokensEndAtMaxToken":         testTokensEndAtMaxToken,
		"NoLeaseLeaks":                testNoLeaseLeaks,
		"ForeignKeysAreReported":      testForeignKeysAreReported,
		"QueuesAreSeparate":           testQueuesAreSeparate,
		"CanceledWaitersCostNothing":  testCanceledWaitersCostNothing,
		"FrozenWaitersAreSkippedOnce": testFrozenWaitersAreSkippedOnce,
		"LiveWaiterIsNotSkipped":      testLiveWaiterIsNotSkipped,
		"StaleSkipHasNoEffect":        testStaleSkipHasNoEffect,
		"AcquireKeepsQueuePosition":   testAcquireKeepsQueuePosition,
		"OnlyAFreedLockNotifies":      testOnlyAFreedLockNotifies,
		"InterruptedOperations":       testInterruptedOperations,
		"DelayedWritesHaveNoEffect":   testDelayedWritesHaveNoEffect,
		"DelayedRevokeSparesNewGrant": testDelayedRevokeSparesNewGrant,
	})
}

// RunLong runs the shared tests that use many clients, wait for expiry or stop the server.
func RunLong(t *testing.T, b Backend) {
	b.run(t, map[string]func(*testing.T, env){
		"HandOff":                    testHandOff,
		"TokensGrowWhileFloorsRace":  testTokensGrowWhileFloorsRace,
		"QueueEntryLivesWhilePolled": testQueueEntryLivesWhilePolled,
		"LostRaceLeaksNoLease":       testLostRaceLeaksNoLease,
		"WatchSurvivesReconnect":     testWatchSurvivesReconnect,
		"OutageIsNotRefusal":         testOutageIsNotRefusal,
	})
}

func (b Backend) run(t *testing.T, tests map[string]func(*testing.T, env)) {
	t.Parallel()
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := b.Start(t)
			c := b.Connect(t, server.Addr())
			// The first acquisition on Consul sends extra requests to register a node.
			Release(t, c, Acquire(t, c, "warm-up", "h"))
			test(t, env{b, c, server})
		})
	}
}

// Kinds of request that the shared tests tell apart.
const (
	Txn    = "txn"
	Get    = "get"
	Create = "create" // a lease
	Renew  = "renew"
	Revoke = "revoke"
	Other  = "other"
)

// Send sends one request to the server. It may be called after the driver has given up.
type Send func(context.Context) error

// An Interceptor decides whether and when to send a request.
type Interceptor func(ctx context.Context, kind string, send Send) error

type interceptorKey struct{}

// WithInterceptor returns a context whose requests pass through f.
func WithInterceptor(ctx context.Context, f Interceptor) context.Context {
	return context.WithValue(ctx, interceptorKey{}, f)
}

// Intercept sends a request through the interceptor of ctx, if it has one.
func Intercept(ctx context.Context, kind string, send Send) error {
	if f, ok := ctx.Value(interceptorKey{}).(Interceptor); ok {
		return f(ctx, kind, send)
	}
	return send(ctx)
}

// onWrite passes a call's second transaction to f. The first one only reads.
func onWrite(t *testing.T, f func(ctx context.Context, send Send) error) context.Context {
	txns := 0
	t.Cleanup(func() {
		if txns < 2 {
			t.Errorf("got %d transactions, want a read and a write", txns)
		}
	})
	return WithInterceptor(t.Context(), func(ctx context.Context, kind string, send Send) error {
		if kind == Txn {
			if txns++; txns == 2 {
				return f(ctx, send)
			}
		}
		return send(ctx)
	})
}

// BeforeWrite returns a context that runs f between a call's read and its first write.
func BeforeWrite(t *testing.T, f func()) context.Context {
	return onWrite(t, func(ctx context.Context, send Send) error {
		f()
		return send(ctx)
	})
}
