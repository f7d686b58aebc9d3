package e2e

import (
	"strings"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
)

func postgresDSN(tb testing.TB) string { return servertest.SharedPostgres(tb).NewDatabase(tb).DSN() }

// behindPooler returns the PostgreSQL drivers, configured for PgBouncer in transaction mode.
func behindPooler(tb testing.TB) []sqlBackend {
	tb.Helper()
	pooler := servertest.StartPgBouncer(tb, servertest.SharedPostgres(tb))
	through := func(setting string) func(testing.TB) string {
		return func(tb testing.TB) string { return pooler.Through(tb, postgresDSN(tb)) + setting }
	}
	return []sqlBackend{
		{"postgres-pgx behind PgBouncer", "pgx", sqlguard.Postgres, through("&default_query_exec_mode=exec")},
		{"postgres-pq behind PgBouncer", "postgres", sqlguard.Postgres, through("&binary_parameters=yes")},
	}
}

func mariadbDSN(tb testing.TB) string { return servertest.SharedMariaDB(tb).NewDatabase(tb).DSN() }

// withUser is dsn for another user, who has no password.
func withUser(tb testing.TB, dsn, user string) string {
	tb.Helper()
	before, after, ok := strings.Cut(dsn, "@")
	if !ok {
		tb.Fatal("the data source name has no user")
	}
	scheme, _, ok := strings.Cut(before, "://")
	if !ok {
		return user + "@" + after
	}
	return scheme + "://" + user + "@" + after
}
