package pgxguard

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
)

// A pgx.Tx that outlives its callback must not use the connection, which is back in the pool.
func TestTxIsClosedAfterCallback(t *testing.T) {
	errAbort := errors.New("undone")
	for end, fn := range map[string]func(ctx context.Context, tx pgx.Tx) error{
		"COMMIT": func(ctx context.Context, tx pgx.Tx) error { _, err := tx.Exec(ctx, add); return err },
		"an error": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, add)
			return errors.Join(err, errAbort)
		},
		"a panic":                       func(ctx context.Context, tx pgx.Tx) error { _, _ = tx.Exec(ctx, add); panic(errAbort) },
		"an error before any statement": func(context.Context, pgx.Tx) error { return errAbort },
		"unread rows": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Query(ctx, "SELECT generate_series(1, 3)")
			return err
		},
	} {
		t.Run(end, func(t *testing.T) {
			s, direct, f := setup(t, oneConn)
			var left pgx.Tx
			func() {
				defer func() { _ = recover() }()
				_ = s.Tx(t.Context(), f, func(ctx context.Context, tx pgx.Tx) error {
					left = tx
					return fn(ctx, tx)
				})
			}()
			s.wantIdle(t)
			for name, late := range firstCalls {
				if name == "the connection" || name == "LargeObjects" { // pgx does not guard these either
					continue
				}
				if err := late(t.Context(), left); !errors.Is(err, pgx.ErrTxClosed) {
					t.Errorf("%s after the end: %v; want ErrTxClosed", name, err)
				}
			}
			if v := direct.value(t, "k"); v != 0 {
				t.Errorf("%d was written outside of the transaction", v)
			}
			must(t, writeMethods["tx"](s, t.Context(), f, "k", 2))
		})
	}
}

func TestTimeoutExcludesPoolWait(t *testing.T) {
	var ctx context.Context
	var left time.Duration
	s, _, f := setup(t, func(c *pgxpool.Config) {
		c.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) {
			if ctx != nil {
				<-time.After(50 * time.Millisecond)
				end, _ := ctx.Deadline()
				left = time.Until(end)
			}
			return true, nil
		}
	})
	limited, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx = limited
	var bound int64
	b := &pgx.Batch{}
	b.Queue(`SELECT (extract(epoch FROM current_setting('statement_timeout')::interval) * 1000)::bigint`).QueryRow(func(row pgx.Row) error { return row.Scan(&bound) })
	must(t, s.Batch(ctx, f, b))
	if limit := left.Milliseconds() + 1; bound <= 0 || bound > limit {
		t.Errorf("a statement may take %d ms; want at most the %d ms that were left", bound, limit)
	}
}

// A cancel request that arrives while the statement is being prepared has no effect.
func TestCancelRequestIsRepeated(t *testing.T) {
	ctx, lose := context.WithCancel(t.Context())
	defer lose()
	var armed atomic.Bool
	canceled := make(chan struct{})
	cancels := sync.OnceFunc(func() { close(canceled) })
	s, direct, f := setup(t, func(c *pgxpool.Config) {
		dial := c.ConnConfig.DialFunc
		c.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			if armed.Load() {
				return &hookedConn{Conn: conn, closing: cancels}, err
			}
			return &hookedConn{Conn: conn, writing: func() {
				if armed.Load() {
					lose()
				}
			}, reading: func() {
				if armed.Load() {
					<-canceled
				}
			}}, err
		}
	})
	must(t, s.execAll(t.Context(), "batch", f, "SELECT 1")) // caches the session's timeouts
	other, err := direct.pool.Begin(t.Context())
	must(t, err)
	defer func() { must(t, other.Rollback(t.Context())) }()
	_, err = other.Exec(t.Context(), add)
	must(t, err)
	armed.Store(true)
	if err := s.execAll(ctx, "batch", f, add); !errors.Is(err, context.Canceled) || errors.Is(err, piton.ErrUnknown) {
		t.Errorf("got %v; want the end of the context and not ErrUnknown", err)
	}
}

// hookedConn calls a hook before each operation.
type hookedConn struct {
	net.Conn
	writing, reading, closing func()
}

func (w *hookedConn) Write(b []byte) (int, error) {
	if w.writing != nil {
		w.writing()
	}
	return w.Conn.Write(b)
}

func (w *hookedConn) Read(b []byte) (int, error) {
	if w.reading != nil {
		w.reading()
	}
	return w.Conn.Read(b)
}

func (w *hookedConn) Close() error {
	if w.closing != nil {
		w.closing()
	}
	return w.Conn.Close()
}
