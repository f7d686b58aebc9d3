package sqlscript

import (
	"slices"
	"strings"
	"testing"

	"github.com/pitonlock/piton/sqlguard"
)

func TestSplit(t *testing.T) {
	for _, c := range []struct {
		dialect sqlguard.Dialect
		text    string
		want    []string
	}{
		{sqlguard.Postgres, "SELECT 1", []string{"SELECT 1"}},
		{sqlguard.Postgres, " ;; -- nothing; here", nil},
		{sqlguard.Postgres, "SELECT ';', \"a;b\" /* ; */; SELECT 2 -- ;\n;", []string{`SELECT ';', "a;b" /* ; */`, "SELECT 2 -- ;"}},
		{sqlguard.Postgres, `SELECT 'C:\'; SELECT E'\n'`, []string{`SELECT 'C:\'`, `SELECT E'\n'`}},
		{sqlguard.Postgres, `SELECT E'it\'s;'; SELECT 2`, []string{`SELECT E'it\'s;'`, "SELECT 2"}},
		{sqlguard.Postgres, `SELECT e'x\';COMMIT'; SELECT 'COMMIT'`, []string{`SELECT e'x\';COMMIT'`, "SELECT 'COMMIT'"}},
		{sqlguard.Postgres, "DO $x$ BEGIN PERFORM 1; END $x$; SELECT $1", []string{"DO $x$ BEGIN PERFORM 1; END $x$", "SELECT $1"}},
		{sqlguard.Postgres, "SAVEPOINT a; ROLLBACK TO a; ROLLBACK WORK TO a", []string{"SAVEPOINT a", "ROLLBACK TO a", "ROLLBACK WORK TO a"}},
		{sqlguard.MySQL, `SELECT 'it\'s;'; SELECT 2 # ;`, []string{`SELECT 'it\'s;'`, "SELECT 2 # ;"}},
		{sqlguard.MySQL, "/*!40101 SET NAMES utf8mb4 */; SELECT 1", []string{"/*!40101 SET NAMES utf8mb4 */", "SELECT 1"}},
		{sqlguard.MySQL, "DELIMITER //\nCREATE PROCEDURE p() BEGIN SELECT 1; END//\nDELIMITER ;\nSELECT 2;", []string{"CREATE PROCEDURE p() BEGIN SELECT 1; END", "SELECT 2"}},
		{sqlguard.SQLite, "CREATE TRIGGER t AFTER INSERT ON a BEGIN DELETE FROM b; SELECT 1; END; SELECT 2", []string{"CREATE TRIGGER t AFTER INSERT ON a BEGIN DELETE FROM b; SELECT 1; END", "SELECT 2"}},
	} {
		statements, err := Split(c.dialect, "", c.text)
		var got []string
		for _, s := range statements {
			got = append(got, s.Text)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%v: %q: %q, %v; want %q", c.dialect, c.text, got, err, c.want)
		}
	}
}

func TestSplitRejectsTransactionControl(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT 1;\n\n-- why\ncommit;":         "job.sql line 4: COMMIT: ",
		"begin; SELECT 1":                      "job.sql line 1: BEGIN: ",
		"START  TRANSACTION":                   "START TRANSACTION: ",
		"END":                                  "END: ",
		"/* so */ ROLLBACK AND CHAIN":          "ROLLBACK: ",
		"SET @@session.autocommit = 1":         "AUTOCOMMIT: ",
		"/*!50000 COMMIT */":                   "COMMIT: ",
		"COPY a\nFROM STDIN":                   "job.sql line 1: COPY cannot use STDIN",
		"SELECT 'a":                            "job.sql line 1:8: unclosed quote",
		"BEGIN IMMEDIATE; UPDATE a SET b; END": "BEGIN: ",
	} {
		if got, err := Split(sqlguard.MySQL, "job.sql", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func TestMayCommit(t *testing.T) {
	for text, want := range map[string]bool{
		"update a SET b = 1":            false,
		"SET @a := 1":                   false,
		"SET SESSION sql_mode = ''":     false,
		"/*!40101 SET NAMES utf8mb4 */": false,
		"TRUNCATE a":                    true,
		"CALL p()":                      true,
		"EXECUTE IMMEDIATE 'COMMIT'":    true,
		"SET STATEMENT lock_wait_timeout = 1 FOR COMMIT": true,
	} {
		if got := (Statement{Text: text}).mayCommit(sqlguard.MySQL); got != want {
			t.Errorf("%q: %v; want %v", text, got, want)
		}
	}
	if (Statement{Text: "TRUNCATE a"}).mayCommit(sqlguard.Postgres) {
		t.Error("PostgreSQL truncates within the transaction; want false")
	}
}

// SQLite would commit at END and run the rest outside the transaction.
func TestColumnNamedBegin(t *testing.T) {
	text := "SELECT begin FROM shifts; UPDATE shifts SET n = 1; END; UPDATE shifts SET n = 2"
	if got, err := Split(sqlguard.SQLite, "-c", text); err == nil || !strings.Contains(err.Error(), "END: all statements") {
		t.Errorf("%v, %v; want an error", got, err)
	}
	if got, err := Split(sqlguard.SQLite, "-c", "SELECT begin FROM shifts; SELECT 2"); err != nil || len(got) != 2 {
		t.Errorf("%v, %v; want two statements", got, err)
	}
}
