package pgxtest_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/pitontest"
	"github.com/pitonlock/piton/postgres/pgxguard"
	"github.com/pitonlock/piton/postgres/pgxtest"
	"github.com/pitonlock/piton/sqlguard"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// A failureRecorder collects failures instead of failing the test.
type failureRecorder struct {
	testing.TB
	failures []string
}

func (l *failureRecorder) Errorf(format string, args ...any) {
	l.failures = append(l.failures, fmt.Sprintf(format, args...))
}

const add = "UPDATE accounts SET balance = balance + 1"

// Explore reports unfenced pgx writes and accepts fenced ones.
func TestLongExplore(t *testing.T) {
	for name, section := range map[string]func(ctx context.Context, pool *pgxpool.Pool, guard *pgxguard.Guard, f piton.Fence) error{
		"fenced transaction": func(ctx context.Context, _ *pgxpool.Pool, guard *pgxguard.Guard, f piton.Fence) error {
			return guard.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
				_, err := tx.Exec(ctx, add)
				return err
			})
		},
		"fenced statement": func(ctx context.Context, _ *pgxpool.Pool, guard *pgxguard.Guard, f piton.Fence) error {
			_, err := guard.Exec(ctx, f, add)
			return err
		},
		"plain statement": func(ctx context.Context, pool *pgxpool.Pool, _ *pgxguard.Guard, _ piton.Fence) error {
			_, err := pool.Exec(ctx, add)
			return err
		},
		"plain transaction": func(ctx context.Context, pool *pgxpool.Pool, _ *pgxguard.Guard, _ piton.Fence) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, add)
				return err
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var dsn string
			recorder := &failureRecorder{TB: t}
			pitontest.Explore(recorder, func(env *pitontest.Env) {
				config, err := pgxpool.ParseConfig(dsn)
				if err != nil {
					t.Error(err)
					return
				}
				pgxtest.Trace(env, config.ConnConfig)
				pool, err := pgxpool.NewWithConfig(env.Context(), config)
				if err != nil {
					t.Error(err)
					return
				}
				defer pool.Close()
				guard, err := pgxguard.New(pool)
				if err != nil {
					t.Error(err)
					return
				}
				_ = env.Locker().Do(env.Context(), "accounts", func(ctx context.Context, lease *piton.Lease) error {
					return section(ctx, pool, guard, lease.Fence())
				})
			}, pitontest.WithDatabase(sqlguard.Postgres, func(t testing.TB) (string, string) {
				dsn = servertest.SharedPostgres(t).NewDatabase(t).DSN()
				return "pgx", dsn
			}), pitontest.WithSetup("CREATE TABLE accounts (balance bigint)", "INSERT INTO accounts VALUES (0)"))
			buggy := strings.HasPrefix(name, "plain")
			switch {
			case !buggy && len(recorder.failures) > 0:
				t.Errorf("a correct section was reported: %s", recorder.failures)
			case buggy && (len(recorder.failures) != 1 || !strings.Contains(recorder.failures[0], add) || !strings.Contains(recorder.failures[0], "pgxtest_test.go:")):
				t.Errorf("got %q; want one report of the statement", recorder.failures)
			}
		})
	}
}
