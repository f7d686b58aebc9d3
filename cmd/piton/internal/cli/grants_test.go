//go:build linux

package cli

import (
	"testing"

	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestLongMissingPrivilegesAreNamed(t *testing.T) {
	t.Parallel()
	d := servertest.StartPostgres(t).NewDatabase(t)
	d.Query(t, `REVOKE CREATE ON SCHEMA public FROM PUBLIC; CREATE ROLE poor LOGIN; CREATE TABLE a (v int);
		CREATE ROLE reader LOGIN SUPERUSER; ALTER ROLE reader SET default_transaction_read_only = on`)
	env := []string{tempState(t), "PITON_STORAGE=" + d.URL()}
	start(t, env, "run", "--coordinator", d.URL(), "--guard", d.URL(), "l", "--", "true").wantExit(0)
	start(t, env, "guard", "install", "--table", "a", "--lock", "'a'").wantExit(0)
	start(t, env, "guard", "ledger", "on").wantExit(0)
	unprivileged, reader := withCredentials(t, d.URL(), "poor", "s3cret"), withCredentials(t, d.URL(), "reader", "s3cret")
	expectOneLineFailures(t, []failureCase{
		{code: exitUsage, want: []string{"permission denied for table piton_", "GRANT SELECT ON piton_ledger, "}, args: []string{"verify", "--storage", unprivileged}},
		{code: exitUsage, want: []string{"permission denied for table piton_fences", "GRANT SELECT ON piton_fences, piton_refusals"}, args: []string{"guard", "status", "--storage", unprivileged}},
		{code: exitUsage, want: []string{"permission denied for table piton_fences", "; connect as the owner of piton_marks"}, args: []string{"guard", "ledger", "on", "--storage", unprivileged}},
		{code: exitUnavailable, want: []string{"guard ", "no access to Piton's tables; grant this user SELECT, INSERT and UPDATE on piton_marks"}, args: []string{"run", "--guard", unprivileged, "l", "--", "echo", "it ran"}},
		{code: exitUnavailable, want: []string{"coordinator ", "no access to Piton's tables; grant this user SELECT, INSERT, UPDATE and DELETE on piton_locks"}, args: []string{"run", "--coordinator", unprivileged, "l", "--", "echo", "it ran"}},
		{code: exitUsage, want: []string{"piton: guard ", " is read-only: ", "a user who can write"}, args: []string{"run", "--guard", reader, "l", "--", "echo", "it ran"}},
	})
}

func TestLongBlockingTransactionIsNamed(t *testing.T) {
	t.Parallel()
	for name, server := range sqlServers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, _, _ := server(t)
			j := newJob(t, url)
			j.sql(0, "", "-c", "CREATE TABLE a (v int)")
			db, _, err := backend.OpenStorage(t.Context(), url)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = db.Close() }()
			tx, err := db.BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = tx.Rollback() }()
			for _, statement := range []string{"UPDATE piton_marks SET token = token", "INSERT INTO a VALUES (1)"} {
				if _, err := tx.ExecContext(t.Context(), statement); err != nil {
					t.Fatal(err)
				}
			}
			expectOneLineFailures(t, []failureCase{
				{code: exitUnavailable, want: []string{"a transaction under an earlier fence is still open; wait, or find it "}, args: []string{"run", "--ttl", "10s", "--guard", url, "l", "--", "echo", "it ran"}},
				{code: exitUnavailable, want: []string{"a long transaction is using the table; nothing was changed, try again"}, args: []string{"guard", "install", "--storage", url, "--table", "a", "--lock", "'a'"}},
			})
		})
	}
}
