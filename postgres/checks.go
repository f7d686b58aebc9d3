package postgres

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
)

func init() { check.Register("PostgreSQL", check.Database(rules, loadServer), check.Describe(rules)) }

const docsURL = "https://www.postgresql.org/docs/current/"

var rules = []check.Rule[server]{
	{
		ID: "postgres-fsync", Item: "E2", Severity: check.Warning, Setting: "fsync",
		Title:  "a crash loses committed data",
		Impact: "a machine crash can lose or corrupt recent tokens, which lets a stale holder write",
		Fix:    "ALTER SYSTEM SET fsync = on; ALTER SYSTEM SET full_page_writes = on; SELECT pg_reload_conf()",
		Source: "PostgreSQL, Write Ahead Log: " + docsURL + "runtime-config-wal.html#GUC-FSYNC",
		Eval:   checkFsync,
	},
	{
		ID: "postgres-commit", Item: "E2", Severity: check.Warning, Setting: "synchronous_commit",
		Title:  "a crash loses recent commits",
		Impact: "a crash can free a held lock or roll back a token",
		Fix:    "ALTER SYSTEM SET synchronous_commit = on; SELECT pg_reload_conf(); for a role ALTER ROLE NAME RESET synchronous_commit",
		Source: "PostgreSQL, Asynchronous Commit: " + docsURL + "wal-async-commit.html",
		Eval:   checkSynchronousCommit,
	},
	{
		ID: "postgres-standby", Item: "E3", Severity: check.Warning, Setting: "pg_is_in_recovery()",
		Title:  "the server is a standby",
		Impact: "a standby rejects writes and serves stale reads",
		Fix:    "use the primary, or list both hosts and add ?target_session_attrs=read-write",
		Source: "PostgreSQL, Hot Standby: " + docsURL + "hot-standby.html",
		Eval:   checkRole,
	},
	{
		ID: "postgres-replication", Item: "E3", Severity: check.Warning, Setting: "synchronous_standby_names",
		Title:  "a failover loses recent commits",
		Impact: "a failover can free a held lock or roll back a token",
		Fix:    "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'; SELECT pg_reload_conf()",
		Source: "PostgreSQL, Synchronous Replication: " + docsURL + "warm-standby.html#SYNCHRONOUS-REPLICATION",
		Eval:   checkReplication,
	},
	{
		ID: "postgres-idle", Item: "E4", Severity: check.Warning, Setting: "idle_in_transaction_session_timeout",
		Title:  "a frozen transaction keeps its row locks",
		Impact: "a worker that freezes inside a transaction blocks the next holder indefinitely",
		Fix:    "ALTER SYSTEM SET idle_in_transaction_session_timeout = '60s'; SELECT pg_reload_conf(). Piton's guards set it themselves",
		Source: "PostgreSQL, Client Connection Defaults: " + docsURL + "runtime-config-client.html#GUC-IDLE-IN-TRANSACTION-SESSION-TIMEOUT",
		Eval:   checkIdleTimeout,
	},
	{
		ID: "postgres-isolation", Item: "E6", Severity: check.Warning, Setting: "default_transaction_isolation",
		Title:  "transactions read a stale snapshot",
		Impact: "a transaction that started before the lock was acquired bases its writes on stale reads",
		Fix:    "BEGIN ISOLATION LEVEL READ COMMITTED after acquiring the lock, or ALTER ROLE NAME SET default_transaction_isolation = 'read committed'",
		Source: "PostgreSQL, Transaction Isolation: " + docsURL + "transaction-iso.html",
		Eval:   checkIsolation,
	},
	{
		ID: "postgres-pooler", Item: "E5", Severity: check.Warning, Setting: "pool_mode",
		Title:     "a pooler shares session locks between clients",
		Impact:    "clients share server connections, so a pg_advisory_lock is shared or never released",
		Fix:       "use a Piton coordinator; or, for pg_advisory_lock, LISTEN and SET, bypass the pooler or use pool_mode = session",
		Source:    "PgBouncer, Features: https://www.pgbouncer.org/features.html",
		Privilege: "stats_users (PgBouncer)",
		Eval:      checkPooler,
	},
}

// A server holds the settings of PostgreSQL that the connected user can see.
type server struct {
	db        *sql.DB
	settings  map[string]string     // in effect for the connected user
	overrides map[string][]override // for other users of this database
	standby   bool
	pooled    bool
}

// An override is a value from ALTER ROLE or ALTER DATABASE.
type override struct {
	value string
	scope string // " for the role batch"
}

const (
	settingsQuery = `SELECT name, setting FROM pg_settings
		WHERE name IN ('fsync', 'full_page_writes', 'synchronous_commit', 'synchronous_standby_names',
			'idle_in_transaction_session_timeout', 'transaction_timeout', 'default_transaction_isolation')`

	overridesQuery = `SELECT unnest(setconfig),
			coalesce(' for the role ' || rolname, '') || coalesce(' in the database ' || datname, '')
		FROM pg_db_role_setting
		LEFT JOIN pg_roles ON pg_roles.oid = setrole
		LEFT JOIN pg_database ON pg_database.oid = setdatabase
		WHERE (setdatabase = 0 OR datname = current_database())
			AND (setrole = 0 OR rolcanlogin) AND rolname IS DISTINCT FROM current_user
		ORDER BY 1, 2`

	// Logical subscribers are not full copies, so they do not count as standbys.
	standbyCountQuery = `SELECT count(*) FROM pg_stat_replication WHERE pid NOT IN (
		SELECT active_pid FROM pg_replication_slots WHERE active_pid IS NOT NULL AND slot_type = 'logical')`

	advisoryLockCountQuery = `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'
		AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
)

func loadServer(ctx context.Context, db *sql.DB) (server, error) {
	s := server{db: db, settings: map[string]string{}, overrides: map[string][]override{}}
	err := check.ScanPairs(ctx, db, settingsQuery, func(name, value string) { s.settings[name] = value })
	if err != nil {
		return s, err
	}
	err = check.ScanPairs(ctx, db, overridesQuery, func(assignment, scope string) {
		name, value, _ := strings.Cut(assignment, "=")
		s.overrides[name] = append(s.overrides[name], override{value, scope})
	})
	if err != nil {
		return s, err
	}
	if err := db.QueryRowContext(ctx, "SELECT pg_is_in_recovery()").Scan(&s.standby); err != nil {
		return s, err
	}
	s.pooled, err = isBehindPooler(ctx, db)
	return s, err
}

// require fails unless a setting and all its overrides satisfy ok.
func (s server) require(name string, ok func(value string) bool) check.Verdict {
	for _, o := range append([]override{{value: s.settings[name]}}, s.overrides[name]...) {
		if !ok(strings.ToLower(o.value)) {
			return check.Failf("%s is %s%s", name, o.value, o.scope)
		}
	}
	return check.Passf("%s is %s", name, s.settings[name])
}

func checkFsync(_ context.Context, s server) check.Verdict {
	for _, name := range []string{"fsync", "full_page_writes"} {
		if s.settings[name] != "on" {
			return check.Failf("%s is off", name)
		}
	}
	return check.Passf("fsync and full_page_writes are on")
}

func checkSynchronousCommit(_ context.Context, s server) check.Verdict {
	off := []string{"off", "of", "false", "f", "no", "n", "0"} // overrides are stored as typed
	return s.require("synchronous_commit", func(value string) bool { return !slices.Contains(off, value) })
}

func checkRole(_ context.Context, s server) check.Verdict {
	if s.standby {
		return check.Failf("the server is a standby")
	}
	return check.Passf("the server is a primary")
}

func checkReplication(ctx context.Context, s server) check.Verdict {
	var standbys int
	names := s.settings["synchronous_standby_names"]
	switch err := s.db.QueryRowContext(ctx, standbyCountQuery).Scan(&standbys); {
	case err != nil:
		return check.Skipf("cannot read pg_stat_replication: %v", connect.RootCause(err))
	case standbys == 0:
		return check.Passf("no standby is connected")
	case names == "":
		return check.Failf("replication to %s is asynchronous", check.Count(standbys, "standby"))
	case s.settings["synchronous_commit"] == "local":
		return check.Failf("synchronous_commit is local, which does not wait for a standby")
	}
	return check.Passf("synchronous_standby_names is %s", names)
}

func checkIdleTimeout(_ context.Context, s server) check.Verdict {
	if timeout := s.settings["transaction_timeout"]; timeout != "" && timeout != "0" { // PostgreSQL 17
		return check.Passf("transaction_timeout is %s ms", timeout)
	}
	return s.require("idle_in_transaction_session_timeout", func(value string) bool {
		return strings.Trim(value, "msinhd ") != "0" // strip the unit: ms, s, min, h or d
	})
}

func checkIsolation(_ context.Context, s server) check.Verdict {
	return s.require("default_transaction_isolation", func(level string) bool {
		return level == "read committed" || level == "read uncommitted" // the same in PostgreSQL
	})
}

func checkPooler(ctx context.Context, s server) check.Verdict {
	if !s.pooled {
		return check.Passf("there is no pooler")
	}
	mode, err := poolMode(ctx, s.db)
	switch {
	case err != nil:
		return check.Skipf("cannot read the pooler's pool_mode (%v); connect as one of its stats_users", connect.RootCause(err))
	case mode == "session":
		return check.Passf("pool_mode is session")
	}
	var held int
	if err := s.db.QueryRowContext(ctx, advisoryLockCountQuery).Scan(&held); err == nil && held > 0 {
		return check.Failf("pool_mode is %s, with %s held", mode, check.Count(held, "advisory lock")).WithSeverity(check.Error)
	}
	return check.Failf("pool_mode is %s", mode)
}
