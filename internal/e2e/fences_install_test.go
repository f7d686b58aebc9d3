package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// catalog returns the schema's tables, functions and triggers as text.
func (s *sqlStore) catalog(tb testing.TB) string {
	tb.Helper()
	query := map[sqlguard.Dialect]string{
		sqlguard.Postgres: `SELECT string_agg(what, ', ' ORDER BY what) FROM (
			SELECT 'table ' || oid::regclass AS what FROM pg_class WHERE relnamespace::regnamespace::text NOT LIKE 'pg%' AND relnamespace::regnamespace::text <> 'information_schema'
			UNION SELECT 'function ' || oid::regprocedure FROM pg_proc WHERE proname LIKE 'piton%'
			UNION SELECT 'trigger ' || tgname FROM pg_trigger) AS all_of_it`,
		sqlguard.MySQL: `SELECT GROUP_CONCAT(what ORDER BY what) FROM (
			SELECT CONCAT('table ', TABLE_NAME) AS what FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()
			UNION SELECT CONCAT('routine ', ROUTINE_NAME) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE()
			UNION SELECT CONCAT('trigger ', TRIGGER_NAME) FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = DATABASE()) AS all_of_it`,
		sqlguard.SQLite: `SELECT group_concat(what) FROM (SELECT type || ' ' || name AS what FROM sqlite_master WHERE name <> 'sqlite_sequence' ORDER BY what)`,
	}[s.dialect]
	var text sql.NullString
	must(tb, s.db.QueryRowContext(tb.Context(), query).Scan(&text))
	return text.String
}

func TestLongFenceInstallIsAtomic(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		s.exec(t, "CREATE TABLE accounts (id integer PRIMARY KEY, owner varchar(600))")
		s.exec(t, "CREATE TABLE empty_one (id integer PRIMARY KEY, owner varchar(600))")
		s.exec(t, "INSERT INTO accounts VALUES (1, 'a'), (2, NULL), (3, '"+strings.Repeat("x", 600)+"')")
		s.exec(t, "CREATE VIEW shown AS SELECT * FROM accounts")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		before := s.catalog(t)
		enforce := func(table, lock string) sqlfence.Fence {
			return sqlfence.Fence{Table: table, Lock: lock, Mode: sqlfence.Enforce}
		}
		for want, f := range map[string]sqlfence.Fence{
			"no table nowhere":            enforce("nowhere", "'x'"),
			"view":                        enforce("shown", "'x'"),
			"invalid table name":          enforce("", "'x'"),
			"name":                        enforce(`"accounts`, "'x'"),
			"is empty":                    enforce("accounts", " "),
			"cannot evaluate":             enforce("accounts", "'a' 'b' 'c' *"),
			"no_such_column":              enforce("accounts", "no_such_column"),
			"is NULL for an existing row": enforce("accounts", "owner"),
			"NULL or empty":               enforce("empty_one", "NULL"),
			"empty for":                   enforce("empty_one", "''"),
			"more than 512 bytes":         enforce("accounts", "COALESCE(owner, 'none')"),
			"not closed":                  enforce("accounts", "COALESCE(owner, 'none'"),
			"closes a parenthesis":        enforce("accounts", "'a') OR ('b'"),
			"semicolon":                   enforce("accounts", "'a'; DROP TABLE accounts; SELECT 'b'"),
			"comment":                     enforce("accounts", "'a' -- "),
			"a comment":                   enforce("accounts", "'a' /* "),
			"has a quote":                 enforce("accounts", "'a"),
			"backslash":                   enforce("accounts", `'a\'`),
			"has several values":          enforce("accounts", "'a', 'b'"),
			"evaluate it: ":               enforce("accounts", "COUNT(*)"),
			"database cannot":             enforce("accounts", map[sqlguard.Dialect]string{sqlguard.Postgres: "ctid", sqlguard.MySQL: "_rowid", sqlguard.SQLite: "rowid"}[s.dialect]), // not visible to triggers
			"belongs to Piton":            enforce("piton_marks", "'x'"),
			"it is ":                      enforce("accounts", map[sqlguard.Dialect]string{sqlguard.Postgres: "now()", sqlguard.MySQL: "x'ff'", sqlguard.SQLite: "x'ff'"}[s.dialect]),
			map[sqlguard.Dialect]string{sqlguard.Postgres: "does not exist", sqlguard.MySQL: "write CONCAT(", sqlguard.SQLite: "there is no column"}[s.dialect]: enforce("accounts", `'account:' || "no_such_one"`),
			"is not deterministic":        enforce("accounts", map[sqlguard.Dialect]string{sqlguard.Postgres: "'a' || random()", sqlguard.MySQL: "CONCAT('a', RAND())", sqlguard.SQLite: "'a' || random()"}[s.dialect]),
			`unsupported mode "on"; want`: {Table: "accounts", Lock: "'x'", Mode: "on"},
		} {
			err := fences.Install(t.Context(), f)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%+.80v: %v; want one line with %q", f, err, want)
			}
			if after := s.catalog(t); after != before {
				t.Fatalf("%+.80v changed the schema\nfrom %s\nto   %s", f, before, after)
			}
		}
		// An installation that fails partway is reverted.
		half, cancel := context.WithCancel(t.Context())
		cancel()
		if err := fences.Install(half, enforce("numbers", "'x'")); err == nil {
			t.Error("installed after the end of its context")
		}
		if after := s.catalog(t); after != before {
			t.Errorf("an installation that was cut off changed the schema\nfrom %s\nto   %s", before, after)
		}
		must(t, fences.Install(t.Context(), enforce("numbers", "'x'")))
		installed := s.catalog(t)
		must(t, fences.Install(t.Context(), enforce("numbers", "'y'")))
		if after := s.catalog(t); after != installed {
			t.Errorf("installing again changed the schema\nfrom %s\nto   %s", installed, after)
		}
		wantNotAdmitted(t, "after the second installation", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('a', 1)"))
		must(t, fences.Uninstall(t.Context(), "numbers"))
		if after := s.catalog(t); after != before {
			t.Errorf("uninstalled, the schema is\n%s\nwant %s", after, before)
		}
	})
}

func TestLongFenceConcurrentInstall(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		results := make(chan error, 8)
		for range cap(results) {
			fences, err := sqlfence.New(b.open(t, dsn).db, s.dialect)
			must(t, err)
			go func() {
				results <- fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce})
			}()
		}
		for range cap(results) {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		wantNotAdmitted(t, "after all of them", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('a', 1)"))
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		if all, err := fences.Status(t.Context()); err != nil || len(all) != 1 || all[0].Missing != "" {
			t.Errorf("%+v, %v; want one fence, all in place", all, err)
		}
	})
}

// A fence can be installed on a Galera cluster node.
func TestLongFenceOnGalera(t *testing.T) {
	library := "/usr/lib/galera/libgalera_smm.so"
	if isMySQL {
		t.Skip("Galera requires MariaDB")
	}
	if _, err := os.Stat(library); err != nil {
		t.Fatal("Galera is not installed (Debian package galera-4)")
	}
	node := servertest.StartMariaDB(t, "--binlog-format=ROW", "--wsrep-on=ON", "--wsrep-provider="+library, "--wsrep-cluster-address=gcomm://",
		"--wsrep-node-address=127.0.0.1", "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0;gcache.size=1M")
	s := sqlBackends[2].open(t, node.NewDatabase(t).DSN())
	must(t, s.Migrate(t.Context()))
	s.exec(t, "CREATE TABLE numbers (k varchar(9) PRIMARY KEY, v bigint NOT NULL)")
	fences, err := sqlfence.New(s.db, s.dialect)
	must(t, err, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce}))
	wantNotAdmitted(t, "an INSERT", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('a', 1)"))
}

// Install times out behind a long transaction and leaves the schema unchanged.
func TestLongFenceInstallTimesOut(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		before := s.catalog(t)
		long, err := s.db.BeginTx(t.Context(), nil)
		must(t, err, numbers{long, s.dialect}.Write(t.Context(), "k", 1))
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		fence := sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce}
		err = fences.Install(t.Context(), fence)
		if err == nil || !strings.Contains(err.Error(), "is using the table") || strings.Contains(err.Error(), "\n") {
			t.Errorf("installed beside a long transaction: %v", err)
		}
		if after := s.catalog(t); after != before {
			t.Errorf("it changed the schema\nfrom %s\nto   %s", before, after)
		}
		must(t, long.Commit(), fences.Install(t.Context(), fence))
	})
}

// A user who can create tables but not triggers leaves the schema unchanged.
func TestLongFenceWithoutPrivileges(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		s.exec(t, "DROP TABLE piton_marks")
		switch b.dialect {
		case sqlguard.Postgres:
			s.exec(t, `DO $$ BEGIN CREATE ROLE piton_maker LOGIN; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END $$`)
			s.exec(t, `GRANT CREATE ON SCHEMA public TO piton_maker; GRANT SELECT, INSERT, UPDATE ON numbers TO piton_maker`)
		case sqlguard.MySQL:
			s.exec(t, "DROP TABLE piton_commits")
			s.exec(t, `CREATE USER IF NOT EXISTS piton_maker@'127.0.0.1'`)
			s.exec(t, `GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, CREATE ROUTINE, ALTER ROUTINE ON `+databaseOf(t, s)+`.* TO piton_maker@'127.0.0.1'`)
		default:
			return // SQLite has no users
		}
		before := s.catalog(t)
		fences, err := sqlfence.New(b.open(t, withUser(t, dsn, "piton_maker")).db, s.dialect)
		must(t, err)
		err = fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce})
		if err == nil || !strings.Contains(err.Error(), "may not do this") || strings.Contains(err.Error(), "\n") {
			t.Errorf("install by a non-owner: %v", err)
		}
		if after := s.catalog(t); after != before {
			t.Errorf("it changed the schema\nfrom %s\nto   %s", before, after)
		}
		if b.dialect != sqlguard.Postgres {
			return
		}
		theirs, err := sqlfence.New(s.db, s.dialect)
		must(t, err, theirs.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce}))
		s.exec(t, "CREATE TABLE mine (id integer)")
		s.exec(t, "ALTER TABLE mine OWNER TO piton_maker")
		s.exec(t, "GRANT SELECT ON piton_marks TO piton_maker")
		err = fences.Install(t.Context(), sqlfence.Fence{Table: "mine", Lock: "'x'", Mode: sqlfence.Enforce})
		if err == nil || !strings.Contains(err.Error(), "belong to another user") {
			t.Errorf("a second user installs a fence: %v", err)
		}
	})
}

// MySQL and MariaDB cannot roll back DDL, so a failed replacement must restore the old fence.
func TestLongFenceReplacementIsUndone(t *testing.T) {
	eachOf(t, withDialects(sqlBackends, sqlguard.MySQL), func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		tooLong := sqlfence.Fence{Table: "numbers", Lock: "COALESCE('x', '" + strings.Repeat("y", 1<<16) + "')", Mode: sqlfence.Enforce}
		fails := func() {
			t.Helper()
			before := s.catalog(t)
			if err := fences.Install(t.Context(), tooLong); err == nil || strings.Contains(err.Error(), "\n") {
				t.Errorf("an expression that the table of fences has no room for: %v", err)
			}
			if after := s.catalog(t); after != before {
				t.Errorf("it changed the schema\nfrom %s\nto   %s", before, after)
			}
		}
		fails()
		must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "CONCAT('n:', k)", Mode: sqlfence.Enforce}))
		fails()
		f := fence("n:a", 1, "h")
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "a", 1))
		wantNotAdmitted(t, "under the fence that was to be replaced", s.put(t.Context(), f, "b", 1))
	})
}

// On MySQL and MariaDB the installer can be killed after any statement. At each point an observing
// fence must allow writes, and a partial one must appear in Status.
func TestLongFenceInstallationIsKilled(t *testing.T) {
	eachOf(t, withDialects(sqlBackends, sqlguard.MySQL), func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		script, err := fences.Script(t.Context(), sqlfence.Fence{Table: "numbers", Lock: "CONCAT('n:', k)", Mode: sqlfence.Observe})
		must(t, err)
		script = strings.TrimSuffix(strings.TrimPrefix(script, "DELIMITER //\n\n"), "\n//\n\nDELIMITER ;\n")
		triggers := 0
		for _, statement := range strings.Split(script, "\n//\n\n") {
			s.exec(t, statement)
			if err := s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('a', 1) ON DUPLICATE KEY UPDATE v = v + 1"); err != nil {
				t.Errorf("a write after %.80s: %v", statement, err)
			}
			if !strings.HasPrefix(statement, "CREATE TRIGGER") {
				continue
			}
			triggers++
			if all, err := fences.Status(t.Context()); err != nil || len(all) != 1 || triggers < 3 && all[0].Missing == "" {
				t.Errorf("the status after %.80s: %v, %v; want a fence that lacks triggers", statement, all, err)
			}
		}
		if triggers != 3 {
			t.Errorf("%d triggers; want 3", triggers)
		}
		must(t, fences.Uninstall(t.Context(), "numbers"))
	})
}

// Table and lock names may contain special characters.
func TestLongFenceOnOddNames(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		quote, text := `"`, "varchar(600)"
		if s.dialect == sqlguard.MySQL {
			quote, text = "`", "varchar(600) CHARACTER SET utf8mb4"
		}
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		for i, name := range []string{"Mixed Case", "select", `it's`, "x'); DROP TABLE numbers; --", "piton_before", "a.b", "tülle", strings.Repeat("n", 63)} {
			table := quote + name + quote
			s.exec(t, "CREATE TABLE "+table+" (piton_before "+text+", "+quote+"it's odd"+quote+" "+text+")")
			must(t, fences.Install(t.Context(), sqlfence.Fence{Table: table, Lock: quote + "it's odd" + quote, Mode: sqlfence.Enforce}))
			long := fmt.Sprint(i, strings.Repeat("🔒", 127))
			f := fence(long, 1, "h")
			must(t, s.Seal(t.Context(), f))
			insert := "INSERT INTO " + table + " VALUES ('x', '" + long + "')"
			wantNotAdmitted(t, "a table called "+name, s.unfenced(t.Context(), insert))
			must(t, s.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, insert)
				return err
			}))
			err = s.unfenced(t.Context(), "UPDATE "+table+" SET "+quote+"it's odd"+quote+" = NULL")
			wantNotAdmitted(t, "NULL in a table called "+name, err)
		}
		all, err := fences.Status(t.Context())
		must(t, err)
		for _, f := range all {
			if f.Missing != "" {
				t.Errorf("%s: %s", f.Fence.Table, f.Missing)
			}
			must(t, fences.Uninstall(t.Context(), f.Fence.Table))
		}
		if c := s.catalog(t); strings.Contains(c, "piton_fence") {
			t.Errorf("left: %s", c)
		}
	})
}

func TestLongFenceStatusReportsDamage(t *testing.T) {
	fenced(t, sqlfence.Enforce, func(t *testing.T, s *sqlStore, fences *sqlfence.Fences) {
		s.exec(t, "ALTER TABLE numbers RENAME COLUMN k TO renamed")
		all, err := fences.Status(t.Context())
		if fails := err == nil && strings.Contains(all[0].Missing, "every write fails"); err != nil || fails != (s.dialect != sqlguard.SQLite) {
			t.Errorf("with a column of another name: %+v, %v", all, err)
		}
		s.exec(t, "ALTER TABLE numbers RENAME COLUMN renamed TO k")
		if s.dialect == sqlguard.MySQL {
			s.exec(t, "DROP PROCEDURE piton_require")
			if all, err = fences.Status(t.Context()); err != nil || !strings.Contains(all[0].Missing, "every write fails") {
				t.Errorf("without the procedure: %+v, %v", all, err)
			}
			must(t, fences.Install(t.Context(), all[0].Fence))
			if all, err = fences.Status(t.Context()); err != nil || all[0].Missing != "" {
				t.Errorf("installed again: %+v, %v", all, err)
			}
		}
		var name string
		must(t, s.db.QueryRow(map[sqlguard.Dialect]string{
			sqlguard.Postgres: "SELECT tgname FROM pg_trigger WHERE tgname LIKE 'piton%' AND tgname NOT LIKE '%truncate'",
			sqlguard.MySQL:    "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = DATABASE() LIMIT 1",
			sqlguard.SQLite:   "SELECT name FROM sqlite_master WHERE type = 'trigger' LIMIT 1",
		}[s.dialect]).Scan(&name))
		if s.dialect == sqlguard.Postgres {
			s.exec(t, "ALTER TABLE numbers ENABLE REPLICA TRIGGER "+name) // disables it for normal sessions
			if all, err = fences.Status(t.Context()); err != nil || !strings.Contains(all[0].Missing, "1 of") {
				t.Errorf("with a trigger for replication alone: %+v, %v", all, err)
			}
			s.exec(t, "ALTER TABLE numbers DISABLE TRIGGER "+name)
		} else {
			s.exec(t, "DROP TRIGGER "+name)
		}
		all, err = fences.Status(t.Context())
		if err != nil || len(all) != 1 || !strings.Contains(all[0].Missing, "1 of") {
			t.Errorf("%+v, %v", all, err)
		}
		s.exec(t, "DROP TABLE numbers")
		must(t, fences.Uninstall(t.Context(), all[0].Fence.Table))
	})
}

// MySQL triggers run as their definer. Status reports a dropped definer, and Install repairs it.
func TestLongFenceWithDroppedDefiner(t *testing.T) {
	eachOf(t, withDialects(sqlBackends, sqlguard.MySQL), func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		s.exec(t, "CREATE USER piton_gone@'127.0.0.1'")
		s.exec(t, "GRANT ALL ON "+databaseOf(t, s)+".* TO piton_gone@'127.0.0.1'")
		theirs, err := sqlfence.New(b.open(t, withUser(t, dsn, "piton_gone")).db, s.dialect)
		must(t, err)
		fence := sqlfence.Fence{Table: "numbers", Lock: "k", Mode: sqlfence.Enforce}
		if isMySQL {
			if err := theirs.Install(t.Context(), fence); err == nil || !strings.Contains(err.Error(), "GRANT SELECT ON performance_schema.*") {
				t.Errorf("without the right to see transactions: %v", err)
			}
			s.exec(t, "GRANT SELECT ON performance_schema.* TO piton_gone@'127.0.0.1'")
		}
		must(t, theirs.Install(t.Context(), fence))
		s.exec(t, "DROP USER piton_gone@'127.0.0.1'")
		s.db.SetMaxOpenConns(1)
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		all, err := fences.Status(t.Context())
		if err != nil || len(all) != 1 || !strings.Contains(all[0].Missing, "was dropped, so every write fails") {
			t.Fatalf("the status says %+v, %v", all, err)
		}
		must(t, fences.Install(t.Context(), all[0].Fence))
		wantNotAdmitted(t, "installed again", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('a', 1)"))
		if all, err = fences.Status(t.Context()); err != nil || all[0].Missing != "" {
			t.Errorf("installed again: %+v, %v", all, err)
		}
	})
}

// The output of Script installs a fence through psql or mariadb, and then applies to those clients.
func TestLongFenceRejectsCommandLineClients(t *testing.T) {
	t.Run("psql", func(t *testing.T) {
		db := servertest.SharedPostgres(t).NewDatabase(t)
		s := sqlBackends[0].open(t, db.DSN())
		checkClientIsRejected(t, s, db.Run)
	})
	t.Run("mariadb", func(t *testing.T) {
		db := servertest.SharedMariaDB(t).NewDatabase(t)
		s := sqlBackends[2].open(t, db.DSN())
		checkClientIsRejected(t, s, db.Run)
	})
}

func checkClientIsRejected(t *testing.T, s *sqlStore, client func(text string) (rows string, err error)) {
	t.Helper()
	s.exec(t, "CREATE TABLE invoices (id integer PRIMARY KEY, account_id integer NOT NULL)")
	fences, err := sqlfence.New(s.db, s.dialect)
	must(t, err)
	lock := "'account:' || account_id"
	if s.dialect == sqlguard.MySQL {
		lock = "CONCAT('account:', account_id)"
	}
	script, err := fences.Script(t.Context(), sqlfence.Fence{Table: "invoices", Lock: lock, Mode: sqlfence.Enforce})
	must(t, err)
	if _, err := client(script); err != nil {
		t.Fatalf("the script: %v\n%s", err, script)
	}
	const insert = "INSERT INTO invoices VALUES (1, 7);\n"
	if _, err := client(insert); err == nil || !strings.Contains(err.Error(), "account:7") {
		t.Errorf("a client that knows nothing of Piton: %v", err)
	}
	f := piton.Fence{Lock: "account:7", Token: 3, Holder: "h"}
	must(t, s.Seal(t.Context(), f))
	admit, err := sqlguard.AdmitScript(s.dialect, f)
	must(t, err)
	_, err = client("BEGIN;\n" + admit + insert + "COMMIT;\nBEGIN;\nUPDATE invoices SET id = 2;\nCOMMIT;\n")
	if err == nil || !strings.Contains(err.Error(), "account:7") {
		t.Errorf("the next transaction of an admitted client: %v", err)
	}
	var id int
	must(t, s.db.QueryRow("SELECT id FROM invoices").Scan(&id))
	if id != 1 {
		t.Errorf("id %d; want what the admitted transaction wrote", id)
	}
}
