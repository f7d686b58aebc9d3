package sqlitelock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/machine"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqllock"
)

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

var errFileReplaced = errors.New("the file was removed or replaced while open; reopen the coordinator")

// Coordinator grants leases from one SQLite file. It is safe for concurrent use, and any number of
// coordinators and processes may share the file.
type Coordinator struct {
	path string
	file os.FileInfo // identifies the file that was opened

	mu     chan struct{} // a cancelable mutex for the fields below
	conn   *conn
	locks  *sqllock.Coordinator // runs on conn
	closed bool
}

// Open opens the SQLite file at path, which must not be a URI. It creates the directory (mode 0700),
// the file (mode 0600) and the tables if they are missing, and enables write-ahead logging. The file
// may contain other tables.
//
// If another process keeps the file locked for 10 seconds, the error wraps [piton.ErrUnavailable].
// The caller must close the coordinator.
func Open(path string) (*Coordinator, error) {
	clock, err := machine.SystemClock()
	if err != nil {
		return nil, fmt.Errorf("sqlitelock: %w", err)
	}
	return open(path, clock)
}

func open(path string, clock machine.Clock) (*Coordinator, error) {
	path, err := absolutePath(path)
	if err != nil {
		return nil, fmt.Errorf("sqlitelock: %w", err)
	}
	file, err := prepareFile(path)
	if err != nil {
		return nil, fmt.Errorf("sqlitelock: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), busyTimeout)
	defer cancel()
	conn, err := connect(ctx, path)
	if err != nil {
		return nil, fileError(path, err)
	}
	locks := sqllock.NewEmbedded(conn, clock)
	err = retryWhileBusy(ctx, func() error {
		return conn.transact(ctx, func() error { return locks.Migrate(ctx) })
	})
	if err != nil {
		_ = conn.close()
		return nil, fileError(path, err)
	}
	return &Coordinator{path: path, file: file, mu: make(chan struct{}, 1), conn: conn, locks: locks}, nil
}

// Close waits for the call in progress and closes the file. It does not release leases. Later
// calls fail with [piton.ErrClosed], except Close, which returns nil.
func (c *Coordinator) Close() error {
	c.mu <- struct{}{}
	defer func() { <-c.mu }()
	if c.closed {
		return nil
	}
	c.closed = true
	return c.conn.close()
}

// call runs op in a transaction with exclusive use of the connection, retrying while the file is
// busy. On error it returns the zero T.
func call[T any](ctx context.Context, c *Coordinator, op func() (T, error)) (T, error) {
	var result, zero T
	if err := ctx.Err(); err != nil {
		return zero, fmt.Errorf("sqlitelock: %s: %w", c.path, err)
	}
	select {
	case c.mu <- struct{}{}:
		defer func() { <-c.mu }()
	case <-ctx.Done():
		return zero, fileError(c.path, fmt.Errorf("waiting for another call: %w", ctx.Err()))
	}
	if c.closed {
		return zero, fmt.Errorf("sqlitelock: %s: %w", c.path, piton.ErrClosed)
	}
	err := retryWhileBusy(ctx, func() error {
		// Locks in an unlinked file would not exclude processes that open the path now.
		if info, err := os.Stat(c.path); err != nil {
			return fmt.Errorf("%w: %w", errFileReplaced, err)
		} else if !os.SameFile(info, c.file) {
			return errFileReplaced
		}
		return c.conn.transact(ctx, func() (err error) {
			result, err = op()
			return err
		})
	})
	switch {
	case err == nil:
		return result, nil
	case sqlerr.SQLite(err) != 0, errors.Is(err, errFileReplaced):
		return zero, fileError(c.path, err)
	}
	return zero, err // held, lost or invalid
}

// Acquire implements [piton.Coordinator]. See [sqllock.Coordinator.Acquire].
func (c *Coordinator) Acquire(ctx context.Context, r piton.Request) (piton.Grant, error) {
	return call(ctx, c, func() (piton.Grant, error) { return c.locks.Acquire(ctx, r) })
}

// Renew implements [piton.Coordinator].
func (c *Coordinator) Renew(ctx context.Context, g piton.Grant) (piton.Grant, error) {
	return call(ctx, c, func() (piton.Grant, error) { return c.locks.Renew(ctx, g) })
}

// RenewBatch implements [piton.BatchRenewer] with one flush to disk. A lost lease fails only its
// own entry; a database error fails them all.
func (c *Coordinator) RenewBatch(ctx context.Context, grants []piton.Grant) []piton.RenewResult {
	results, err := call(ctx, c, func() ([]piton.RenewResult, error) {
		results := c.locks.RenewBatch(ctx, grants)
		for _, r := range results {
			if sqlerr.SQLite(r.Err) != 0 {
				return nil, r.Err
			}
		}
		return results, nil
	})
	if err != nil {
		return slices.Repeat([]piton.RenewResult{{Err: err}}, len(grants))
	}
	return results
}

// Release implements [piton.Coordinator].
func (c *Coordinator) Release(ctx context.Context, g piton.Grant) error {
	_, err := call(ctx, c, func() (any, error) { return nil, c.locks.Release(ctx, g) })
	return err
}

// Break implements [piton.Breaker].
func (c *Coordinator) Break(ctx context.Context, lock string, token piton.Token) (bool, error) {
	return call(ctx, c, func() (bool, error) { return c.locks.Break(ctx, lock, token) })
}

// Get implements [piton.Inspector].
func (c *Coordinator) Get(ctx context.Context, lock string) (held piton.Held, ok bool, err error) {
	ok, err = call(ctx, c, func() (ok bool, err error) {
		held, ok, err = c.locks.Get(ctx, lock)
		return ok, err
	})
	return held, ok, err
}

// List implements [piton.Inspector].
func (c *Coordinator) List(ctx context.Context, prefix string, limit int) ([]piton.Held, error) {
	return call(ctx, c, func() ([]piton.Held, error) { return c.locks.List(ctx, prefix, limit) })
}
