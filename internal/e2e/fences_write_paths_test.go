package e2e

import (
	"context"
	"database/sql"
	"io"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// writePath is a way to change rows other than a plain statement on their table.
type writePath struct {
	name  string
	setup []string // run by the schema's owner before the fence is installed
	write []string // run in one session; a single statement is also tried with admission
}

// knownFenceGaps are the documented write paths that a fence does not reject.
var knownFenceGaps = map[string]bool{
	"MariaDB: a clock that stands still": true, "MariaDB: SET autocommit ends the transaction": true,
	"MySQL: TRUNCATE": true, "MySQL: ON DELETE CASCADE": true, "MySQL: ON UPDATE CASCADE": true,
	"SQLite: REPLACE of another row": true, "SQLite: UPDATE OR REPLACE of another row": true, "SQLite: RAISE(IGNORE)": true,
}

// keyColumnType is the type of things.k. The two rows of things have the locks n:a and n:b.
var keyColumnType = map[sqlguard.Dialect]string{
	sqlguard.Postgres: "text", sqlguard.MySQL: "varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", sqlguard.SQLite: "text",
}

func thingsSchema(d sqlguard.Dialect) []string {
	text := keyColumnType[d]
	return []string{
		"CREATE TABLE owners (id " + text + " PRIMARY KEY, note integer)",
		"INSERT INTO owners VALUES ('o1', 0), ('o2', 0)",
		"CREATE TABLE things (k " + text + " PRIMARY KEY, v integer NOT NULL UNIQUE, owner " + text + ", spare " + text + ", twice integer GENERATED ALWAYS AS (v * 2) STORED, " +
			"FOREIGN KEY (owner) REFERENCES owners (id) ON DELETE CASCADE ON UPDATE CASCADE, FOREIGN KEY (spare) REFERENCES owners (id) ON DELETE SET NULL)",
		"INSERT INTO things (k, v, owner, spare) VALUES ('a', 1, 'o1', NULL), ('b', 2, NULL, 'o2')",
	}
}

var commonWritePaths = []writePath{
	{"INSERT SELECT", nil, []string{"INSERT INTO things (k, v) SELECT 'c', 10 + v FROM things WHERE k = 'a'"}},
}

var viewWritePath = writePath{"a view", []string{"CREATE VIEW shown AS SELECT k, v FROM things"}, []string{"DELETE FROM shown"}}

var standardWritePaths = []writePath{ // PostgreSQL and SQLite
	{"upsert", nil, []string{"INSERT INTO things (k, v) VALUES ('a', 9) ON CONFLICT (k) DO UPDATE SET v = excluded.v"}},
	{"UPDATE FROM", nil, []string{"UPDATE things SET v = 9 FROM owners WHERE owners.id = things.owner"}},
	{"ON DELETE CASCADE", nil, []string{"DELETE FROM owners WHERE id = 'o1'"}},
	{"ON UPDATE CASCADE", nil, []string{"UPDATE owners SET id = 'o3' WHERE id = 'o1'"}},
	{"ON DELETE SET NULL", nil, []string{"DELETE FROM owners WHERE id = 'o2'"}},
}

// triggerFunctionSQL returns the DDL of a PostgreSQL trigger function.
func triggerFunctionSQL(body string) string {
	return "CREATE FUNCTION own() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + body + " END $$"
}

var writePaths = map[sqlguard.Dialect][]writePath{
	sqlguard.Postgres: append([]writePath{
		viewWritePath,
		{"a writable CTE", nil, []string{"WITH gone AS (DELETE FROM things RETURNING k) SELECT count(*) FROM gone"}},
		{"MERGE", nil, []string{"MERGE INTO things USING owners ON things.owner = owners.id WHEN MATCHED THEN UPDATE SET v = 9 WHEN NOT MATCHED THEN INSERT (k, v) VALUES ('c', 8)"}},
		{"COPY", nil, []string{`COPY things (k, v) FROM PROGRAM 'printf "c\t9\n"'`}},
		{"TRUNCATE CASCADE", nil, []string{"BEGIN", "TRUNCATE owners CASCADE", "COMMIT"}},
		{"a rule", []string{"CREATE VIEW shown AS SELECT 1 AS one", "CREATE RULE own AS ON INSERT TO shown DO INSTEAD DELETE FROM things"}, []string{"INSERT INTO shown VALUES (2)"}},
		{"a cursor", nil, []string{"BEGIN", "DECLARE here CURSOR FOR SELECT * FROM things FOR UPDATE", "FETCH here", "UPDATE things SET v = 9 WHERE CURRENT OF here", "COMMIT"}},
		{"a trigger of another table", []string{triggerFunctionSQL("UPDATE things SET v = 9 WHERE k = 'a'; RETURN NULL;"), "CREATE TRIGGER own AFTER INSERT ON owners FOR EACH ROW EXECUTE FUNCTION own()"}, []string{"INSERT INTO owners VALUES ('o3', 0)"}},
		{
			"a constraint trigger at COMMIT",
			[]string{triggerFunctionSQL("UPDATE things SET v = 9 WHERE k = 'a'; RETURN NULL;"), "CREATE CONSTRAINT TRIGGER own AFTER INSERT ON owners DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION own()"},
			[]string{"INSERT INTO owners VALUES ('o3', 0)"},
		},
		{"a trigger that moves the row", []string{triggerFunctionSQL("NEW.k = 'b2'; RETURN NEW;"), "CREATE TRIGGER own BEFORE UPDATE ON things FOR EACH ROW EXECUTE FUNCTION own()"}, []string{"BEGIN", "{{admit}}", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"a savepoint takes the admission back", nil, []string{"BEGIN", "SAVEPOINT s", "{{admit}}", "ROLLBACK TO SAVEPOINT s", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"an exception takes the admission back", nil, []string{"DO $$ BEGIN BEGIN {{admit in}}; RAISE 'x'; EXCEPTION WHEN raise_exception THEN END; UPDATE things SET v = 9 WHERE k = 'a'; END $$"}},
		{"a function that swallows errors", []string{"CREATE FUNCTION careless() RETURNS void LANGUAGE plpgsql AS $$ BEGIN UPDATE things SET v = 9; EXCEPTION WHEN OTHERS THEN END $$"}, []string{"SELECT careless()", "UPDATE things SET v = 8 WHERE k = 'a'"}},
		{"an admission of COMMIT AND CHAIN", nil, []string{"BEGIN", "{{admit}}", "COMMIT AND CHAIN", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"an admission of a transaction that was rolled back", nil, []string{"BEGIN", "{{admit}}", "ROLLBACK", "UPDATE things SET v = 9 WHERE k = 'a'"}},
	}, standardWritePaths...),
	sqlguard.MySQL: {
		viewWritePath,
		{"upsert", nil, []string{"INSERT INTO things (k, v) VALUES ('a', 9) ON DUPLICATE KEY UPDATE v = VALUES(v)"}},
		{"REPLACE", nil, []string{"REPLACE INTO things (k, v) VALUES ('a', 9)"}},
		{"REPLACE of another row", nil, []string{"BEGIN", "{{admit}}", "REPLACE INTO things (k, v) VALUES ('a', 2)", "COMMIT"}},
		{"INSERT IGNORE", nil, []string{"INSERT IGNORE INTO things (k, v) VALUES ('c', 9)"}},
		{"UPDATE IGNORE", nil, []string{"UPDATE IGNORE things SET v = 9 WHERE k = 'a'"}},
		{"DELETE IGNORE", nil, []string{"DELETE IGNORE FROM things"}},
		{"MariaDB: LOAD DATA", nil, []string{"LOAD DATA LOCAL INFILE 'Reader::things' INTO TABLE things (k, v)"}},
		{"MariaDB: LOAD DATA REPLACE", nil, []string{"LOAD DATA LOCAL INFILE 'Reader::things' REPLACE INTO TABLE things (k, v)"}},
		{"UPDATE of two tables", nil, []string{"UPDATE owners JOIN things ON things.owner = owners.id SET note = 1, v = 9"}},
		{"UPDATE of two tables, one without transactions", []string{"CREATE TABLE loose (k varchar(9), n integer) ENGINE = MyISAM", "INSERT INTO loose VALUES ('a', 0), ('b', 0)"}, []string{"UPDATE things JOIN loose ON things.k = loose.k SET v = v + 10, n = 1"}},
		{"UPDATE IGNORE of two tables", nil, []string{"UPDATE IGNORE owners JOIN things ON things.owner = owners.id SET note = 1, v = 9"}},
		{"DELETE from two tables", nil, []string{"DELETE things, owners FROM things JOIN owners ON owners.id = things.spare"}},
		{"DELETE IGNORE from two tables", nil, []string{"DELETE IGNORE things, owners FROM things JOIN owners ON owners.id = things.spare"}},
		{"a trigger of another table", []string{"CREATE TRIGGER own AFTER INSERT ON owners FOR EACH ROW UPDATE things SET v = 9 WHERE k = 'a'"}, []string{"INSERT INTO owners VALUES ('o3', 0)"}},
		{"a trigger that moves the row", []string{"CREATE TRIGGER own BEFORE UPDATE ON things FOR EACH ROW SET NEW.k = 'b2'"}, []string{"BEGIN", "{{admit}}", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"MariaDB: EXECUTE IMMEDIATE", nil, []string{"EXECUTE IMMEDIATE 'DELETE FROM things'"}},
		{"LOCK TABLES", nil, []string{"LOCK TABLES things WRITE", "DELETE FROM things", "UNLOCK TABLES"}},
		{"a savepoint", nil, []string{"BEGIN", "SAVEPOINT s", "{{admit}}", "ROLLBACK TO SAVEPOINT s", "COMMIT", "BEGIN", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"MariaDB: a clock that stands still", nil, []string{"SET timestamp = 1700000000", "BEGIN", "{{admit}}", "UPDATE things SET owner = 'o1' WHERE k = 'a'", "COMMIT", "BEGIN", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"a newer holder, after SET autocommit", nil, []string{"SET autocommit = 0", "{{admit}}", "UPDATE things SET owner = 'o1' WHERE k = 'a'", "SET autocommit = 1", "{{seal}}", "SET autocommit = 0", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"a newer holder, while the clock stands still", nil, []string{"SET timestamp = 1700000000", "BEGIN", "{{admit}}", "UPDATE things SET owner = 'o1' WHERE k = 'a'", "COMMIT", "{{seal}}", "BEGIN", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"MariaDB: SET autocommit ends the transaction", nil, []string{"SET autocommit = 0", "{{admit}}", "UPDATE things SET owner = 'o1' WHERE k = 'a'", "SET autocommit = 1", "SET autocommit = 0", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
		{"MariaDB: system versioning", []string{"ALTER TABLE things ADD SYSTEM VERSIONING"}, []string{"UPDATE things SET v = 9 WHERE k = 'a'"}},
		{"MariaDB: a part of a period", []string{"ALTER TABLE things DROP PRIMARY KEY, DROP KEY v, ADD s date NOT NULL DEFAULT '2000-01-01', ADD e date NOT NULL DEFAULT '2001-01-01', ADD PERIOD FOR p (s, e)"}, []string{"DELETE FROM things FOR PORTION OF p FROM '2000-02-01' TO '2000-03-01'"}},
		{"MariaDB: INSERT RETURNING", nil, []string{"INSERT INTO things (k, v) VALUES ('c', 9) RETURNING k"}},
		{"MySQL: TRUNCATE", nil, []string{"TRUNCATE things"}},
		{"MySQL: ON DELETE CASCADE", nil, []string{"DELETE FROM owners WHERE id = 'o1'"}},
		{"MySQL: ON UPDATE CASCADE", nil, []string{"UPDATE owners SET id = 'o3' WHERE id = 'o1'"}},
		{"a prepared COMMIT", nil, []string{"BEGIN", "{{admit}}", "UPDATE things SET owner = 'o1' WHERE k = 'a'", "PREPARE c FROM 'COMMIT'", "EXECUTE c", "SET autocommit = 0", "UPDATE things SET v = 9 WHERE k = 'a'", "COMMIT"}},
	},
	sqlguard.SQLite: append([]writePath{
		{"INSERT OR IGNORE", nil, []string{"INSERT OR IGNORE INTO things (k, v) VALUES ('c', 9)"}},
		{"INSERT OR FAIL", nil, []string{"INSERT OR FAIL INTO things (k, v) VALUES ('c', 9), ('d', 8)"}},
		{"UPDATE OR IGNORE", nil, []string{"UPDATE OR IGNORE things SET v = v + 10"}},
		{"UPDATE OR FAIL", nil, []string{"UPDATE OR FAIL things SET v = v + 10"}},
		{"a trigger of another table", []string{"CREATE TRIGGER own AFTER INSERT ON owners BEGIN UPDATE things SET v = 9 WHERE k = 'a'; END"}, []string{"INSERT INTO owners VALUES ('o3', 0)"}},
		{"a trigger of the session", nil, []string{"CREATE TEMP TRIGGER own AFTER INSERT ON main.owners BEGIN UPDATE things SET v = 9 WHERE k = 'a'; END", "INSERT INTO owners VALUES ('o3', 0)"}},
		{"a trigger of the table itself", []string{"CREATE TRIGGER own AFTER UPDATE OF v ON things BEGIN UPDATE things SET owner = NULL WHERE k = 'b'; END"}, []string{"UPDATE things SET v = 9 WHERE k = 'a'"}},
		{"SQLite: REPLACE of another row", nil, []string{"{{admit}}", "REPLACE INTO things (k, v) VALUES ('a', 2)"}},
		{"SQLite: UPDATE OR REPLACE of another row", nil, []string{"{{admit}}", "UPDATE OR REPLACE things SET v = 2 WHERE k = 'a'"}},
		{"SQLite: RAISE(IGNORE)", nil, []string{"CREATE TRIGGER own AFTER INSERT ON things BEGIN SELECT RAISE(IGNORE); END", "INSERT INTO things (k, v) VALUES ('c', 9)"}},
		{"a transaction of savepoints", nil, []string{"SAVEPOINT s", "UPDATE things SET v = 9", "RELEASE s"}},
		{"a temporary table of that name", nil, []string{"CREATE TEMP TABLE piton_admitted AS SELECT 'n:a' AS \"lock\", 1 AS token, 'h' AS holder, 0 AS recorded", "UPDATE things SET v = 9 WHERE k = 'a'"}},
	}, standardWritePaths...),
}

func TestLongFenceChecksEveryWritePath(t *testing.T) {
	mysql.RegisterReaderHandler("things", func() io.Reader { return strings.NewReader("c\t9\n") })
	for _, b := range sqlBackends {
		if b.name == "postgres-pq" || b.name == "mariadb-changed-rows" || b.name == "sqlite-mattn" {
			continue // covered by another driver
		}
		for _, w := range append(commonWritePaths, writePaths[b.dialect]...) {
			if isMySQL && strings.HasPrefix(w.name, "MariaDB: ") {
				continue // unsupported or disabled on MySQL
			}
			t.Run(b.name+"/"+w.name, func(t *testing.T) { w.check(t, b) })
		}
	}
}

func (w writePath) check(t *testing.T, b sqlBackend) {
	ctx := t.Context()
	dsn := b.dsn(t)
	s := b.open(t, dsn)
	s.db.SetMaxOpenConns(1)
	must(t, s.Migrate(ctx))
	if s.dialect == sqlguard.SQLite {
		s.exec(t, "PRAGMA foreign_keys = on")
	}
	for _, statement := range append(thingsSchema(s.dialect), w.setup...) {
		s.exec(t, statement)
	}
	fences, err := sqlfence.New(s.db, s.dialect)
	must(t, err, fences.Install(ctx, sqlfence.Fence{Table: "things", Lock: lockOfK(s.dialect), Mode: sqlfence.Enforce}))
	var all []piton.Fence
	for _, k := range []string{"a", "b", "c", "d"} {
		all = append(all, fence("n:"+k, 1, "h"))
		must(t, s.Seal(ctx, fence("n:"+k, 1, "h")))
	}
	admit, err := sqlguard.AdmitScript(s.dialect, all[0])
	must(t, err)
	before := s.values(t)
	rejected := 0
	conn, err := s.db.Conn(ctx)
	must(t, err)
	write := w.write
	if s.dialect == sqlguard.SQLite && write[0] == "{{admit}}" {
		must(t, conn.Close())
		err := s.Tx(ctx, all[0], func(ctx context.Context, tx *sql.Tx) error { _, err := tx.ExecContext(ctx, write[1]); return err })
		if err != nil {
			rejected++
		}
		write = nil
		conn, err = s.db.Conn(ctx)
		must(t, err)
	}
	for _, statement := range write {
		statements := []string{statement}
		if statement == "{{seal}}" {
			must(t, b.open(t, dsn).Seal(ctx, fence("n:a", 2, "i")))
			continue
		}
		if statement == "{{admit}}" {
			statements = []string{admit}
			if s.dialect == sqlguard.MySQL {
				statements = strings.Split(strings.TrimSuffix(strings.TrimSpace(admit), ";"), ";\n")
			}
		}
		inside := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(admit), "DO $piton$\n"), "$piton$;")
		for _, statement := range statements {
			_, err := conn.ExecContext(ctx, strings.ReplaceAll(statement, "{{admit in}}", inside))
			if sqlfence.NotAdmitted(err) {
				rejected++
			} else if err != nil && rejected == 0 {
				t.Errorf("%s: %v", statement, err)
			}
		}
	}
	_, _ = conn.ExecContext(ctx, "ROLLBACK")
	must(t, conn.Close())
	if after := s.values(t); knownFenceGaps[w.name] {
		if rejected > 0 || after == before {
			t.Errorf("%d statements were rejected, and the rows are %s; the documentation says that it passes", rejected, after)
		}
		return
	} else if rejected == 0 || after != before {
		t.Errorf("%d statements were rejected, and the rows are %s; want %s", rejected, after, before)
	}
	if len(w.write) == 1 && !strings.HasPrefix(w.write[0], "DO") {
		must(t, s.TxAll(ctx, all, func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, w.write[0])
			return err
		}))
		if s.values(t) == before {
			t.Error("admitted, it wrote nothing")
		}
	}
}

// values returns the rows of the things table as text.
func (s *sqlStore) values(t *testing.T) string {
	t.Helper()
	rows, err := s.db.QueryContext(t.Context(), "SELECT k, v, coalesce(owner, '-'), coalesce(spare, '-') FROM things ORDER BY k")
	must(t, err)
	defer rows.Close()
	var all []string
	for rows.Next() {
		var k, v, owner, spare string
		must(t, rows.Scan(&k, &v, &owner, &spare))
		all = append(all, k+v+owner+spare)
	}
	must(t, rows.Err())
	return strings.Join(all, " ")
}

// Status notices when a migration replaces a fenced table with a new one of the same name.
func TestLongFenceOnReplacedTable(t *testing.T) {
	fenced(t, sqlfence.Enforce, func(t *testing.T, s *sqlStore, fences *sqlfence.Fences) {
		missing := func() string {
			t.Helper()
			all, err := fences.Status(t.Context())
			must(t, err)
			return all[0].Missing
		}
		s.exec(t, "ALTER TABLE numbers RENAME TO numbers_before")
		wantNotAdmitted(t, "a table with another name", s.unfenced(t.Context(), "INSERT INTO numbers_before VALUES ('a', 1)"))
		if m := missing(); m != "" {
			t.Errorf("the table has another name, and its fence, and the status says %q", m)
		}
		s.exec(t, "CREATE TABLE numbers (k varchar(20) PRIMARY KEY, v bigint NOT NULL)")
		s.exec(t, "INSERT INTO numbers VALUES ('a', 1)")
		if m := missing(); !strings.Contains(m, "numbers_before") {
			t.Errorf("another table has the name, and no fence, and the status says %q", m)
		}
		must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "numbers", Lock: lockOfK(s.dialect), Mode: sqlfence.Enforce}))
		wantNotAdmitted(t, "installed again", s.unfenced(t.Context(), "INSERT INTO numbers VALUES ('b', 1)"))
		if m := missing(); m != "" {
			t.Errorf("installed again, the status says %q", m)
		}
	})
}

// A writer's session cannot shadow the names in a lock expression.
func TestLongFenceLooksUpNamesWhereItWasInstalled(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		s.exec(t, "CREATE TABLE teams (k varchar(20), team varchar(20))")
		s.exec(t, "INSERT INTO teams VALUES ('a', 'x')")
		lock := "(SELECT teams.team FROM teams WHERE teams.k = numbers.k)"
		if s.dialect == sqlguard.Postgres {
			s.exec(t, "CREATE FUNCTION team_of(text) RETURNS text LANGUAGE sql AS 'SELECT team FROM teams WHERE k = $1'")
			lock = "team_of(k)"
		}
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(ctx, sqlfence.Fence{Table: "numbers", Lock: lock, Mode: sqlfence.Enforce}))
		x, y := fence("x", 1, "h"), fence("y", 1, "h")
		must(t, s.Seal(ctx, x), s.Seal(ctx, y), s.put(ctx, x, "a", 1))
		shadow := []string{"CREATE TEMPORARY TABLE teams AS SELECT 'a' AS k, 'y' AS team"}
		if s.dialect == sqlguard.Postgres {
			shadow = append(shadow, "CREATE SCHEMA own", "CREATE FUNCTION own.team_of(text) RETURNS text LANGUAGE sql AS $$ SELECT 'y'::text $$", "SET LOCAL search_path = own, public")
		}
		err = s.Tx(ctx, y, func(ctx context.Context, tx *sql.Tx) error {
			for _, statement := range append(shadow, "UPDATE numbers SET v = 2") {
				if _, err := tx.ExecContext(ctx, statement); err != nil {
					return err
				}
			}
			return nil
		})
		if s.dialect == sqlguard.MySQL {
			must(t, err) // a documented limitation
			return
		}
		wantNotAdmitted(t, "a session with tables of its own", err)
	})
}

// A row's lock name must not depend on session settings.
func TestLongFenceRejectsSessionDependentLocks(t *testing.T) {
	each(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		kind, lock, always, want := "date", "'day:' || day", "'day:' || to_char(day, 'YYYY-MM-DD')", "depends on session settings"
		switch s.dialect {
		case sqlguard.MySQL:
			kind, lock, always, want = "timestamp", "CONCAT('day:', DATE(day))", "CONCAT('day:', UNIX_TIMESTAMP(day) DIV 86400)", "depends on the time zone"
		case sqlguard.SQLite:
			return // no session settings
		}
		s.exec(t, "CREATE TABLE days (day "+kind+")")
		s.exec(t, "INSERT INTO days VALUES ('2026-12-18')")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		wantLine(t, "a date as text", fences.Install(t.Context(), sqlfence.Fence{Table: "days", Lock: lock, Mode: sqlfence.Enforce}), want)
		must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "days", Lock: always, Mode: sqlfence.Enforce}))
		if s.dialect == sqlguard.Postgres {
			s.exec(t, "CREATE TABLE moments AS SELECT '2026-12-18 12:00+00'::timestamptz AS at")
			err := fences.Install(t.Context(), sqlfence.Fence{Table: "moments", Lock: "to_char(at, 'YYYY-MM-DD')", Mode: sqlfence.Enforce})
			wantLine(t, "the day of a moment", err, want, "AT TIME ZONE")
			must(t, fences.Install(t.Context(), sqlfence.Fence{Table: "moments", Lock: "to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD')", Mode: sqlfence.Enforce}))
		}
	})
}

// Columns that the lock expression does not use can be dropped or renamed.
func TestLongFenceSurvivesColumnChanges(t *testing.T) {
	each(t, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		f := fence("n:a", 1, "h")
		s.exec(t, "CREATE TABLE wide (k varchar(9), v integer, other integer)")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, s.Seal(ctx, f), fences.Install(ctx, sqlfence.Fence{Table: "wide", Lock: lockOfK(s.dialect), Mode: sqlfence.Enforce}))
		s.exec(t, "ALTER TABLE wide DROP COLUMN v")
		s.exec(t, "ALTER TABLE wide RENAME COLUMN other TO another")
		for _, statement := range []string{"INSERT INTO wide VALUES ('a', 1)", "UPDATE wide SET another = 2", "DELETE FROM wide"} {
			wantNotAdmitted(t, "an INSERT without a fence", s.unfenced(ctx, "INSERT INTO wide VALUES ('a', 1)"))
			must(t, s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error { _, err := tx.ExecContext(ctx, statement); return err }))
		}
	})
}

// The lock may be a column that the database computes.
func TestLongFenceOnComputedColumns(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		ctx := t.Context()
		a, other := fence("n:a", 1, "h"), fence("n:b", 1, "h")
		must(t, s.Seal(ctx, a), s.Seal(ctx, other))
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		for _, kind := range []string{"STORED", "VIRTUAL"} {
			if kind == "VIRTUAL" && s.dialect == sqlguard.Postgres {
				continue // requires PostgreSQL 18
			}
			table := "computed_" + kind
			s.exec(t, "CREATE TABLE "+table+" (k varchar(9), v integer, lock_name varchar(20) GENERATED ALWAYS AS ("+lockOfK(s.dialect)+") "+kind+")")
			must(t, fences.Install(ctx, sqlfence.Fence{Table: table, Lock: "lock_name", Mode: sqlfence.Enforce}))
			for _, statement := range []string{"INSERT INTO " + table + " (k, v) VALUES ('a', 1)", "UPDATE " + table + " SET v = 2", "DELETE FROM " + table} {
				write := func(ctx context.Context, tx *sql.Tx) error { _, err := tx.ExecContext(ctx, statement); return err }
				wantNotAdmitted(t, statement, s.Tx(ctx, other, write))
				must(t, s.Tx(ctx, a, write))
			}
		}
	})
}

// Writers need no privileges on Piton's objects or schema; otherwise observe mode would break them.
func TestLongFenceNeedsNoWriterPrivileges(t *testing.T) {
	onPostgres(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		s.exec(t, "CREATE SCHEMA shop")
		s.exec(t, "CREATE TABLE shop.sales (k text)")
		s.exec(t, "REVOKE ALL ON SCHEMA public FROM PUBLIC")
		s.exec(t, "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(t.Context(), sqlfence.Fence{Table: "shop.sales", Lock: "'n:' || k", Mode: sqlfence.Observe}))
		clerk := schemaUser(t, b, dsn, s, "piton_clerk")
		s.exec(t, "GRANT USAGE ON SCHEMA shop TO piton_clerk")
		s.exec(t, "GRANT INSERT, TRUNCATE ON shop.sales TO piton_clerk")
		must(t, clerk.unfenced(t.Context(), "INSERT INTO shop.sales VALUES ('a')"), clerk.unfenced(t.Context(), "TRUNCATE shop.sales"))
		must(t, fences.SetMode(t.Context(), "shop.sales", sqlfence.Enforce))
		wantNotAdmitted(t, "INSERT", clerk.unfenced(t.Context(), "INSERT INTO shop.sales VALUES ('a')"))
		wantNotAdmitted(t, "TRUNCATE", clerk.unfenced(t.Context(), "TRUNCATE shop.sales"))
	})
}
