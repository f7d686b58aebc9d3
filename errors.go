package piton

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// These errors are usually wrapped. Test for them with [errors.Is].
var (
	// ErrHeld means that another holder has the lock. See [HeldError].
	ErrHeld = errors.New("piton: lock is held by another holder")

	// ErrLost means that a lease ended before it was released. See [LostError].
	ErrLost = errors.New("piton: lease is lost")

	// ErrStale means that a guard rejected a superseded fence. See [StaleError].
	ErrStale = errors.New("piton: fence is stale")

	// ErrNotSealed means that a guard rejected a fence it was not sealed with. Usually the guard
	// is missing from [WithGuards].
	ErrNotSealed = errors.New("piton: storage has not recorded this fence")

	// ErrUnknown means that an operation, such as a commit, may or may not have taken effect.
	ErrUnknown = errors.New("piton: outcome is unknown")

	// ErrUnavailable means that requests to the coordinator failed or timed out.
	ErrUnavailable = errors.New("piton: coordinator is unavailable")

	// ErrReleased means that [Lease.Release] has been called.
	ErrReleased = errors.New("piton: lease was released")

	// ErrClosed means that [Locker.Close] has been called.
	ErrClosed = errors.New("piton: locker is closed")
)

// A HeldError describes the current holder of a lock. It wraps [ErrHeld].
type HeldError struct {
	Lock      string
	Owner     string        // the holder's label; may be empty
	Token     Token         // 0 if unknown
	Remaining time.Duration // time until the grant expires unless renewed; 0 if unknown
}

func (e *HeldError) Error() string {
	return "piton: lock " + strconv.Quote(e.Lock) + " is " + e.describe()
}

func (e *HeldError) describe() string {
	s := "held"
	if e.Owner != "" {
		s += " by " + strconv.Quote(e.Owner)
	}
	if e.Token > 0 {
		s += fmt.Sprintf(" (token %d)", e.Token)
	}
	if e.Remaining > 0 {
		s += fmt.Sprintf(", for at least %v more unless released", e.Remaining.Round(time.Millisecond))
	}
	return s
}

// Unwrap returns [ErrHeld].
func (e *HeldError) Unwrap() error { return ErrHeld }

// A Reason explains why a lease was lost.
type Reason string

const (
	// ReasonExpired means that the lease deadline passed without a successful renewal.
	ReasonExpired Reason = "expired"

	// ReasonMissing means that the grant disappeared before the lease deadline: an operator broke
	// the lock, the coordinator lost its data, or the coordinator's clock jumped forward.
	ReasonMissing Reason = "no longer at the coordinator"

	// ReasonTaken means that the coordinator has granted the lock to another holder.
	ReasonTaken Reason = "taken by another"

	// ReasonRenewal means that two consecutive heartbeats failed.
	ReasonRenewal Reason = "renewal failed"

	// ReasonReplaced means that the same holder has since been granted a higher token. Drivers
	// report it for a token that predates a repair; see [EventRepaired].
	ReasonReplaced Reason = "token replaced"
)

// A LostError reports which lease was lost and why. It wraps [ErrLost].
type LostError struct {
	Lock   string
	Token  Token
	Holder string
	Reason Reason
	By     Token // the lock's current token, for ReasonTaken and ReasonReplaced; 0 if unknown
	Err    error // the driver's last error, if any
}

func (e *LostError) Error() string {
	s := fmt.Sprintf("piton: lease on %q with token %d of holder %s is lost: %s", e.Lock, e.Token, e.Holder, e.Reason)
	if e.By > 0 {
		s += fmt.Sprintf(" (token %d)", e.By)
	}
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns [ErrLost] and, if it is not nil, e.Err.
func (e *LostError) Unwrap() []error {
	if e.Err == nil {
		return []error{ErrLost}
	}
	return []error{ErrLost, e.Err}
}

// asLost returns the *LostError that err wraps, or nil.
func asLost(err error) *LostError {
	lost, _ := errors.AsType[*LostError](err)
	return lost
}

// A StaleError reports that a guard rejected a fence because the high-water mark has a greater
// token, or the same token and a different holder. It wraps [ErrStale].
type StaleError struct {
	Fence Fence // the rejected fence
	Mark  Fence // the high-water mark
}

func (e *StaleError) Error() string {
	if e.Mark.Token == e.Fence.Token {
		return fmt.Sprintf("piton: fence of %q is stale: token %d was recorded for another holder", e.Fence.Lock, e.Fence.Token)
	}
	return fmt.Sprintf("piton: fence of %q is stale: token %d, but the storage has recorded %d", e.Fence.Lock, e.Fence.Token, e.Mark.Token)
}

// Unwrap returns [ErrStale].
func (e *StaleError) Unwrap() error { return ErrStale }
