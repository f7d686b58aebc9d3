package sqlitelock

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"

	"github.com/pitonlock/piton"
	_ "modernc.org/sqlite" // registers the driver
)

// conn is a single SQLite connection that caches prepared statements. It is not safe for
// concurrent use.
//
// Its methods ignore cancellation. Statements wait only for the disk, and interrupting one would
// leave its outcome unknown.
type conn struct {
	db       *sql.DB
	raw      *sql.Conn
	prepared map[string]*sql.Stmt
}

// connect opens an existing file and switches it to write-ahead logging.
func connect(ctx context.Context, path string) (*conn, error) {
	params := url.Values{"mode": {"rw"}, "_pragma": {
		"busy_timeout(0)", // retryWhileBusy waits instead
		"synchronous(FULL)",
		"fullfsync(ON)", // on macOS a plain fsync does not flush the drive's cache
		"journal_size_limit(4194304)",
	}}
	dsn := url.URL{Scheme: "file", Path: path, RawQuery: params.Encode()}
	db, err := sql.Open("sqlite", dsn.String())
	if err != nil {
		return nil, err
	}
	var mode string
	err = retryWhileBusy(ctx, func() error { return db.QueryRow("PRAGMA journal_mode = WAL").Scan(&mode) })
	if err == nil && mode != "wal" {
		err = fmt.Errorf("cannot enable write-ahead logging (journal mode is %q); use a local disk", mode)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	raw, err := db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &conn{db: db, raw: raw, prepared: map[string]*sql.Stmt{}}, nil
}

func (c *conn) close() error {
	var errs []error
	for _, stmt := range c.prepared { // an open statement would keep the file open
		errs = append(errs, stmt.Close())
	}
	return errors.Join(append(errs, c.raw.Close(), c.db.Close())...)
}

// transact runs fn in a transaction, so that it flushes to disk once and changes nothing on error.
// The transaction takes the file's write lock only if fn writes.
func (c *conn) transact(ctx context.Context, fn func() error) error {
	if _, err := c.ExecContext(ctx, "BEGIN DEFERRED"); err != nil {
		return err
	}
	err := fn()
	if err == nil {
		if _, err = c.ExecContext(ctx, "COMMIT"); err == nil {
			return nil
		}
		err = fmt.Errorf("%w: commit failed: %w", piton.ErrUnknown, err)
	}
	_, _ = c.ExecContext(ctx, "ROLLBACK") // fails if SQLite has already rolled back
	return err
}

func (c *conn) prepare(query string) (*sql.Stmt, error) {
	if stmt, ok := c.prepared[query]; ok {
		return stmt, nil
	}
	stmt, err := c.raw.PrepareContext(context.Background(), query)
	if err == nil {
		c.prepared[query] = stmt
	}
	return stmt, err
}

func (c *conn) ExecContext(_ context.Context, query string, args ...any) (sql.Result, error) {
	stmt, err := c.prepare(query)
	if err != nil {
		return nil, err
	}
	return stmt.Exec(args...)
}

func (c *conn) QueryContext(_ context.Context, query string, args ...any) (*sql.Rows, error) {
	stmt, err := c.prepare(query)
	if err != nil {
		return nil, err
	}
	return stmt.Query(args...)
}

func (c *conn) QueryRowContext(_ context.Context, query string, args ...any) *sql.Row {
	stmt, err := c.prepare(query)
	if err != nil { // only database/sql can construct a Row that carries an error
		return c.raw.QueryRowContext(context.Background(), query, args...)
	}
	return stmt.QueryRow(args...)
}
