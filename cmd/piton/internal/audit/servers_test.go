package audit

import (
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	_ "github.com/pitonlock/piton/consul"
	_ "github.com/pitonlock/piton/etcd"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
	_ "github.com/pitonlock/piton/mysql"
	_ "github.com/pitonlock/piton/postgres"
	_ "github.com/pitonlock/piton/redis"
	"github.com/pitonlock/piton/sqlfence"
	_ "github.com/pitonlock/piton/sqlite"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// Each target that cannot be checked is one problem, and the other checks still run.
func TestChecksContinueAfterProblems(t *testing.T) {
	t.Parallel()
	db := servertest.SharedPostgres(t).NewDatabase(t)
	db.Query(t, "CREATE TABLE accounts (id bigint); CREATE VIEW report AS SELECT 1 AS one")
	want := []string{"is unreachable", "there is no table nothing", "there is no table report", "no table"}
	checktest.Await(t, Targets{
		Coordinator: "redis://:hidden-word@127.0.0.1:1", Storage: db.URL(), Tables: []string{"accounts", "nothing", "report", "no table"},
	}.Check, func(m *checktest.Mismatches, results []check.Result, problems []error) {
		if len(problems) != len(want) || !errors.Is(problems[0], piton.ErrUnavailable) {
			m.Addf("%d problems: %v", len(problems), problems)
			return
		}
		for i, err := range problems {
			if text := err.Error(); !strings.Contains(text, want[i]) || strings.Contains(text, "\n") || strings.Contains(text, "hidden-word") {
				m.Addf("%q; want %q", text, want[i])
			}
		}
		m.Expect(results, checktest.NotChecked("redis-eviction", "redis://:xxxxx@127.0.0.1:1 is unreachable"))
		m.Expect(results, checktest.Pass("postgres-standby", "a primary"))
		m.Expect(results, checktest.Fail("table-fence", "neither a fence"))
	})
}

// An unusable URL is one problem, and the checks of its backend are reported as not checked.
func TestUnusableURLs(t *testing.T) {
	t.Parallel()
	cache, postgres := servertest.SharedRedis(t), servertest.SharedPostgres(t)
	for _, wrong := range []struct {
		targets Targets
		check   string // an ID that must be skipped; empty if there are no results
		problem string
	}{
		{Targets{Coordinator: "redis://" + postgres.Addr()}, "redis-eviction", "is PostgreSQL, not"},
		{Targets{Coordinator: "etcd://" + cache.Addr()}, "etcd-members", "is Redis, not"},
		{Targets{Coordinator: "consul://" + cache.Addr()}, "consul-servers", "is Redis, not"},
		{Targets{Coordinator: "postgres://app@" + cache.Addr() + "/app"}, "postgres-fsync", "is Redis, not"},
		{Targets{Coordinator: "mysql://app@" + cache.Addr() + "/app"}, "mysql-flush", "is Redis, not"},
		{Targets{Storage: "postgres://app@" + cache.Addr() + "/app", Tables: []string{"accounts"}}, "table-fence", "is Redis, not"},
		{Targets{Storage: "sqlite:///nowhere/app.db"}, "table-fence", "there is no such file"},
		{Targets{Coordinator: "ftp://host"}, "", "unknown scheme"},
		{Targets{Coordinator: "memory:"}, "", "no server"},
	} {
		t.Run(wrong.targets.Coordinator+wrong.targets.Storage, func(t *testing.T) {
			t.Parallel()
			checktest.Await(t, wrong.targets.Check, func(m *checktest.Mismatches, results []check.Result, problems []error) {
				var urlErr *backend.URLError
				if len(problems) != 1 || !strings.Contains(problems[0].Error(), wrong.problem) || !errors.As(problems[0], &urlErr) {
					m.Addf("%v; want %q", problems, wrong.problem)
				}
				if wrong.check == "" != (len(results) == 0) || slices.ContainsFunc(results, func(r check.Result) bool { return r.State != check.NotChecked }) {
					m.Addf("%+v", results)
				}
				if wrong.check != "" {
					m.Expect(results, checktest.NotChecked(wrong.check, " cannot be used"))
				}
			})
		})
	}
}

// The checks need only their documented privileges, and name any that is missing.
func TestLongPostgresChecksAreReadOnly(t *testing.T) {
	t.Parallel()
	server := servertest.StartPostgres(t, "-c", "autovacuum=off")
	db := server.NewDatabase(t)
	s := onServer(db)
	s.run(t, "CREATE TABLE accounts (id bigint PRIMARY KEY)")
	s.install(sqlfence.Enforce)(t)
	s.run(t, "CREATE ROLE owners", "ALTER TABLE accounts OWNER TO owners", "CREATE ROLE auditor LOGIN", "ALTER ROLE auditor SET default_transaction_read_only = on")
	written := func() string { // the next transaction ID, which only writes advance
		return db.Query(t, "SELECT txid_snapshot_xmax(txid_current_snapshot())")
	}
	auditor := Targets{Storage: withUser(t, s.url, "auditor"), Tables: []string{"accounts"}}.Check
	before := written()
	checktest.Run(t, auditor, checktest.NotChecked("table-fence", "GRANT SELECT ON piton_fences, piton_refusals"))
	if after := written(); after != before {
		t.Errorf("transactions %s to %s have written something", before, after)
	}
	s.run(t, "GRANT SELECT ON piton_fences, piton_refusals TO auditor")
	checktest.Run(t, auditor,
		checktest.Pass("table-fence", "rejects"),
		checktest.Pass("table-bypass", "cannot remove the fence"),
		checktest.Do(s.exec("ALTER TABLE accounts DISABLE TRIGGER ALL")),
		checktest.Fail("table-fence", "the fence is incomplete"),
	)
}

func TestLongMariaDBChecksAreReadOnly(t *testing.T) {
	t.Parallel()
	server := servertest.StartMariaDB(t)
	db := server.NewDatabase(t)
	s := onServer(db)
	s.run(t, "CREATE TABLE accounts (id bigint PRIMARY KEY)", "CREATE USER auditor@'127.0.0.1'")
	s.install(sqlfence.Enforce)(t)
	auditor := Targets{Storage: withUser(t, s.url, "auditor"), Tables: []string{"accounts"}}.Check
	grant := func(privilege, table string) func(*testing.T) {
		return s.exec("GRANT " + privilege + " ON " + db.Name + "." + table + " TO auditor@'127.0.0.1'")
	}
	grant("SELECT", "accounts")(t)
	checktest.Run(t, auditor,
		checktest.Fail("mysql-flush", "is 2"),
		checktest.Pass("mysql-role", "is a primary"),
		checktest.Pass("mysql-replication", "no replica"),
		checktest.Pass("table-engine", "InnoDB"),
		checktest.NotChecked("table-fence", "GRANT SELECT ON piton_fences, piton_refusals"),
		checktest.Do(func(t *testing.T) { grant("SELECT", "piton_fences")(t); grant("SELECT", "piton_refusals")(t) }),
		checktest.NotChecked("table-fence", "GRANT TRIGGER ON "+db.Name+".accounts"),
		checktest.Do(grant("TRIGGER", "accounts")),
		checktest.Pass("table-fence", "rejects"),
		checktest.Pass("table-bypass", "cannot remove the fence"),
	)
}

// withUser returns raw with another user and no password.
func withUser(t *testing.T, raw, user string) string {
	t.Helper()
	u, err := url.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.User(user)
	return u.String()
}
