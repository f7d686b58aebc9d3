package pgxguard

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/internal/servertest"
)

// modes lists pgx's query modes. Behind PgBouncer, only those without named statements work.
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

// inEachMode runs test in each mode. The direct store uses the default mode and no pooler.
func inEachMode(t *testing.T, test func(t *testing.T, dsn string, s, direct *store, configure func(*pgxpool.Config))) {
	t.Helper()
	bouncer := servertest.StartPgBouncer(t, servertest.SharedPostgres(t))
	for name, m := range modes {
		t.Run(name, func(t *testing.T) {
			dsn := newDatabase(t)
			direct := open(t, dsn, nil)
			configure := func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = m.mode }
			if m.pooler {
				dsn = bouncer.Through(t, dsn)
			}
			test(t, dsn, open(t, dsn, configure), direct, configure)
		})
	}
}

func TestConformance(t *testing.T) {
	inEachMode(t, func(t *testing.T, dsn string, _, direct *store, configure func(*pgxpool.Config)) {
		guardtest.Run(t, guardtest.Harness{
			Open: func(context.Context) (guardtest.Store, error) {
				s, err := connect(dsn, configure)
				return conformanceStore{s}, err
			},
			Marks: func(ctx context.Context, prefix string) (n int, err error) {
				return n, direct.pool.QueryRow(ctx, `SELECT count(*) FROM piton_marks WHERE starts_with("lock", $1)`, prefix).Scan(&n)
			},
			InUse: func(s guardtest.Store) int { return int(s.(conformanceStore).pool.Stat().AcquiredConns()) },
		})
	})
}

// conformanceStore implements guardtest.Store with Admit.
type conformanceStore struct{ *store }

func (s conformanceStore) Close() error {
	s.pool.Close()
	return nil
}

func (s conformanceStore) Begin(ctx context.Context, f piton.Fence) (guardtest.Tx, error) {
	tx, err := s.pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return nil, err
	}
	if err := s.Admit(ctx, tx, f); err != nil {
		return nil, errors.Join(err, tx.Rollback(context.WithoutCancel(ctx)))
	}
	return conformanceTx{tx}, nil
}

type conformanceTx struct{ pgx.Tx }

func (t conformanceTx) Read(ctx context.Context, key string) (v int64, err error) {
	return v, t.QueryRow(ctx, `SELECT coalesce((SELECT v FROM numbers WHERE k = $1), 0)`, key).Scan(&v)
}

func (t conformanceTx) Write(ctx context.Context, key string, v int64) error {
	_, err := t.Exec(ctx, put, key, v)
	return err
}

func (t conformanceTx) Rollback(ctx context.Context) error {
	if err := t.Tx.Rollback(ctx); !errors.Is(err, pgx.ErrTxClosed) {
		return err
	}
	return nil
}

func TestWriteMethodsInEachMode(t *testing.T) {
	inEachMode(t, func(t *testing.T, _ string, s, direct *store, _ func(*pgxpool.Config)) {
		for method, write := range writeMethods {
			t.Run(method, func(t *testing.T) {
				ctx, lock := t.Context(), "way '"+method+"' \\ é 🧗"
				old, newer, twin := fence(lock, 5, "a'b"), fence(lock, 6, "ü"), fence(lock, 6, "b")
				if err := write(s, ctx, old, method, 1); !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) {
					t.Errorf("before any seal: %v; want ErrNotSealed", err)
				}
				must(t, s.Seal(ctx, old), write(s, ctx, old, method, 2), write(s, ctx, old, method, 3))
				if err := write(s, ctx, newer, method, 4); !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) {
					t.Errorf("before its seal: %v; want ErrNotSealed", err)
				}
				must(t, s.Seal(ctx, newer))
				for _, f := range []piton.Fence{old, twin} {
					var stale *piton.StaleError
					if err := write(s, ctx, f, method, 5); !errors.As(err, &stale) || stale.Fence != f || stale.Mark != newer {
						t.Errorf("%v under the mark %v: %v; want a StaleError with both", f, newer, err)
					}
				}
				if v := direct.value(t, method); v != 3 {
					t.Errorf("the value is %d; want 3", v)
				}
				must(t, write(s, ctx, newer, method, 6))
				var pgErr *pgconn.PgError
				if err := write(s, ctx, newer, method, 2000); !errors.As(err, &pgErr) || pgErr.Code != "23514" || errors.Is(err, piton.ErrUnknown) {
					t.Errorf("a number that the table rejects: %v; want the server's own error", err)
				}
				if v := direct.value(t, method); v != 6 {
					t.Errorf("the value is %d; want 6", v)
				}
				must(t, write(s, ctx, newer, method, 7))
				s.wantIdle(t)
			})
		}
	})
}
