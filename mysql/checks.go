package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/internal/check"
)

func init() {
	check.Register("MySQL and MariaDB", check.Database(rules, loadVariables), check.Describe(rules))
}

const docsURL = "https://mariadb.com/docs/server/"

var rules = []check.Rule[variables]{
	{
		ID: "mysql-flush", Item: "E2", Severity: check.Warning, Setting: "innodb_flush_log_at_trx_commit",
		Title:  "a crash loses recent commits",
		Impact: "a crash can free a held lock or roll back a token",
		Fix:    "SET GLOBAL innodb_flush_log_at_trx_commit = 1, and set it in my.cnf",
		Source: "MariaDB, InnoDB System Variables: " + docsURL + "server-usage/storage-engines/innodb/innodb-system-variables#innodb_flush_log_at_trx_commit",
		Eval:   checkFlush,
	},
	{
		ID: "mysql-binlog", Item: "E2", Severity: check.Warning, Setting: "sync_binlog",
		Title:  "a crash loses the end of the binary log",
		Impact: "replicas can diverge after a machine crash, so a failover can roll back tokens",
		Fix:    "SET GLOBAL sync_binlog = 1, and set it in my.cnf",
		Source: "MariaDB, Group Commit for the Binary Log: " + docsURL + "server-management/server-monitoring-logs/binary-log/group-commit-for-the-binary-log",
		Eval:   checkBinlogSync,
	},
	{
		ID: "mysql-role", Item: "E3", Severity: check.Warning, Setting: "read_only",
		Title:  "the server is a replica",
		Impact: "a replica serves stale reads, and rejects or loses writes",
		Fix:    "use the primary",
		Source: "MariaDB, Read-Only Replicas: https://mariadb.com/kb/en/read-only-replicas/",
		Eval:   checkRole,
	},
	{
		ID: "mysql-replication", Item: "E3", Severity: check.Warning, Setting: "rpl_semi_sync_master_enabled",
		Title:  "a failover loses recent commits",
		Impact: "a failover can free a held lock or roll back a token",
		Fix:    "turn on rpl_semi_sync_master_enabled on the primary and rpl_semi_sync_slave_enabled on the replicas",
		Source: "MariaDB, Semisynchronous Replication: https://mariadb.com/kb/en/semisynchronous-replication/",
		Eval:   checkReplication,
	},
	{
		ID: "mysql-binlog-format", Item: "E3", Severity: check.Warning, Setting: "binlog_format",
		Title:  "replicas re-execute statements",
		Impact: "replicas can compute different tokens, and the server rejects the guards' READ COMMITTED writes",
		Fix:    "SET GLOBAL binlog_format = ROW, and set it in my.cnf",
		Source: "MariaDB, Binary Log Formats: " + docsURL + "server-management/server-monitoring-logs/binary-log/binary-log-formats",
		Eval:   checkBinlogFormat,
	},
	{
		ID: "mysql-idle", Item: "E4", Severity: check.Warning, Setting: "idle_transaction_timeout",
		Title:  "a frozen transaction keeps its row locks",
		Impact: "a worker that freezes inside a transaction blocks the next holder",
		Fix:    "SET GLOBAL idle_transaction_timeout = 60 (MySQL: wait_timeout), and set it in my.cnf. Piton's guards set it themselves",
		Source: "MariaDB, Transaction Timeouts: " + docsURL + "reference/sql-statements/transactions/transaction-timeouts",
		Eval:   checkIdleTimeout,
	},
	{
		ID: "mysql-isolation", Item: "E6", Severity: check.Warning, Setting: "transaction_isolation",
		Title:  "transactions read a stale snapshot",
		Impact: "a transaction that reads before it compares its token bases its writes on stale data",
		Fix:    "use READ COMMITTED under a lock, as Piton's guards do; or set innodb_snapshot_isolation = ON (MariaDB 10.6.18, 10.11.8 and newer)",
		Source: "MariaDB, SET TRANSACTION: " + docsURL + "reference/sql-statements/administrative-sql-statements/set-commands/set-transaction",
		Eval:   checkIsolation,
	},
	{
		ID: "mysql-galera", Item: "E6", Severity: check.Warning, Setting: "wsrep_sync_wait",
		Title:  "Galera nodes serve stale reads",
		Impact: "a node can show a held lock as free, or give a new holder stale data",
		Fix:    "SET GLOBAL wsrep_sync_wait = 7 on all nodes, and set it in my.cnf; or send all work under locks to one node",
		Source: "MariaDB, Galera Cluster System Variables: https://mariadb.com/docs/galera-cluster/reference/galera-cluster-system-variables#wsrep_sync_wait",
		Eval:   checkGalera,
	},
}

// variables holds global variables and status values by lowercase name. Some exist only in MySQL
// or only in MariaDB.
type variables map[string]string

func (v variables) number(name string) int {
	n, _ := strconv.Atoi(v[name])
	return n
}

func loadVariables(ctx context.Context, db *sql.DB) (variables, error) {
	v := variables{}
	for _, query := range []string{
		`SHOW GLOBAL STATUS WHERE Variable_name IN (
			'Slave_running', 'Slaves_running', 'Slaves_connected', 'Rpl_semi_sync_master_status')`,
		`SHOW GLOBAL VARIABLES WHERE Variable_name IN (
			'innodb_flush_log_at_trx_commit', 'sync_binlog', 'log_bin', 'binlog_format', 'read_only',
			'idle_transaction_timeout', 'idle_write_transaction_timeout', 'wait_timeout',
			'transaction_isolation', 'tx_isolation', 'innodb_snapshot_isolation', 'wsrep_on', 'wsrep_sync_wait')`,
	} {
		if err := check.ScanPairs(ctx, db, query, func(name, value string) { v[strings.ToLower(name)] = value }); err != nil {
			return nil, err
		}
	}
	return v, nil
}

func checkFlush(_ context.Context, v variables) check.Verdict {
	const name = "innodb_flush_log_at_trx_commit"
	return check.Setting(name, v[name], v[name] == "1" || v[name] == "3")
}

func checkBinlogSync(_ context.Context, v variables) check.Verdict {
	if v["log_bin"] == "OFF" {
		return check.Passf("there is no binary log")
	}
	return check.Setting("sync_binlog", v["sync_binlog"], v["sync_binlog"] == "1")
}

func checkBinlogFormat(_ context.Context, v variables) check.Verdict {
	if v["log_bin"] == "OFF" {
		return check.Passf("there is no binary log")
	}
	return check.Setting("binlog_format", v["binlog_format"], v["binlog_format"] != "STATEMENT")
}

func checkRole(_ context.Context, v variables) check.Verdict {
	switch {
	case v["slave_running"] == "ON", v.number("slaves_running") > 0:
		return check.Failf("the server is a replica")
	case v["read_only"] != "OFF":
		return check.Failf("read_only is %s, as on a replica", v["read_only"])
	}
	return check.Passf("the server is a primary")
}

func checkReplication(_ context.Context, v variables) check.Verdict {
	switch replicas := v.number("slaves_connected"); {
	case v["slaves_connected"] == "":
		return check.Skipf("MySQL does not report a replica count; run SHOW REPLICAS and check rpl_semi_sync_source_status")
	case replicas == 0:
		return check.Passf("no replica is connected")
	case v["rpl_semi_sync_master_status"] != "ON":
		return check.Failf("replication to %s is asynchronous", check.Count(replicas, "replica"))
	}
	return check.Passf("rpl_semi_sync_master_status is ON")
}

func checkIdleTimeout(_ context.Context, v variables) check.Verdict {
	const maxWaitSeconds = 600
	for _, name := range []string{"idle_transaction_timeout", "idle_write_transaction_timeout"} {
		if v.number(name) > 0 {
			return check.Passf("%s is %s s", name, v[name])
		}
	}
	switch wait := v.number("wait_timeout"); {
	case wait <= maxWaitSeconds:
		return check.Passf("wait_timeout is %d s", wait)
	case v["idle_transaction_timeout"] == "": // MySQL has only wait_timeout
		return check.Failf("wait_timeout is %d s", wait)
	}
	return check.Failf("idle_transaction_timeout is 0")
}

func checkIsolation(_ context.Context, v variables) check.Verdict {
	level := cmp.Or(v["transaction_isolation"], v["tx_isolation"])
	switch {
	case level == "READ-UNCOMMITTED":
		return check.Failf("transaction_isolation is %s", level).WithSeverity(check.Error)
	case level == "REPEATABLE-READ" && v["innodb_snapshot_isolation"] == "ON":
		return check.Passf("innodb_snapshot_isolation is ON")
	}
	return check.Setting("transaction_isolation", level, level != "REPEATABLE-READ")
}

func checkGalera(_ context.Context, v variables) check.Verdict {
	const reads, updates, inserts = 1, 2, 4 // bits of wsrep_sync_wait
	if v["wsrep_on"] != "ON" {
		return check.Passf("the server is not a Galera node")
	}
	mask := v.number("wsrep_sync_wait")
	return check.Setting("wsrep_sync_wait", v["wsrep_sync_wait"], mask&reads != 0 && mask&(updates|inserts) != 0)
}
