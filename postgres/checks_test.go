package postgres

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestServerChecks(t *testing.T) {
	t.Parallel()
	server := servertest.StartPostgres(t, "-c", "fsync=on", "-c", "full_page_writes=on")
	db := server.NewDatabase(t)
	run := func(statements string) func(*testing.T) {
		return func(t *testing.T) { db.Query(t, statements) }
	}
	set := func(setting string) func(*testing.T) {
		return run("ALTER DATABASE " + db.Name + " SET " + setting)
	}
	checktest.Run(t, checktest.Server(db.URL()),
		checktest.Pass("postgres-fsync", "are on"),
		checktest.Pass("postgres-commit", "synchronous_commit is on"),
		checktest.Pass("postgres-standby", "the server is a primary"),
		checktest.Pass("postgres-replication", "no standby is connected"),
		checktest.Fail("postgres-idle", "idle_in_transaction_session_timeout is 0; a worker"),
		checktest.Pass("postgres-isolation", "read committed"),
		checktest.Pass("postgres-pooler", "there is no pooler"),
		checktest.Do(run("CREATE ROLE batch LOGIN; ALTER ROLE batch SET synchronous_commit = off")),
		checktest.Fail("postgres-commit", "synchronous_commit is off for the role batch; a crash"),
		checktest.Do(set("synchronous_commit = off")),
		checktest.Fail("postgres-commit", "synchronous_commit is off; a crash"),
		checktest.Do(set("idle_in_transaction_session_timeout = '30s'")),
		checktest.Pass("postgres-idle", "is 30000"),
		checktest.Do(set("default_transaction_isolation = 'repeatable read'")),
		checktest.Fail("postgres-isolation", "is repeatable read; a transaction"),
	)
}

// The replication checks need no privileges.
func TestLongReplicationChecks(t *testing.T) {
	t.Parallel()
	pair, name := servertest.StartPostgresPair(t)
	primary := strings.Replace(pair.Primary.URL(), "/postgres?", "/"+name+"?", 1)
	db := pair.Primary.NewDatabase(t)
	db.Query(t, "CREATE ROLE auditor LOGIN")
	auditor := checktest.Server(connect.Target{URL: primary}.WithUser(url.User("auditor")))
	checktest.Run(t, auditor,
		checktest.Fail("postgres-fsync", "fsync is off"),
		checktest.Fail("postgres-replication", "replication to 1 standby is asynchronous"),
		checktest.Do(func(t *testing.T) {
			db.Query(t, "ALTER SYSTEM SET synchronous_standby_names = '*'")
			db.Query(t, "SELECT pg_reload_conf()")
			servertest.Eventually(t, 2*time.Minute, func() bool {
				return db.Query(t, "SHOW synchronous_standby_names") == "*"
			}, "the new setting")
		}),
		checktest.Pass("postgres-replication", "synchronous_standby_names is *"),
	)
	checktest.Run(t, checktest.Server(pair.Standby.URL()), checktest.Fail("postgres-standby", "the server is a standby"))
}

func TestPoolerCheck(t *testing.T) {
	t.Parallel()
	server := servertest.SharedPostgres(t)
	db := server.NewDatabase(t)
	through := func(settings ...string) string {
		return servertest.StartPgBouncer(t, server, settings...).Through(t, db.URL())
	}
	transactions := through()
	checktest.Run(t, checktest.Server(transactions),
		checktest.Fail("postgres-pooler", "pool_mode is transaction; clients"),
		checktest.Do(func(t *testing.T) {
			conn, err := pgx.Connect(t.Context(), transactions)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close(t.Context())
			if _, err := conn.PgConn().Exec(t.Context(), "SELECT pg_advisory_lock(7)").ReadAll(); err != nil {
				t.Fatal(err)
			}
		}),
		checktest.Fail("postgres-pooler", "with 1 advisory lock held"),
	)
	checktest.Run(t, checktest.Server(through("pool_mode = session")), checktest.Pass("postgres-pooler", "pool_mode is session"))
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.WriteFile(filepath.Join(dir, "users"), []byte(`"postgres" ""`), 0o644)); err != nil {
		t.Fatal(err)
	}
	strict := through("auth_type = trust", "auth_file = "+filepath.Join(dir, "users"))
	checktest.Run(t, checktest.Server(strict), checktest.NotChecked("postgres-pooler", "one of its stats_users"))
}
