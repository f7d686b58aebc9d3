package redis

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestServerChecks(t *testing.T) {
	t.Parallel()
	pair := servertest.StartRedisPair(t)
	set := func(pairs ...string) func(*testing.T) {
		return func(t *testing.T) {
			for i := 0; i < len(pairs); i += 2 {
				pair.Primary.Command(t, "CONFIG", "SET", pairs[i], pairs[i+1])
			}
		}
	}
	steps := []checktest.Step{
		checktest.Pass("redis-eviction", "maxmemory-policy is noeviction"),
		checktest.Pass("redis-persistence", "appendonly is yes"),
		checktest.Fail("redis-fsync", "appendfsync is no"),
		checktest.Pass("redis-role", "the server is a primary"),
		checktest.Fail("redis-replicas", "min-replicas-to-write is 0 on a server with 1 replica"),
		checktest.Fail("redis-wait", "no client has used WAIT"),
		checktest.Pass("redis-successor", "as durable as the primary"),
		checktest.Fail("redis-access", "without a password"),
		checktest.Do(func(t *testing.T) { pair.Replica.Command(t, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru") }),
		checktest.Fail("redis-successor", "maxmemory-policy is allkeys-lru on the replica "+pair.Replica.Addr()),
		checktest.Do(func(t *testing.T) {
			pair.Replica.Command(t, "CONFIG", "SET", "maxmemory-policy", "noeviction", "appendonly", "no")
		}),
		checktest.Fail("redis-successor", "appendonly is no on the replica"),
		checktest.Do(set("appendfsync", "everysec")),
		checktest.Fail("redis-fsync", "appendfsync is everysec"),
		checktest.Do(set("appendfsync", "always", "min-replicas-to-write", "1")),
		checktest.Pass("redis-fsync", "appendfsync is always"),
		checktest.Pass("redis-replicas", "min-replicas-to-write is 1"),
		checktest.Do(set("appendonly", "no")),
		checktest.Fail("redis-persistence", "appendonly is no"),
		checktest.NotChecked("redis-fsync", "there is no append-only file"),
		checktest.Do(func(t *testing.T) { pair.Primary.Command(t, "WAIT", "0", "1") }),
		checktest.Pass("redis-wait", "clients use WAIT"),
		checktest.Do(set("maxmemory-policy", "allkeys-lru")),
		checktest.Fail("redis-eviction", "allkeys-lru, although maxmemory is not set"),
	}
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"} {
		steps = append(steps, checktest.Do(set("maxmemory", "1gb", "maxmemory-policy", policy)),
			checktest.Fail("redis-eviction", "maxmemory-policy is "+policy+"; a full server"))
	}
	checktest.Run(t, checktest.Server(pair.Primary.URL()), steps...)
	checktest.Run(t, checktest.Server(pair.Replica.URL()),
		checktest.Fail("redis-role", "the server is a replica of "+pair.Primary.Addr()),
		checktest.Pass("redis-wait", "has no replicas"),
	)
	set("requirepass", "secret")(t)
	url := "redis://:secret@" + pair.Primary.Addr()
	checktest.Run(t, checktest.Server(url), checktest.Pass("redis-access", "requires a password"))
}

// Managed services often have no CONFIG.
func TestChecksWithoutConfigCommand(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t, "--rename-command", "CONFIG", "")
	checktest.Run(t, checktest.Server(server.URL()),
		checktest.Pass("redis-eviction", "noeviction"),
		checktest.NotChecked("redis-fsync", "does not report appendfsync; check your provider's console"),
	)
}

func TestLongSentinelChecks(t *testing.T) {
	t.Parallel()
	s := servertest.StartRedisSentinel(t)
	all := "redis+sentinel://" + strings.Join(s.Addrs(), ",") + "/" + s.Name
	quorum := func(n string) func(*testing.T) {
		return func(t *testing.T) {
			for _, sentinel := range s.Sentinels {
				sentinel.Command(t, "SENTINEL", "SET", s.Name, "quorum", n)
			}
		}
	}
	checktest.Run(t, checktest.Server(all),
		checktest.Pass("redis-sentinel", "3 Sentinels, with a quorum of 2"),
		checktest.Fail("redis-replicas", "1 replica"),
		checktest.Pass("redis-successor", "as durable as the primary"),
		checktest.Do(quorum("4")),
		checktest.Fail("redis-sentinel", "the quorum is 4, and there are 3 Sentinels"),
		checktest.Do(func(t *testing.T) { quorum("2")(t); s.Sentinels[2].Kill(t) }),
		checktest.Fail("redis-sentinel", "1 of 3 Sentinels did not respond"),
	)
}

func TestLongClusterChecks(t *testing.T) {
	t.Parallel()
	c := servertest.StartRedisCluster(t)
	checktest.Run(t, checktest.Server("redis+cluster://"+strings.Join(c.Addrs()[:2], ",")),
		checktest.Pass("redis-cluster", "cluster_state is ok, with 3 primary nodes"),
		checktest.Pass("redis-eviction", c.Primaries[2].Addr()),
		checktest.Do(func(t *testing.T) { c.Primaries[1].Command(t, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru") }),
		checktest.Fail("redis-eviction", "allkeys-lru"),
	)
	single := servertest.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", "0")
	single.Command(t, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	servertest.Eventually(t, 2*time.Minute, func() bool {
		info, _ := single.Command(t, "CLUSTER", "INFO").(string)
		return strings.Contains(info, "cluster_state:ok")
	}, "a Cluster of one")
	checktest.Run(t, checktest.Server("redis+cluster://"+single.Addr()), checktest.Fail("redis-cluster", "the slots are on 1 primary node"))
}

func TestRedlockChecks(t *testing.T) {
	t.Parallel()
	pair := servertest.StartRedisPair(t)
	one, two, three := pair.Primary, servertest.StartRedis(t), servertest.StartRedis(t)
	checktest.Run(t, checktest.Server("redlock://"+strings.Join([]string{one.Addr(), two.Addr(), three.Addr()}, ",")),
		checktest.Fail("redlock-independence", one.Addr()+" has 1 replica"),
		checktest.Do(func(t *testing.T) {
			pair.Replica.Command(t, "REPLICAOF", "NO", "ONE")
			pair.Replica.Kill(t)
			awaitNoReplica(t, one)
		}),
		checktest.Pass("redlock-independence", "3 servers without replicas"),
	)
	checktest.Run(t, checktest.Server("redlock://"+strings.Join([]string{one.Addr(), two.Addr(), strings.Replace(two.Addr(), "127.0.0.1", "localhost", 1)}, ",")),
		checktest.Fail("redlock-independence", "are the same server"),
	)
}

func awaitNoReplica(t *testing.T, r *servertest.Redis) {
	servertest.Eventually(t, 2*time.Minute, func() bool {
		info, _ := r.Command(t, "INFO", "replication").(string)
		return strings.Contains(info, "connected_slaves:0")
	}, "a primary without replicas")
}

// readOnlyCommands change nothing outside the connection.
var readOnlyCommands = []string{"info", "config|get", "ping", "hello", "select", "client|setinfo", "auth", "role", "cluster|info"}

func TestChecksAreReadOnly(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	var needs []string
	for _, q := range serverRules {
		needs = append(needs, strings.Fields(q.Privilege)...)
	}
	server.Command(t, append(strings.Fields("ACL SETUSER auditor on >secret -@all +ping"), needs...)...)
	server.Command(t, strings.Fields("ACL SETUSER nobody on >secret -@all +ping")...)
	server.Command(t, strings.Fields("ACL SETUSER guest on >secret -@all +ping +info")...)
	server.Command(t, "CONFIG", "RESETSTAT")
	checktest.Await(t, checktest.Server("redis://auditor:secret@"+server.Addr()), func(m *checktest.Mismatches, results []check.Result, problems []error) {
		if len(problems) > 0 || len(results) != len(serverRules) {
			m.Addf("%d results; %v", len(results), problems)
		}
		for _, r := range results {
			if r.State == check.NotChecked {
				m.Addf("%s was skipped despite its documented privileges: %s", r.ID, r.Reason)
			}
		}
	})
	stats, _ := server.Command(t, "INFO", "commandstats").(string)
	for line := range strings.Lines(stats) {
		command, _, ok := strings.Cut(strings.TrimPrefix(line, "cmdstat_"), ":")
		if ok && !slices.Contains(readOnlyCommands, command) && command != "config|resetstat" {
			t.Errorf("the checks ran %s", command)
		}
	}
	checktest.Run(t, checktest.Server("redis://guest:secret@"+server.Addr()),
		checktest.Pass("redis-eviction", "noeviction"),
		checktest.NotChecked("redis-fsync", "the user guest may not run CONFIG GET; ACL SETUSER guest +config|get"),
	)
	checktest.Await(t, checktest.Server("redis://nobody:secret@"+server.Addr()), func(m *checktest.Mismatches, results []check.Result, problems []error) {
		if len(problems) != 1 || !strings.Contains(problems[0].Error(), "ACL SETUSER nobody +info") {
			m.Addf("%v", problems)
		}
		m.Expect(results, checktest.NotChecked("redis-eviction", "INFO"))
	})
}
