package sqllock

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// row is what piton_locks says of a lock.
type row struct {
	token  piton.Token
	holder string
	owner  string
	left   time.Duration
	lives  bool // whatever ends it has not come yet

	ttl     time.Duration
	version int64
}

func (r row) held() bool { return r.holder != "" && r.lives }

// read returns the row of a lock; ok is false when it has none.
func (c *Coordinator) read(ctx context.Context, lock string) (r row, ok bool, err error) {
	var left, ttl int64 // in µs
	err = c.queryRow(ctx, "row", c.name(lock)).Scan(&r.token, &r.holder, &r.owner, &left, &ttl, &r.version)
	if errors.Is(err, sql.ErrNoRows) {
		return row{}, false, nil
	}
	r.left, r.ttl = time.Duration(left)*time.Microsecond, time.Duration(ttl)*time.Microsecond
	r.lives = r.left > 0 || c.strict != nil
	return r, err == nil, err
}

func (r row) heldError(lock string) error {
	return &piton.HeldError{Lock: lock, Owner: r.owner, Token: r.token, Remaining: r.left}
}

// Acquire implements [piton.Coordinator]. A lock that is held is found by one
// query that locks nothing.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := validate(r); err != nil {
		return piton.Grant{}, err
	}
	if err := c.checkCommits(ctx); err != nil {
		return piton.Grant{}, c.explain("acquire", r.Lock, err)
	}
	sent := time.Now()
	seen, ok, err := c.read(ctx, r.Lock)
	if err != nil {
		return piton.Grant{}, c.explain("acquire", r.Lock, err)
	}
	if ok && seen.held() && seen.holder != r.Holder {
		if c.strict != nil {
			seen.left = c.strict.look(r.Lock, seen)
		}
		if c.strict == nil || seen.left > 0 {
			return piton.Grant{}, seen.heldError(r.Lock)
		}
	}
	for range mostTries {
		g, again, err := c.take(ctx, r, seen, sent)
		switch {
		case again:
		case sqlerr.State(err) == noLetter && r.Owner != plain(r.Owner):
			r.Owner = plain(r.Owner)
		case errors.Is(err, piton.ErrHeld):
			return piton.Grant{}, err
		case err != nil:
			return piton.Grant{}, c.explain("acquire", r.Lock, err)
		default:
			if c.strict != nil {
				c.strict.forget(r.Lock)
			}
			c.collect(ctx)
			return g, nil
		}
	}
	// Each time somebody else was quicker; it is another's, or was a moment ago.
	return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Remaining: time.Millisecond}
}

// take takes the row of a lock if it is free, the holder's own, or over and as it was
// seen, or makes it. again says that it was made, deleted or taken meanwhile.
func (c *Coordinator) take(ctx context.Context, r piton.Request, seen row, sent time.Time) (g piton.Grant, again bool, err error) {
	args := []any{c.name(r.Lock), c.name(r.Holder), c.name(label(r.Owner)), r.TTL.Microseconds(), int64(r.Floor)}
	for _, step := range []string{"take", "add"} {
		if c.sql[step].text == "" {
			continue // SQLite does both in one
		}
		args := args
		if c.strict != nil && step == "take" {
			args = append(args, seen.version, int64(seen.token))
		}
		token, err := c.token(ctx, step, args)
		switch {
		case sqlerr.Conflict(err):
			return piton.Grant{}, true, nil
		case err != nil:
			return piton.Grant{}, false, err
		case token != 0:
			return c.granted(piton.Fence{Lock: r.Lock, Token: token, Holder: r.Holder}, r.TTL, sent), false, nil
		}
		now, ok, err := c.read(ctx, r.Lock)
		switch {
		case err != nil:
			return piton.Grant{}, false, err
		case !ok: // there is no row yet
		case now.held() && now.holder != r.Holder:
			return piton.Grant{}, false, now.heldError(r.Lock)
		case now.held() && now.token > r.Floor:
			// An earlier attempt of this holder was committed meanwhile. Its time began when that
			// was made, and starts anew.
			return piton.Grant{}, true, nil
		case now.token >= piton.MaxToken:
			return piton.Grant{}, false, noRoom(now.token)
		default:
			return piton.Grant{}, true, nil
		}
	}
	var floor piton.Token
	if err := c.queryRow(ctx, "floor").Scan(&floor); err != nil {
		return piton.Grant{}, false, err
	}
	if floor >= piton.MaxToken {
		return piton.Grant{}, false, noRoom(floor)
	}
	return piton.Grant{}, true, nil
}

// token runs a statement that returns the token of one row, or 0 when it did nothing.
func (c *Coordinator) token(ctx context.Context, name string, args []any) (token piton.Token, err error) {
	if c.dialect == MySQL {
		return c.lastInsert(ctx, name, args)
	}
	rows, err := c.query(ctx, name, args...)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	for rows.Next() { // to the end, where SQLite commits
		if err := rows.Scan(&token); err != nil {
			return 0, err
		}
	}
	return token, rows.Err()
}

// lastInsert is token where statements return no rows.
func (c *Coordinator) lastInsert(ctx context.Context, name string, args []any) (piton.Token, error) {
	text, args := c.statement(name, args)
	result, err := c.db.ExecContext(ctx, text, args...)
	if err != nil {
		return 0, err
	}
	if n, err := result.RowsAffected(); err != nil || n == 0 {
		return 0, err
	}
	token, err := result.LastInsertId()
	return piton.Token(token), err
}

func noRoom(last piton.Token) error {
	return fmt.Errorf("no token above %d is left; want a floor below %d", last, piton.MaxToken)
}

// collect deletes rows that have been free for long, now and then. What goes
// wrong is left for the next time: the grant counts.
func (c *Coordinator) collect(ctx context.Context) {
	if c.acquired.Add(1)%collectEvery != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, collectWithin)
	defer cancel()
	if c.dialect != SQLite { // where deletions raise it
		var last int64
		if err := c.queryRow(ctx, "old", freeFor.Microseconds()).Scan(&last); err != nil || last == 0 {
			return
		}
		if _, err := c.exec(ctx, "raise-floor", last); err != nil {
			return
		}
	}
	_, _ = c.exec(ctx, "delete-old", freeFor.Microseconds())
}

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	if err := checkGrant(g); err != nil {
		return piton.Grant{}, err
	}
	sent := time.Now()
	renewed, err := int64(0), error(nil)
	ended := c.strict != nil && over(g)
	if !ended {
		renewed, err = c.exec(ctx, "renew", c.name(g.Lock), int64(g.Token), c.name(g.Holder), g.TTL.Microseconds())
	}
	if err != nil {
		return piton.Grant{}, c.explain("renew", g.Lock, err)
	}
	if renewed == 1 {
		return c.granted(g.Fence, g.TTL, sent), nil
	}
	now, _, err := c.read(ctx, g.Lock)
	switch {
	case err != nil:
		return piton.Grant{}, c.explain("renew", g.Lock, err)
	case ended && now.holder == g.Holder && now.token == g.Token: // nobody wanted it yet
		return piton.Grant{}, lost(g, row{})
	case now.held() && now.holder == g.Holder && now.token == g.Token:
		return piton.Grant{}, c.explain("renew", g.Lock, errors.New("it had ended by the server's clock, which was set back meanwhile"))
	}
	return piton.Grant{}, lost(g, now)
}

// lost says why a grant is not the one that now holds.
func lost(g piton.Grant, now row) error {
	e := &piton.LostError{Lock: g.Lock, Token: g.Token, Holder: g.Holder, Reason: piton.ReasonExpired}
	switch {
	case !now.held():
	case now.holder == g.Holder:
		e.Reason, e.By = piton.ReasonReplaced, now.token
	default:
		e.Reason, e.By = piton.ReasonTaken, now.token
	}
	return e
}

// Release implements [piton.Coordinator].
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	released, err := c.exec(ctx, "release", c.name(g.Lock), int64(g.Token), c.name(g.Holder))
	if err != nil {
		return c.explain("release", g.Lock, err)
	}
	if released == 1 {
		return nil
	}
	now, _, err := c.read(ctx, g.Lock)
	switch {
	case err != nil:
		return c.explain("release", g.Lock, err)
	case !now.held():
		return nil
	}
	return lost(g, now)
}

// Break implements [piton.Breaker].
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return false, err
	}
	broken, err := c.exec(ctx, "break", c.name(lock), int64(token))
	if err != nil {
		return false, c.explain("break", lock, err)
	}
	if broken == 1 {
		return true, nil
	}
	now, _, err := c.read(ctx, lock)
	switch {
	case err != nil:
		return false, c.explain("break", lock, err)
	case !now.held():
		return false, nil
	}
	return false, now.heldError(lock)
}

// Get implements [piton.Inspector].
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	now, _, err := c.read(ctx, lock)
	if err != nil {
		return piton.Held{}, false, c.explain("get", lock, err)
	}
	if !now.held() || now.left <= 0 {
		return piton.Held{}, false, nil
	}
	return piton.Held{Lock: lock, Token: now.token, Owner: now.owner, Remaining: now.left, HeartbeatAge: max(now.ttl-now.left, 0)}, true, nil
}

// List implements [piton.Inspector].
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	if limit <= 0 {
		limit = 1<<31 - 1
	}
	rows, err := c.query(ctx, "list", c.name(prefix), limit)
	if err != nil {
		return nil, c.explain("list", prefix, err)
	}
	defer rows.Close()
	var list []piton.Held
	for rows.Next() {
		var h piton.Held
		var left, ttl int64 // in µs
		if err := rows.Scan(&h.Lock, &h.Token, &h.Owner, &left, &ttl); err != nil {
			return nil, c.explain("list", prefix, err)
		}
		h.Remaining, h.HeartbeatAge = time.Duration(left)*time.Microsecond, time.Duration(max(ttl-left, 0))*time.Microsecond
		list = append(list, h)
	}
	if err := rows.Err(); err != nil {
		return nil, c.explain("list", prefix, err)
	}
	return list, nil
}
