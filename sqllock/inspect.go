package sqllock

import (
	"context"
	"database/sql"
	"errors"
	"math"
	"time"

	"github.com/pitonlock/piton"
)

// row is a lock's row in piton_locks.
type row struct {
	token     piton.Token
	holder    string // empty after a release
	owner     string
	ttl       time.Duration
	remaining time.Duration // by the server's clock; not positive once expired
	version   int64         // incremented by every grant and renewal
	held      bool
}

// readRow returns a lock's row, or the zero row if it has none.
func (c *Coordinator) readRow(ctx context.Context, lock string) (r row, exists bool, err error) {
	err = c.queryRow(ctx, "row", lock).Scan(&r.token, &r.holder, &r.owner, &r.remaining, &r.ttl, &r.version)
	if errors.Is(err, sql.ErrNoRows) {
		return row{}, false, nil
	}
	r.remaining *= time.Microsecond
	r.ttl *= time.Microsecond
	// Under strict expiry a lease lasts until it is released or taken over.
	r.held = r.holder != "" && (r.remaining > 0 || c.strict != nil)
	return r, err == nil, err
}

func (r row) heldError(lock string) error {
	return &piton.HeldError{Lock: lock, Owner: r.owner, Token: r.token, Remaining: r.remaining}
}

func (r row) describe(lock string) piton.Held {
	return piton.Held{
		Lock: lock, Token: r.token, Owner: r.owner,
		Remaining: r.remaining, HeartbeatAge: max(r.ttl-r.remaining, 0),
	}
}

// Get implements [piton.Inspector].
func (c *Coordinator) Get(ctx context.Context, lock string) (piton.Held, bool, error) {
	if err := piton.ValidateLock(lock); err != nil {
		return piton.Held{}, false, err
	}
	current, _, err := c.readRow(ctx, lock)
	if err != nil {
		return piton.Held{}, false, opError("get", lock, err)
	}
	if !current.held || current.remaining <= 0 {
		return piton.Held{}, false, nil
	}
	return current.describe(lock), true, nil
}

// List implements [piton.Inspector].
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	if limit <= 0 {
		limit = math.MaxInt32
	}
	rows, err := c.query(ctx, "list", prefix, limit)
	if err != nil {
		return nil, opError("list", prefix, err)
	}
	defer rows.Close()
	var list []piton.Held
	for rows.Next() {
		var lock string
		var r row
		if err := rows.Scan(&lock, &r.token, &r.owner, &r.remaining, &r.ttl); err != nil {
			return nil, opError("list", prefix, err)
		}
		r.remaining *= time.Microsecond
		r.ttl *= time.Microsecond
		list = append(list, r.describe(lock))
	}
	if err := rows.Err(); err != nil {
		return nil, opError("list", prefix, err)
	}
	return list, nil
}
