package pgxguard

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/internal/servertest"
)

// modes are pgx's ways to talk to the server. Behind a pooler that hands each
// transaction to another connection statements must not be prepared there.
var modes = map[string]struct {
	mode   pgx.QueryExecMode
	pooler bool
}{
	"cache_statement":           {pgx.QueryExecModeCacheStatement, false},
	"cache_describe":            {pgx.QueryExecModeCacheDescribe, false},
	"describe_exec":             {pgx.QueryExecModeDescribeExec, false},
	"exec":                      {pgx.QueryExecModeExec, false},
	"simple_protocol":           {pgx.QueryExecModeSimpleProtocol, false},
	"pgbouncer, cache_describe": {pgx.QueryExecModeCacheDescribe, true},
	"pgbouncer, exec":           {pgx.QueryExecModeExec, true},
	"pgbouncer, simple":         {pgx.QueryExecModeSimpleProtocol, true},
}

// inEachMode runs test with a store in each mode, and with one that is direct.
func inEachMode(t *testing.T, test func(t *testing.T, dsn string, s, direct *store, configure func(*pgxpool.Config))) {
	t.Helper()
	bouncer := servertest.StartPgBouncer(t, servertest.SharedPostgres(t))
	for name, m := range modes {
		t.Run(name, func(t *testing.T) {
			dsn := database(t)
			direct := open(t, dsn, nil)
			configure := func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = m.mode }
			if m.pooler {
				dsn = bouncer.Through(t, dsn)
			}
			test(t, dsn, open(t, dsn, configure), direct, configure)
		})
	}
}

func TestLaws(t *testing.T) {
	inEachMode(t, func(t *testing.T, dsn string, _, direct *store, configure func(*pgxpool.Config)) {
		guardtest.Run(t, guardtest.Harness{
			Open: func(context.Context) (guardtest.Store, error) {
				s, err := connect(dsn, configure)
				return lawStore{s}, err
			},
			Marks: func(ctx context.Context, prefix string) (n int, err error) {
				return n, direct.pool.QueryRow(ctx, `SELECT count(*) FROM piton_marks WHERE starts_with("lock", $1)`, prefix).Scan(&n)
			},
			InUse:        func(s guardtest.Store) int { return int(s.(lawStore).pool.Stat().AcquiredConns()) },
			BlockedAfter: time.Second, // connecting is included
		})
	})
}

// lawStore is a store whose transactions are the caller's own.
type lawStore struct{ *store }

func (s lawStore) Close() error {
	s.pool.Close()
	return nil
}

func (s lawStore) Begin(ctx context.Context, f piton.Fence) (guardtest.Tx, error) {
	tx, err := s.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return nil, err
	}
	if err := s.Admit(ctx, tx, f); err != nil {
		return nil, errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
	}
	return lawTx{tx}, nil
}

type lawTx struct{ pgx.Tx }

func (t lawTx) Read(ctx context.Context, key string) (v int64, err error) {
	return v, t.QueryRow(ctx, `SELECT coalesce((SELECT v FROM numbers WHERE k = $1), 0)`, key).Scan(&v)
}

func (t lawTx) Write(ctx context.Context, key string, v int64) error {
	_, err := t.Exec(ctx, put, key, v)
	return err
}

func (t lawTx) Rollback(ctx context.Context) error {
	if err := t.Tx.Rollback(ctx); !errors.Is(err, pgx.ErrTxClosed) {
		return err
	}
	return nil
}

// All ways to write, in all modes: what is refused writes nothing, and says why.
func TestEachWayInEachMode(t *testing.T) {
	inEachMode(t, func(t *testing.T, _ string, s, direct *store, _ func(*pgxpool.Config)) {
		for way, write := range ways {
			t.Run(way, func(t *testing.T) {
				ctx, lock := t.Context(), "way '"+way+"' \\ é 🧗"
				old, young, twin := fence(lock, 5, "a'b"), fence(lock, 6, "ü"), fence(lock, 6, "b")
				if err := write(s, ctx, old, way, 1); !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) {
					t.Errorf("before any seal: %v; want ErrNotSealed", err)
				}
				must(t, s.Seal(ctx, old), write(s, ctx, old, way, 2), write(s, ctx, old, way, 3))
				if err := write(s, ctx, young, way, 4); !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) {
					t.Errorf("before its seal: %v; want ErrNotSealed", err)
				}
				must(t, s.Seal(ctx, young))
				for _, f := range []piton.Fence{old, twin} {
					var stale *piton.StaleError
					if err := write(s, ctx, f, way, 5); !errors.As(err, &stale) || stale.Fence != f || stale.Mark != young {
						t.Errorf("%v under the mark %v: %v; want a StaleError with both", f, young, err)
					}
				}
				if v := direct.value(t, way); v != 3 {
					t.Errorf("the number is %d; want 3", v)
				}
				must(t, write(s, ctx, young, way, 6))
				var answer *pgconn.PgError
				if err := write(s, ctx, young, way, 2000); !errors.As(err, &answer) || answer.Code != "23514" || errors.Is(err, piton.ErrUnknown) {
					t.Errorf("a number that the table refuses: %v; want the server's own error", err)
				}
				if v := direct.value(t, way); v != 6 {
					t.Errorf("the number is %d; want 6", v)
				}
				must(t, write(s, ctx, young, way, 7))
				s.idle(t)
			})
		}
	})
}
