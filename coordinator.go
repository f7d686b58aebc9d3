package piton

import (
	"context"
	"time"
)

// A Request is the argument to [Coordinator.Acquire].
type Request struct {
	Lock   string        // a name that passes [ValidateLock]
	Holder string        // random ID of the acquisition, unchanged across retries
	Owner  string        // informational label; may be empty
	TTL    time.Duration // how long the grant should last without renewal
	Floor  Token         // the granted token must be greater than this; usually 0
}

// A Grant is a coordinator's record that a holder has a lock.
type Grant struct {
	Fence
	TTL time.Duration // minimum lifetime of the grant; may differ from the requested TTL
	Ref string        // opaque handle for the driver's own use
}

// A Coordinator grants locks. Drivers implement it; applications pass it to [New] and use the
// [Locker]. Package locktest has the conformance tests.
//
// Each method performs one atomic step. Waiting, retries and renewal timing are left to the
// Locker. A nil error means that the step took effect, and [ErrHeld] or [ErrLost] that it was
// refused. Any other error means that the outcome is unknown.
//
// Implementations must be safe for concurrent use.
type Coordinator interface {
	// Acquire tries once to acquire the lock. It returns a [*HeldError] if another holder has it.
	//
	// If r.Holder already has the lock, Acquire restarts the TTL and returns the same grant,
	// raising its token above r.Floor if necessary. This lets the Locker retry after a lost
	// response and repair a token. It is an error if the token would exceed [MaxToken].
	Acquire(ctx context.Context, r Request) (Grant, error)

	// Renew restarts the TTL of g. Unless the lock is currently held with g's token and holder,
	// it changes nothing and returns a [*LostError].
	Renew(ctx context.Context, g Grant) (Grant, error)

	// Release ends g. If another holder has the lock, it changes nothing and returns a
	// [*LostError] with [ReasonTaken] and that holder's token.
	//
	// If the lock is already free, Release returns nil. A driver that can distinguish expiry from
	// a repeated release may report expiry as a LostError with [ReasonExpired].
	//
	// A zero g.Token matches any grant of g.Holder. The Locker uses this to clean up after an
	// Acquire whose response was lost.
	Release(ctx context.Context, g Grant) error
}

// Waiter is an optional interface that a [Coordinator] implements to notify waiters of a release.
// Without it, the Locker polls with backoff and jitter.
type Waiter interface {
	// Watch subscribes to releases of lock. After it returns, and while the connection lasts,
	// hints receives a value whenever the lock may have become free. The channel has capacity 1,
	// and further values are dropped.
	//
	// Hints may be spurious or lost, so the caller also retries when the current grant is due to
	// expire. The stop function ends the subscription and may be called more than once.
	Watch(ctx context.Context, lock string) (hints <-chan struct{}, stop func(), err error)
}

// Queuer is an optional interface that a [Coordinator] implements to serve waiters in arrival
// order across processes. Without it, the first request after a release gets the lock. If a
// coordinator implements both Queuer and [Waiter], the Locker uses Queuer.
type Queuer interface {
	// Queue is like Acquire, but if the lock is held or earlier waiters are queued, it appends
	// r.Holder to the queue and returns a [*HeldError]. A holder that is already queued keeps its
	// position. Releasing with a zero token leaves the queue.
	//
	// The holder must first subscribe with Turns. It is skipped if it cannot be notified or does
	// not call Queue within the coordinator's claim timeout.
	Queue(ctx context.Context, r Request) (Grant, error)

	// Turns subscribes holder to notifications from the lock's queue. Each value is the delay after
	// which to call Queue again; 0 means that it is the holder's turn. The channel has capacity 1
	// and keeps the smallest unread value.
	//
	// Notifications may be lost, so the caller also retries every five seconds and when the current
	// grant is due to expire. The stop function ends the subscription and may be called more than
	// once.
	Turns(ctx context.Context, lock, holder string) (retryAfter <-chan time.Duration, stop func(), err error)
}

// BatchRenewer is an optional interface that a [Coordinator] implements to renew many grants in
// one round trip.
type BatchRenewer interface {
	// RenewBatch renews each grant as Renew does and returns one result per grant, in order.
	RenewBatch(ctx context.Context, grants []Grant) (results []RenewResult)
}

// RenewResult is the outcome of one renewal in a batch.
type RenewResult struct {
	Grant Grant
	Err   error
}

// Held describes a held lock, as reported by an [Inspector]. Durations are measured by the
// coordinator's clock.
type Held struct {
	Lock         string
	Token        Token
	Owner        string        // the holder's label; may be empty
	Remaining    time.Duration // time until the grant expires unless renewed; 0 if unknown
	HeartbeatAge time.Duration // time since the grant or its last renewal; 0 if unknown
}

// Inspector is an optional interface that a [Coordinator] implements to show operators which locks
// are held. It omits holder IDs because they prove ownership.
type Inspector interface {
	// Get returns the current holder of lock. If the lock is free, ok is false.
	Get(ctx context.Context, lock string) (held Held, ok bool, err error)

	// List returns up to limit held locks whose names start with prefix, sorted by name. A limit
	// of 0 means no limit. An error may come with a partial list, in which some entries have only
	// Lock set.
	List(ctx context.Context, prefix string, limit int) ([]Held, error)
}

// Breaker is an optional interface that a [Coordinator] implements to let operators release a
// lock by force.
type Breaker interface {
	// Break releases lock if it is held with the given token and reports whether it did. A free
	// lock is not an error. If the token differs, Break changes nothing and returns a [*HeldError].
	Break(ctx context.Context, lock string, token Token) (broken bool, err error)
}
