package sqllock

import (
	"context"
	"errors"
	"time"

	"github.com/pitonlock/piton"
)

// newGrant returns the grant for a request that was sent at the given time.
func (c *Coordinator) newGrant(f piton.Fence, ttl time.Duration, sent time.Time) piton.Grant {
	g := piton.Grant{Fence: f, TTL: ttl.Truncate(time.Microsecond)}
	if c.strict != nil {
		g.Ref = encodeDeadline(sent.Add(g.TTL))
	}
	return g
}

func validateGrant(g piton.Grant) error {
	return validateRequest(piton.Request{Lock: g.Lock, Holder: g.Holder, TTL: g.TTL})
}

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := validateGrant(g); err != nil {
		return piton.Grant{}, err
	}
	sent := time.Now()
	expired := c.isPastDeadline(g)
	if !expired {
		renewed, err := c.exec(ctx, "renew", g.Lock, int64(g.Token), g.Holder, g.TTL.Microseconds())
		if err != nil {
			return piton.Grant{}, opError("renew", g.Lock, err)
		}
		if renewed == 1 {
			return c.newGrant(g.Fence, g.TTL, sent), nil
		}
	}
	current, _, err := c.readRow(ctx, g.Lock)
	sameGrant := current.holder == g.Holder && current.token == g.Token
	switch {
	case err != nil:
		return piton.Grant{}, opError("renew", g.Lock, err)
	case sameGrant && expired: // not taken over yet
		return piton.Grant{}, lostError(g, row{})
	case sameGrant && current.held:
		return piton.Grant{}, opError("renew", g.Lock, errors.New("the server's clock was set back during the renewal"))
	}
	return piton.Grant{}, lostError(g, current)
}

// lostError explains why g no longer holds the lock.
func lostError(g piton.Grant, current row) error {
	e := &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: piton.ReasonExpired}
	switch {
	case !current.held:
	case current.holder == g.Holder:
		e.Reason, e.By = piton.ReasonReplaced, current.token
	default:
		e.Reason, e.By = piton.ReasonTaken, current.token
	}
	return e
}

// Release implements [piton.Coordinator].
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	released, err := c.exec(ctx, "release", g.Lock, int64(g.Token), g.Holder)
	if err != nil {
		return opError("release", g.Lock, err)
	}
	if released == 1 {
		return nil
	}
	current, _, err := c.readRow(ctx, g.Lock)
	switch {
	case err != nil:
		return opError("release", g.Lock, err)
	case !current.held:
		return nil
	}
	return lostError(g, current)
}

// Break implements [piton.Breaker].
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	broken, err := c.exec(ctx, "break", lock, int64(token))
	if err != nil {
		return false, opError("break", lock, err)
	}
	if broken == 1 {
		return true, nil
	}
	current, _, err := c.readRow(ctx, lock)
	switch {
	case err != nil:
		return false, opError("break", lock, err)
	case !current.held:
		return false, nil
	}
	return false, current.heldError(lock)
}
