//go:build unix

package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
)

func TestLongVerifyOnServers(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		verifyOnServer(t, "postgres", "'account:' || account_id", servertest.SharedPostgres(t).NewDatabase(t))
	})
	t.Run("MariaDB", func(t *testing.T) {
		verifyOnServer(t, "mysql", "CONCAT('account:', account_id)", servertest.SharedMariaDB(t).NewDatabase(t))
	})
}

func verifyOnServer(t *testing.T, dialect, lock string, db *servertest.Database) {
	env := []string{"PITON_STORAGE=" + db.URL(), "PITON_GUARD=" + db.URL(), tempState(t)}
	piton := func(wantCode int, wantText string, args ...string) string {
		t.Helper()
		cmd := pitonCommand(env, args...)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), wantText) {
			t.Errorf("piton %s: code %d, %q; want %d, %q", strings.Join(args, " "), code, out, wantCode, wantText)
		}
		return string(out)
	}
	run := func(text string) {
		t.Helper()
		if _, err := db.Run(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	run("CREATE TABLE invoices (id integer PRIMARY KEY, account_id integer NOT NULL);")
	piton(0, "", "guard", "install", "--table", "invoices", "--lock", lock, "--mode", "observe")
	piton(0, "", "guard", "ledger", "on")
	admit := piton(0, "", "run", "account:7", "--", "sh", "-c", `exec "$0" admit `+dialect, os.Args[0])
	run("BEGIN;\n" + admit + "INSERT INTO invoices VALUES (1, 7), (2, 7);\nCOMMIT;\n")
	t.Log(piton(0, "seals: 1, writes: 1, ", "verify"))
	run("UPDATE invoices SET id = 3 WHERE id = 1;")
	t.Log(piton(1, "NoUnfencedWrite  VIOLATED", "verify"))
	run("UPDATE piton_marks SET holder = 'me';")
	t.Log(piton(1, "TokensGrow       VIOLATED", "verify"))
	piton(0, "the ledger sees no writes", "guard", "uninstall", "--table", "invoices")
	piton(1, "seals: 1, writes: 1, ", "verify")
	piton(0, "", "guard", "ledger", "off")
	piton(64, "has no ledger", "verify")
}
