package audit

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlfence"
)

// testDB is a database and a way to run SQL in it.
type testDB struct {
	url string
	run func(t *testing.T, statements ...string)
}

// install returns a change that fences the accounts table.
func (s testDB) install(mode sqlfence.Mode) func(*testing.T) {
	return func(t *testing.T) {
		db, dialect, err := backend.OpenStorage(t.Context(), s.url)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		fences, err := sqlfence.New(db, dialect)
		if err == nil {
			err = fences.Install(t.Context(), sqlfence.Fence{Table: "accounts", Lock: "'accounts'", Mode: mode})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func (s testDB) exec(statements ...string) func(*testing.T) {
	return func(t *testing.T) { s.run(t, statements...) }
}

func onServer(db *servertest.Database) testDB {
	return testDB{db.URL(), func(t *testing.T, statements ...string) { db.Query(t, strings.Join(statements, "; ")) }}
}

func onFile(t *testing.T) testDB {
	s := testDB{url: "sqlite://" + filepath.Join(t.TempDir(), "shop.db")}
	s.run = func(t *testing.T, statements ...string) {
		db, _, err := backend.OpenStorage(context.Background(), s.url)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		for _, statement := range statements {
			if _, err := db.Exec(statement); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func TestLongTables(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) testDB{
		"Postgres": func(t *testing.T) testDB { return onServer(servertest.SharedPostgres(t).NewDatabase(t)) },
		"MariaDB":  func(t *testing.T) testDB { return onServer(servertest.SharedMariaDB(t).NewDatabase(t)) },
		"SQLite":   onFile,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t)
			s.run(t, "CREATE TABLE accounts (id bigint, balance bigint)")
			checktest.Run(t, Targets{Storage: s.url}.Check, checktest.NotChecked("table-fence", "no table was named"))
			tokens, flaw := "INTEGER", "too small"
			if name == "SQLite" { // its integers all have 64 bits
				tokens, flaw = "REAL", "rounds"
			}
			checktest.Run(t, Targets{Storage: s.url, Tables: []string{"accounts"}}.Check,
				checktest.Fail("table-fence", "neither a fence nor a token or version column; a worker"),
				checktest.NotChecked("table-token", "no token column"),
				checktest.NotChecked("table-bypass", "no check to bypass"),
				checktest.Do(s.exec("ALTER TABLE accounts ADD last_fencing_token "+tokens)),
				checktest.Pass("table-fence", "has the column last_fencing_token"),
				checktest.Fail("table-key", "neither a primary key nor a unique index"),
				checktest.Fail("table-token", flaw),
				checktest.Fail("table-token-null", "last_fencing_token may be NULL"),
				checktest.Fail("table-bypass", "nothing forces"),
				checktest.Do(s.exec("ALTER TABLE accounts DROP last_fencing_token", "ALTER TABLE accounts ADD last_fencing_token BIGINT NOT NULL DEFAULT 0",
					"CREATE UNIQUE INDEX by_id ON accounts (id)")),
				checktest.Pass("table-key", "has a key"),
				checktest.Pass("table-token", "last_fencing_token is "),
				checktest.Pass("table-token-null", "NOT NULL"),
				checktest.Do(s.exec("ALTER TABLE accounts DROP last_fencing_token", "ALTER TABLE accounts ADD version INTEGER NOT NULL DEFAULT 0")),
				checktest.Pass("table-fence", "column version"),
				checktest.Pass("table-token", "version is "),
				checktest.Do(s.exec("ALTER TABLE accounts DROP version")),
				checktest.Fail("table-fence", "neither"),
				checktest.Do(s.install(sqlfence.Observe)),
				checktest.Fail("table-fence", "only records"),
				checktest.Do(s.install(sqlfence.Enforce)),
				checktest.Pass("table-fence", "rejects unguarded writes"),
				checktest.Fail("table-bypass", " may "),
			)
		})
	}
}

func TestTableEngine(t *testing.T) {
	t.Parallel()
	s := onServer(servertest.SharedMariaDB(t).NewDatabase(t))
	s.run(t, "CREATE TABLE accounts (id bigint) ENGINE = MyISAM")
	checktest.Run(t, Targets{Storage: s.url, Tables: []string{"accounts"}}.Check,
		checktest.Fail("table-engine", "the engine is MyISAM; without"),
		checktest.Do(s.exec("ALTER TABLE accounts ENGINE = InnoDB")),
		checktest.Pass("table-engine", "InnoDB"),
	)
}

func TestLongExpiryColumnTypes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		testDB         testDB
		zoned, unzoned string
	}{
		{onServer(servertest.SharedPostgres(t).NewDatabase(t)), "timestamptz", "timestamp(3)"},
		{onServer(servertest.SharedMariaDB(t).NewDatabase(t)), "timestamp(6) NULL", "datetime(6)"},
	} {
		c.testDB.run(t, "CREATE TABLE jobs (id bigint, expires_at "+c.unzoned+")", "CREATE TABLE job_locks (name varchar(99), expires_at "+c.unzoned+")")
		checktest.Run(t, Targets{Storage: c.testDB.url, Tables: []string{"job_locks"}}.Check,
			checktest.Fail("table-time", "which has no time zone"),
			checktest.Do(c.testDB.exec("ALTER TABLE job_locks DROP expires_at", "ALTER TABLE job_locks ADD locked_until "+c.zoned)),
			checktest.Pass("table-time", "locked_until is "),
		)
		checktest.Run(t, Targets{Storage: c.testDB.url, Tables: []string{"jobs"}}.Check, checktest.NotChecked("table-time", "no lock expiry column"))
	}
}

func TestTokenColumnTypes(t *testing.T) {
	for kind, flaw := range map[string]string{
		"bigint": "", "bigint(20) unsigned": "", "numeric": "", "numeric(20,0)": "", "decimal(16,0)": "",
		"integer": "too small", "int(11)": "too small", "double precision": "rounds", "real": "rounds",
		"text": "9 above 10", "varchar(32)": "9 above 10", "decimal(10,0)": "every token", "numeric(20,2)": "every token", "date": "every token",
	} {
		if got := tokenTypeProblem(kind); tokenType.MatchString(kind) != (flaw == "") || !strings.Contains(got, flaw) {
			t.Errorf("%s: fits %v, %q; want %q", kind, tokenType.MatchString(kind), got, flaw)
		}
	}
}
