package redlock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/redis/internal/lease"
)

const (
	maxVotes    = 4                     // per call of Acquire
	voteBackoff = 10 * time.Millisecond // longest delay before the second vote; then it doubles
)

// Acquire implements [piton.Coordinator]. The TTL must be at least 1 ms. A split vote is retried
// up to three times. A failed attempt releases its partial locks in the background.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := lease.ValidateRequest("redlock", r); err != nil {
		return piton.Grant{}, err
	}
	for try := 1; ; try++ {
		// In phase 1 the servers propose tokens. In phase 2 a majority stores the highest one.
		b := c.vote(ctx, r)
		token, err := c.decide(ctx, b)
		if err == nil {
			return newGrant(piton.Fence{Lock: r.Lock, Token: token, Holder: r.Holder}, r.TTL, r.Owner), nil
		}
		// Undo this attempt on every server, without waiting. Token 0 matches any token.
		c.send(ctx, c.toAll(scriptCall(releaseScript, r.Lock, b.expires, r.Holder, 0, b.attempt)))
		if _, retry := errors.AsType[*retryableError](err); !retry || try == maxVotes {
			if held, ok := errors.AsType[*piton.HeldError](err); ok {
				return piton.Grant{}, held
			}
			return piton.Grant{}, fmt.Errorf("redlock: acquire %q: %w", r.Lock, err)
		}
		r.Floor = max(r.Floor, b.committedToken)      // supersede a token committed on a minority
		delay := mathrand.N(voteBackoff << (try - 1)) // jitter breaks ties
		if err := ctxutil.Sleep(ctx, delay); err != nil {
			return piton.Grant{}, fmt.Errorf("redlock: acquire %q: %w", r.Lock, err)
		}
	}
}

// retryableError marks a failed vote that may succeed if repeated.
type retryableError struct{ error }

func (e *retryableError) Unwrap() error { return e.error }

// ballot collects the phase 1 responses to one attempt.
type ballot struct {
	piton.Request
	attempt string    // random ID; a server grants to an attempt at most once
	expires time.Time // when the attempt's locks expire

	responded int

	granted int         // servers that granted the lock
	token   piton.Token // the highest token they proposed
	epochs  []string    // by server; empty unless it granted

	committed      int         // servers that hold committedToken
	committedToken piton.Token // the highest token from an earlier attempt of this holder

	conflicts     []lease.Reply // from servers where another holder has the lock
	uninitialized int
	duplicate     *server // a server that also responded under another address
	errs          []error
	ctxErr        error // set if the context ended before a majority responded
}

// vote runs phase 1: it requests the lock and a token proposal from every server.
func (c *Coordinator) vote(ctx context.Context, r piton.Request) *ballot {
	b := &ballot{
		Request: r,
		attempt: rand.Text(),
		expires: time.Now().Add(r.TTL),
		epochs:  make([]string, len(c.servers)),
	}
	call := scriptCall(acquireScript, r.Lock, time.Time{},
		r.Holder, b.attempt, r.Owner, r.TTL.Milliseconds(), int64(r.Floor))
	b.ctxErr = c.gather(ctx, c.toAll(call), func(resp response) bool {
		b.count(c.servers[resp.from], resp)
		return b.responded >= c.majority // even if they disagree, since the rest may hang
	})
	return b
}

func (b *ballot) count(from *server, r response) {
	if r.err != nil {
		b.errs = append(b.errs, r.err)
		return
	}
	b.responded++
	switch reply := r.reply(); reply.Code {
	case lease.Done:
		b.granted++
		b.token = max(b.token, reply.Token)
		b.epochs[r.from] = reply.Extra[0]
	case codeCommitted:
		if reply.Token > b.committedToken {
			b.committed, b.committedToken = 0, reply.Token
		}
		if reply.Token == b.committedToken {
			b.committed++
		}
	case lease.Refused:
		b.conflicts = append(b.conflicts, reply)
	case codeUninitialized:
		b.uninitialized++
	case codeDuplicate:
		b.duplicate = from
	}
}

// decide evaluates a ballot and, if it won, commits and returns its token.
func (c *Coordinator) decide(ctx context.Context, b *ballot) (piton.Token, error) {
	// An uninitialized server is new or has lost its data. It cannot vote until it is repaired.
	voters := b.granted + b.committed + len(b.conflicts)
	if b.uninitialized > 0 && voters >= c.majority {
		c.repairInBackground()
	}
	switch {
	case b.duplicate != nil:
		return 0, fmt.Errorf("%s also responded under another address; list each server once", b.duplicate.name)
	case b.committed >= c.majority:
		c.send(ctx, c.commitCalls(b, b.committedToken)) // bring the minority up to date
		return b.committedToken, nil
	case b.granted >= c.majority:
		return b.token, c.commit(ctx, b)
	case b.ctxErr != nil:
		return 0, errors.Join(append(b.errs, b.ctxErr)...)
	case b.granted+b.committed >= c.majority:
		return 0, &retryableError{errors.New("an earlier attempt committed on only some servers")}
	case voters >= c.majority:
		return 0, c.heldError(b)
	case b.uninitialized > 0:
		if err := c.repair(ctx); err != nil {
			return 0, errors.Join(append(b.errs, err)...)
		}
		return 0, &retryableError{errors.New("servers had to be initialized")}
	}
	return 0, c.noQuorumError(voters, b.errs)
}

// commit runs phase 2: it sends the chosen token to every server and needs a majority to
// acknowledge it. Only servers that were counted in phase 1 count here, because a late one may
// have proposed a higher token.
func (c *Coordinator) commit(ctx context.Context, b *ballot) error {
	acks, outstanding := 0, b.granted
	var errs []error
	ctxErr := c.gather(ctx, c.commitCalls(b, b.token), func(r response) bool {
		if b.epochs[r.from] == "" {
			return acks >= c.majority
		}
		outstanding--
		if r.reply().Code == lease.Done {
			acks++
		} else if r.err != nil {
			errs = append(errs, r.err)
		}
		return acks >= c.majority || acks+outstanding < c.majority
	})
	switch {
	case acks >= c.majority:
		return nil
	case ctxErr != nil:
		return errors.Join(append(errs, ctxErr)...)
	}
	errs = append(errs, fmt.Errorf("%d of %d servers committed the token, want %d", acks, len(c.servers), c.majority))
	return &retryableError{errors.Join(errs...)}
}

// commitCalls returns the phase 2 request for each server. It carries the epoch that the server
// reported in phase 1. A repair changes the epoch, so a commit fails if one ran in between.
func (c *Coordinator) commitCalls(b *ballot, token piton.Token) []*call {
	calls := make([]*call, len(c.servers))
	for i := range calls {
		epoch := b.epochs[i]
		if token != b.token {
			epoch = "" // not the token of this vote, so the server must not count it
		}
		one := scriptCall(commitScript, b.Lock, b.expires, b.Holder, b.attempt, int64(token), b.TTL.Milliseconds(), epoch)
		calls[i] = &one
	}
	return calls
}

// heldError describes the current holder. If no contender has committed a token yet, the vote was
// split and the error is retryable.
func (c *Coordinator) heldError(b *ballot) error {
	e := &piton.HeldError{Lock: b.Lock}
	var remaining []time.Duration
	for _, conflict := range b.conflicts {
		remaining = append(remaining, conflict.Remaining)
		if conflict.Token > e.Token {
			e.Token, e.Owner = conflict.Token, conflict.Owner
		}
	}
	if e.Token == 0 {
		return &retryableError{e}
	}
	slices.Sort(remaining)
	if needed := c.majority - b.granted - b.committed; needed > 0 && needed <= len(remaining) {
		e.Remaining = remaining[needed-1] // until a majority is free
	}
	return e
}
