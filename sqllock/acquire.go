package sqllock

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

const (
	maxOwnerBytes  = 2000
	maxHolderBytes = 512
	maxTTL         = math.MaxInt64 / 4 // keeps now+TTL within 64 bits of nanoseconds
	maxAttempts    = 3                 // per Acquire, when the row changes concurrently

	freeRowRetention = 10 * time.Minute
	cleanupEvery     = 32 // acquisitions
	cleanupTimeout   = 2 * time.Second

	stateUntranslatable = "22P05" // PostgreSQL: the database encoding lacks a character
)

// errRowChanged means that a lock's row was created, deleted or taken between two statements.
var errRowChanged = errors.New("row changed concurrently")

// Acquire implements [piton.Coordinator]. The TTL is rounded down to a microsecond. An attempt on
// a held lock only reads, so waiters do not delay the holder's renewals.
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	if err := validateRequest(r); err != nil {
		return piton.Grant{}, err
	}
	if err := c.checkAutocommit(ctx); err != nil {
		return piton.Grant{}, opError("acquire", r.Lock, err)
	}
	sent := time.Now()
	seen, _, err := c.readRow(ctx, r.Lock)
	if err != nil {
		return piton.Grant{}, opError("acquire", r.Lock, err)
	}
	if seen.held && seen.holder != r.Holder {
		if c.strict != nil {
			seen.remaining = c.strict.observe(r.Lock, seen)
		}
		if seen.remaining > 0 {
			return piton.Grant{}, seen.heldError(r.Lock)
		}
	}
	for range maxAttempts {
		token, err := c.take(ctx, r, seen)
		switch {
		case errors.Is(err, errRowChanged):
		case sqlerr.State(err) == stateUntranslatable && r.Owner != toASCII(r.Owner):
			r.Owner = toASCII(r.Owner)
		case errors.Is(err, piton.ErrHeld):
			return piton.Grant{}, err
		case err != nil:
			return piton.Grant{}, opError("acquire", r.Lock, err)
		default:
			if c.strict != nil {
				c.strict.forget(r.Lock)
			}
			c.deleteOldRows(ctx)
			return c.newGrant(piton.Fence{Lock: r.Lock, Token: token, Holder: r.Holder}, r.TTL, sent), nil
		}
	}
	// Every attempt lost a race, so the lock is contended.
	return piton.Grant{}, &piton.HeldError{Lock: r.Lock, Remaining: time.Millisecond}
}

// take updates the lock's row, or inserts it, and returns the granted token. Under strict expiry it
// takes over from another holder only if the row still matches seen.
func (c *Coordinator) take(ctx context.Context, r piton.Request, seen row) (piton.Token, error) {
	for _, name := range []string{"take", "insert"} {
		if name == "insert" && c.dialect == SQLite {
			break // "take" is an upsert
		}
		args := []any{r.Lock, r.Holder, sanitizeOwner(r.Owner), r.TTL.Microseconds(), int64(r.Floor)}
		if name == "take" && c.strict != nil {
			args = append(args, seen.version, int64(seen.token))
		}
		token, err := c.queryToken(ctx, name, args)
		if sqlerr.Conflict(err) {
			return 0, errRowChanged
		}
		if err != nil || token != 0 {
			return token, err
		}
		current, exists, err := c.readRow(ctx, r.Lock)
		if err != nil {
			return 0, err
		}
		if exists {
			return 0, takeError(r, current)
		}
	}
	var floor piton.Token
	if err := c.queryRow(ctx, "floor").Scan(&floor); err != nil {
		return 0, err
	}
	if floor >= piton.MaxToken {
		return 0, exhaustedError(floor)
	}
	return 0, errRowChanged
}

// takeError explains why r was not granted, given the row as read afterwards.
func takeError(r piton.Request, current row) error {
	switch {
	case current.held && current.holder != r.Holder:
		return current.heldError(r.Lock)
	case current.held && current.token > r.Floor:
		// A delayed attempt by the same holder just committed. Retry to restart its TTL.
		return errRowChanged
	case current.token >= piton.MaxToken:
		return exhaustedError(current.token)
	}
	return errRowChanged
}

// queryToken runs a statement and returns the token it wrote, or 0 if it changed no row.
func (c *Coordinator) queryToken(ctx context.Context, name string, args []any) (token piton.Token, err error) {
	if c.dialect == MySQL {
		return c.queryTokenMySQL(ctx, name, args)
	}
	rows, err := c.query(ctx, name, args...)
	if err != nil {
		return 0, err
	}
	defer rows.Close()
	for rows.Next() { // SQLite commits only after the last row is read
		if err := rows.Scan(&token); err != nil {
			return 0, err
		}
	}
	return token, rows.Err()
}

// queryTokenMySQL is queryToken for MySQL, which has no RETURNING.
func (c *Coordinator) queryTokenMySQL(ctx context.Context, name string, args []any) (piton.Token, error) {
	text, args := c.bind(name, args)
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

func exhaustedError(last piton.Token) error {
	return fmt.Errorf("no token above %d is left; want a floor below %d", last, piton.MaxToken)
}

// deleteOldRows removes some rows of unused locks. It ignores errors: the caller's grant is valid
// regardless, and a later acquisition tries again.
func (c *Coordinator) deleteOldRows(ctx context.Context) {
	// SQLite has no round trips to save, and its clients are often short-lived processes.
	if c.dialect != SQLite && c.acquisitions.Add(1)%cleanupEvery != 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	retention := freeRowRetention.Microseconds()
	if c.dialect != SQLite { // on SQLite a trigger raises the floor
		var token int64
		if err := c.queryRow(ctx, "max-old-token", retention).Scan(&token); err != nil || token == 0 {
			return
		}
		if _, err := c.exec(ctx, "raise-floor", token); err != nil {
			return
		}
	}
	_, _ = c.exec(ctx, "delete-old", retention)
}

// checkAutocommit rejects a MySQL connection that would never commit a grant.
func (c *Coordinator) checkAutocommit(ctx context.Context) error {
	if c.dialect != MySQL || c.autocommitChecked.Load() {
		return nil
	}
	var on bool
	if err := c.db.QueryRowContext(ctx, "SELECT @@autocommit").Scan(&on); err != nil {
		return err
	}
	if !on {
		return errors.New("autocommit is off; add autocommit=1 to the data source name")
	}
	c.autocommitChecked.Store(true)
	return nil
}

func validateRequest(r piton.Request) error {
	if err := piton.ValidateLock(r.Lock); err != nil {
		return err
	}
	switch {
	case r.Holder == "":
		return errors.New("sqllock: the holder is empty; want a random ID")
	case len(r.Holder) > maxHolderBytes:
		return fmt.Errorf("sqllock: the holder has %d bytes; want at most %d", len(r.Holder), maxHolderBytes)
	case r.Floor < 0:
		return fmt.Errorf("sqllock: the floor is %d; want 0 or more", r.Floor)
	case r.Floor >= piton.MaxToken:
		return fmt.Errorf("sqllock: %w", exhaustedError(r.Floor))
	case r.TTL < time.Microsecond || r.TTL > maxTTL:
		return fmt.Errorf("sqllock: the TTL is %v; want at least 1µs and at most 73 years", r.TTL)
	}
	return nil
}

// toASCII replaces non-ASCII characters with "?".
func toASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '?'
		}
		return r
	}, text)
}

// sanitizeOwner makes an owner label storable: valid UTF-8, no NUL, at most maxOwnerBytes.
func sanitizeOwner(owner string) string {
	owner = strings.ToValidUTF8(strings.ReplaceAll(owner, "\x00", ""), "?")
	for len(owner) > maxOwnerBytes {
		_, size := utf8.DecodeLastRuneInString(owner)
		owner = owner[:len(owner)-size]
	}
	return owner
}
