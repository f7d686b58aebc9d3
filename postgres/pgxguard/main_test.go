package pgxguard

import (
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

func eventually(tb testing.TB, ok func() bool, otherwise string) {
	tb.Helper()
	servertest.Eventually(tb, 30*time.Second, ok, otherwise)
}

func fence(lock string, token piton.Token, holder string) piton.Fence {
	return piton.Fence{Lock: lock, Token: token, Holder: holder}
}

// newDatabase returns the DSN of a migrated database with a table named numbers.
func newDatabase(tb testing.TB) string {
	tb.Helper()
	dsn := servertest.SharedPostgres(tb).NewDatabase(tb).DSN()
	s := open(tb, dsn, nil)
	must(tb, s.Migrate(tb.Context()))
	s.exec(tb, `CREATE TABLE numbers (k text PRIMARY KEY, v bigint NOT NULL CHECK (v < 1000))`)
	return dsn
}

// store is a guard that counts its round trips.
type store struct {
	*Guard
	trips atomic.Int64 // across all connections
}

func open(tb testing.TB, dsn string, configure func(*pgxpool.Config)) *store {
	tb.Helper()
	s, err := connect(dsn, configure)
	must(tb, err)
	tb.Cleanup(s.pool.Close)
	return s
}

func connect(dsn string, configure func(*pgxpool.Config)) (*store, error) {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	config.MaxConns = 10
	// A ping after a pause would add a round trip, or run into a fault meant for a statement.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	s := &store{}
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		return &countingConn{Conn: conn, trips: &s.trips}, err
	}
	if configure != nil {
		configure(config)
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}
	s.Guard, err = New(pool)
	return s, err
}

// countingConn counts a round trip whenever a write follows a read.
type countingConn struct {
	net.Conn
	trips   *atomic.Int64
	writing atomic.Bool
}

func (c *countingConn) Write(b []byte) (int, error) {
	if !c.writing.Swap(true) {
		c.trips.Add(1)
	}
	return c.Conn.Write(b)
}

func (c *countingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.writing.Store(false)
	}
	return n, err
}

func (s *store) exec(tb testing.TB, sql string, args ...any) {
	tb.Helper()
	if _, err := s.pool.Exec(tb.Context(), sql, args...); err != nil {
		tb.Fatalf("%s: %v", sql, err)
	}
}

func (s *store) value(tb testing.TB, key string) (v int64) {
	tb.Helper()
	must(tb, s.pool.QueryRow(tb.Context(), `SELECT coalesce((SELECT v FROM numbers WHERE k = $1), 0)`, key).Scan(&v))
	return v
}

const put = `INSERT INTO numbers VALUES ($1, $2) ON CONFLICT (k) DO UPDATE SET v = excluded.v`

// writeMethods each write one number under a fence.
var writeMethods = map[string]func(s *store, ctx context.Context, f piton.Fence, key string, v int64) error{
	"tx": func(s *store, ctx context.Context, f piton.Fence, key string, v int64) error {
		return s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, put, key, v)
			return err
		})
	},
	"exec": func(s *store, ctx context.Context, f piton.Fence, key string, v int64) error {
		_, err := s.Exec(ctx, f, put, key, v)
		return err
	},
	"batch": func(s *store, ctx context.Context, f piton.Fence, key string, v int64) error {
		b := &pgx.Batch{}
		b.Queue(put, key, v-1)
		b.Queue(`UPDATE numbers SET v = v + 1 WHERE k = $1`, key)
		return s.Batch(ctx, f, b)
	},
}

// wantIdle checks that every connection is back in the pool or closed.
func (s *store) wantIdle(tb testing.TB) {
	tb.Helper()
	eventually(tb, func() bool { return s.pool.Stat().AcquiredConns() == 0 }, "a connection is still in use")
}
