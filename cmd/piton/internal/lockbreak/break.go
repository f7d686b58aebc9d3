// Package lockbreak takes a lock away from its holder and keeps an audit log of the attempts.
package lockbreak

import (
	"context"
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
)

// An Outcome is the state of an attempt, as it appears in JSON.
type Outcome string

// An attempt is logged as Requested and then with its result, or only once as NoToken.
const (
	NoToken   Outcome = "no-token"
	Requested Outcome = "asked"
	Broken    Outcome = "broken"
	Held      Outcome = "held" // under a different token
	Free      Outcome = "free"
	Unknown   Outcome = "unknown"
)

// ErrLog means that the lock was left alone because the attempt could not be logged.
var ErrLog = errors.New("nothing was broken, because the log cannot be written")

// A Coordinator can inspect and break locks.
type Coordinator interface {
	piton.Inspector
	piton.Breaker
}

// An Attempt is a request to break a lock, and its result.
type Attempt struct {
	Lock    string
	Token   piton.Token
	Outcome Outcome
	Holder  *piton.Held // nil if the lock was free
	LogErr  error       // the request was logged, but its outcome was not
}

// Break ends the lease on lock if it has the given token. With token 0 it only finds the holder.
// It calls record before and after the request, so no lease is broken without a trace.
func Break(
	ctx context.Context, c Coordinator, lock string, token piton.Token, record func(Attempt) error,
) (Attempt, error) {
	a := Attempt{Lock: lock, Token: token, Outcome: Requested}
	holder, held, err := c.Get(ctx, lock)
	if err != nil {
		return a, err
	}
	if held {
		a.Holder = &holder
	}
	if token == 0 {
		a.Outcome = NoToken
	}
	if err := record(a); err != nil {
		return a, fmt.Errorf("%w: %w", ErrLog, err)
	}
	if a.Outcome == NoToken {
		return a, nil
	}

	broken, err := c.Break(ctx, lock, token)
	var other *piton.HeldError
	switch {
	case errors.As(err, &other):
		if other.Token != holder.Token { // the lock has changed hands since Get
			holder = piton.Held{
				Lock: lock, Token: other.Token, Owner: other.Owner, Remaining: other.Remaining,
			}
		}
		a.Outcome, a.Holder, err = Held, &holder, nil
	case err != nil:
		a.Outcome = Unknown
	case broken:
		a.Outcome = Broken
	default:
		a.Outcome, a.Holder = Free, nil
	}
	a.LogErr = record(a)
	return a, err
}
