package pgxguard

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// txIdle is the status of a connection that is not in a transaction.
const txIdle = 'I'

// isReady reports whether c is open and has no unread results.
func isReady(c *pgconn.PgConn) bool { return !c.IsClosed() && !c.IsBusy() }

// isIdle reports whether c is ready and not in a transaction.
func isIdle(c *pgconn.PgConn) bool { return isReady(c) && c.TxStatus() == txIdle }

// sessionTimeouts returns the session's own timeouts, which it caches on the connection.
func sessionTimeouts(ctx context.Context, conn *pgx.Conn) (guardsql.SessionTimeouts, error) {
	const key = "piton: session timeouts"
	cache := conn.PgConn().CustomData()
	t, ok := cache[key].(guardsql.SessionTimeouts)
	if ok {
		return t, nil
	}
	row := conn.QueryRow(ctx, guardsql.Postgres["session-timeouts"])
	err := row.Scan(&t.LockWait, &t.Idle, &t.Statement, &t.Network)
	if err == nil {
		cache[key] = t
	}
	return t, err
}

// recycle reuses receipt if its transaction has ended with a known outcome.
func (g *Guard) recycle(receipt *guardsql.Receipt, conn *pgxpool.Conn, err error) {
	if isIdle(conn.Conn().PgConn()) && !errors.Is(err, piton.ErrUnknown) {
		g.receipts.Put(receipt)
	}
}

// release rolls back any open transaction and returns conn to the pool.
func (g *Guard) release(ctx context.Context, conn *pgxpool.Conn) {
	if c := conn.Conn(); !c.IsClosed() && c.PgConn().TxStatus() != txIdle {
		ctx, cancel := g.cleanupContext(ctx)
		defer cancel()
		_, _ = c.Exec(ctx, "rollback") // on failure the pool closes the connection
	}
	conn.Release()
}
