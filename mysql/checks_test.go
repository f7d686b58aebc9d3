package mysql

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestServerChecks(t *testing.T) {
	t.Parallel()
	primary := servertest.StartMariaDB(t, "--log-bin=log", "--server-id=1")
	replica := servertest.StartMariaDB(t, "--server-id=2")
	db, replicaDB := primary.NewDatabase(t), replica.NewDatabase(t)
	run := func(statements string) func(*testing.T) {
		return func(t *testing.T) { db.Query(t, statements) }
	}
	follow := func(t *testing.T) {
		_, port, _ := strings.Cut(primary.Addr(), ":")
		replicaDB.Query(t, "CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_USER = 'root', MASTER_PORT = "+port+"; START SLAVE")
		servertest.Eventually(t, 2*time.Minute, func() bool {
			return strings.Contains(db.Query(t, "SHOW STATUS LIKE 'Slaves_connected'"), "1")
		}, "a replica")
	}
	checktest.Run(t, checktest.Server(db.URL()),
		checktest.Fail("mysql-flush", "innodb_flush_log_at_trx_commit is 2"),
		checktest.Fail("mysql-binlog", "sync_binlog is 0"),
		checktest.Pass("mysql-role", "is a primary"),
		checktest.Pass("mysql-replication", "no replica is connected"),
		checktest.Pass("mysql-binlog-format", "binlog_format is MIXED"),
		checktest.Fail("mysql-idle", "idle_transaction_timeout is 0"),
		checktest.Fail("mysql-isolation", "transaction_isolation is REPEATABLE-READ"),
		checktest.Pass("mysql-galera", "not a Galera node"),
		checktest.Do(run("SET GLOBAL innodb_flush_log_at_trx_commit = 1, sync_binlog = 1, binlog_format = STATEMENT, idle_transaction_timeout = 60, innodb_snapshot_isolation = ON")),
		checktest.Pass("mysql-flush", "is 1"),
		checktest.Pass("mysql-binlog", "is 1"),
		checktest.Fail("mysql-binlog-format", "binlog_format is STATEMENT"),
		checktest.Pass("mysql-idle", "idle_transaction_timeout is 60 s"),
		checktest.Pass("mysql-isolation", "innodb_snapshot_isolation is ON"),
		checktest.Do(run("SET GLOBAL tx_isolation = 'READ-UNCOMMITTED', idle_transaction_timeout = 0, wait_timeout = 60")),
		checktest.Fail("mysql-isolation", "READ-UNCOMMITTED"),
		checktest.Pass("mysql-idle", "wait_timeout is 60 s"),
		checktest.Do(run("SET GLOBAL tx_isolation = 'READ-COMMITTED', read_only = ON")),
		checktest.Pass("mysql-isolation", "READ-COMMITTED"),
		checktest.Fail("mysql-role", "read_only is ON"),
		checktest.Do(follow),
		checktest.Fail("mysql-replication", "replication to 1 replica is asynchronous"),
		checktest.Do(func(t *testing.T) {
			replicaDB.Query(t, "SET GLOBAL rpl_semi_sync_slave_enabled = ON; STOP SLAVE; START SLAVE")
			db.Query(t, "SET GLOBAL rpl_semi_sync_master_enabled = ON")
			servertest.Eventually(t, 2*time.Minute, func() bool {
				return strings.Contains(db.Query(t, "SHOW STATUS LIKE 'Rpl_semi_sync_master_clients'"), "1")
			}, "a semisynchronous replica")
		}),
		checktest.Pass("mysql-replication", "rpl_semi_sync_master_status is ON"),
	)
	checktest.Run(t, checktest.Server(replicaDB.URL()),
		checktest.Fail("mysql-role", "the server is a replica"),
		checktest.Pass("mysql-binlog", "there is no binary log"),
	)
}

func TestLongGaleraCheck(t *testing.T) {
	t.Parallel()
	library := "/usr/lib/galera/libgalera_smm.so"
	if _, err := os.Stat(library); err != nil {
		t.Fatal("Galera is not installed (Debian package galera-4)")
	}
	node := servertest.StartMariaDB(t, "--binlog-format=ROW", "--wsrep-on=ON", "--wsrep-provider="+library, "--wsrep-cluster-address=gcomm://",
		"--wsrep-node-address=127.0.0.1", "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0;gcache.size=1M")
	db := node.NewDatabase(t)
	checktest.Run(t, checktest.Server(db.URL()),
		checktest.Fail("mysql-galera", "wsrep_sync_wait is 0"),
		checktest.Do(func(t *testing.T) { db.Query(t, "SET GLOBAL wsrep_sync_wait = 7") }),
		checktest.Pass("mysql-galera", "wsrep_sync_wait is 7"),
	)
}
