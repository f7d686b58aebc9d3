package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
)

type poolConfig = pgxpool.Config

func oneConn(c *poolConfig) { c.MaxConns = 1 }

// Checks the counts in the package documentation.
func TestRoundTrips(t *testing.T) {
	for name, mode := range map[string]pgx.QueryExecMode{
		"cache_statement": pgx.QueryExecModeCacheStatement, "exec": pgx.QueryExecModeExec, "simple_protocol": pgx.QueryExecModeSimpleProtocol,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, newDatabase(t), func(c *pgxpool.Config) {
				c.MaxConns, c.ConnConfig.DefaultQueryExecMode = 1, mode
			})
			ctx, f := t.Context(), fence("trips", 1, "a")
			trips := func(what string, want int64, do func() error) {
				t.Helper()
				must(t, do()) // prepares the statements
				before := s.trips.Load()
				must(t, do())
				if got := s.trips.Load() - before; got != want {
					t.Errorf("%s: %d round trips; want %d", what, got, want)
				}
			}
			trips("Seal", 1, func() error { return s.Seal(ctx, f) })
			body := func(ctx context.Context, tx pgx.Tx) error {
				_, err := tx.Exec(ctx, put, "k", 1)
				return err
			}
			var plain int64
			for range 2 {
				before := s.trips.Load()
				must(t, pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error { return body(ctx, tx) }))
				plain = s.trips.Load() - before
			}
			trips("Tx", plain-1, func() error { return s.Tx(ctx, f, body) })
			for _, method := range []string{"exec", "batch"} {
				trips(method, 1, func() error { return writeMethods[method](s, ctx, f, "k", 2) })
			}
			trips("a plain statement", 1, func() error { _, err := s.pool.Exec(ctx, put, "k", 3); return err })
		})
	}
}

// The piton.admitted setting must not leak into the next transaction on a connection.
func TestLongAdmissionDoesNotLeak(t *testing.T) {
	t.Parallel()
	const transactions, workers = 10_000, 2
	inEachMode(t, func(t *testing.T, dsn string, _, direct *store, configure func(*pgxpool.Config)) {
		s := open(t, dsn, func(c *pgxpool.Config) {
			configure(c)
			c.MaxConns = workers
		})
		f := fence("carried; over=", 7, "a")
		must(t, s.Seal(t.Context(), f))
		var table string
		must(t, direct.pool.QueryRow(t.Context(), `SELECT 'piton_marks'::regclass::oid::text`).Scan(&table))
		failed := make(chan error, workers)
		for range workers {
			go func() {
				var err error
				for i := 0; i < transactions/len(modes)/workers/2 && err == nil; i++ {
					err = s.checkAdmittedSetting(t.Context(), f, table, i%2 == 0)
				}
				failed <- err
			}()
		}
		for range workers {
			must(t, <-failed)
		}
	})
}

// checkAdmittedSetting reads piton.admitted during an admitted transaction and after it.
func (s *store) checkAdmittedSetting(ctx context.Context, f piton.Fence, table string, batched bool) (err error) {
	const query = `SELECT coalesce(current_setting('piton.admitted', true), ''), txid_current()::text`
	var setting, id string
	if batched {
		b := &pgx.Batch{}
		b.Queue(query).QueryRow(func(row pgx.Row) error { return row.Scan(&setting, &id) })
		err = s.Batch(ctx, f, b)
	} else {
		err = s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error { return tx.QueryRow(ctx, query).Scan(&setting, &id) })
	}
	if want := fmt.Sprintf("%s %s:%x=7 ", id, table, f.Lock); err != nil || setting != want {
		return fmt.Errorf("within, the setting is %q; want %q (batched: %v): %w", setting, want, batched, err)
	}
	err = pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error { return tx.QueryRow(ctx, query).Scan(&setting, &id) })
	if err != nil || setting != "" {
		return fmt.Errorf("in the next transaction the setting is %q (batched: %v): %w", setting, batched, err)
	}
	return nil
}

// The setting accumulates in a transaction under several fences, which are locked in
// the order of their names.
func TestTxAll(t *testing.T) {
	s := open(t, newDatabase(t), oneConn)
	ctx, a, b := t.Context(), fence("a", 1, "h"), fence("b", 2, "h")
	must(t, s.Seal(ctx, a), s.Seal(ctx, b))
	var setting string
	must(t, s.TxAll(ctx, []piton.Fence{b, a, b}, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, `SELECT current_setting('piton.admitted')`).Scan(&setting)
	}))
	if !strings.Contains(setting, ":61=1 ") || strings.Index(setting, ":61=1 ") > strings.Index(setting, ":62=2 ") {
		t.Errorf("the setting is %q", setting)
	}
	must(t, s.Seal(ctx, fence("b", 3, "h")))
	var stale *piton.StaleError
	if err := s.TxAll(ctx, []piton.Fence{b, a}, func(context.Context, pgx.Tx) error { return nil }); !errors.As(err, &stale) || stale.Fence != b {
		t.Errorf("got %v; want a StaleError for b", err)
	}
	for _, fences := range [][]piton.Fence{nil, {a, fence("a", 2, "h")}, {a, fence("", 1, "h")}} {
		if err := s.TxAll(ctx, fences, nil); err == nil || errors.Is(err, piton.ErrStale) {
			t.Errorf("%v: %v; want it rejected", fences, err)
		}
	}
	s.wantIdle(t)
}
