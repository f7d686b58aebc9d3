//go:build linux

package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/servertest"
	pitonredis "github.com/pitonlock/piton/redis"
)

func TestLocksOnServers(t *testing.T) {
	t.Parallel()
	t.Run("Redis", func(t *testing.T) {
		t.Parallel()
		locksOnServer(t, servertest.SharedRedis(t).URL())
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		locksOnServer(t, servertest.SharedPostgres(t).NewDatabase(t).URL())
	})
}

func TestLongLocksOnOtherServers(t *testing.T) {
	t.Parallel()
	t.Run("MariaDB", func(t *testing.T) {
		t.Parallel()
		locksOnServer(t, servertest.SharedMariaDB(t).NewDatabase(t).URL())
	})
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		s := servertest.StartRedisSentinel(t)
		locksOnServer(t, "redis+sentinel://"+strings.Join(s.Addrs(), ",")+"/"+s.Name)
	})
	t.Run("Cluster", func(t *testing.T) {
		t.Parallel()
		locksOnServer(t, "redis+cluster://"+strings.Join(servertest.StartRedisCluster(t).Addrs()[:2], ","))
	})
	t.Run("Redlock", func(t *testing.T) {
		t.Parallel()
		url, servers := startRedlock(t, 5)
		locksOnServer(t, url)
		servers[1].Kill(t)
		servers[3].Pause(t)
		locksOnServer(t, url)
		servers[3].Resume(t)
	})
	t.Run("etcd", func(t *testing.T) {
		t.Parallel()
		endpoints := strings.Join(servertest.StartEtcdCluster(t).Endpoints(), ",")
		locksOnServer(t, "etcd://"+strings.ReplaceAll(endpoints, "http://", ""))
	})
	t.Run("Consul", func(t *testing.T) {
		t.Parallel()
		locksOnServer(t, servertest.StartConsulCluster(t).Leader(t).URL())
	})
}

func startRedlock(t *testing.T, n int) (url string, servers []*servertest.Redis) {
	t.Helper()
	var addrs []string
	for range n {
		s := servertest.StartRedis(t)
		servers, addrs = append(servers, s), append(addrs, s.Addr())
	}
	return "redlock://" + strings.Join(addrs, ","), servers
}

func locksOnServer(t *testing.T, url string) {
	log := filepath.Join(t.TempDir(), "breaks")
	env := []string{"PITON_COORDINATOR=" + url, "PITON_BREAK_LOG=" + log, tempState(t)}
	holder := start(t, env, "run", "--ttl", lossTTL.String(), "--owner", "me", "night shift/7", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 600")
	holder.waitOutput(&holder.stdout, "\n")
	token := strings.TrimSpace(holder.stdout.String())
	piton := func(wantCode int, wantText string, args ...string) {
		t.Helper()
		out, err := pitonCommand(env, args...).CombinedOutput()
		code := 0
		if exit, ok := err.(*exec.ExitError); ok {
			code = exit.ExitCode()
		}
		if code != wantCode || !strings.Contains(string(out), wantText) {
			t.Errorf("piton %s: code %d, %q; want %d, %q", strings.Join(args, " "), code, out, wantCode, wantText)
		}
	}
	piton(75, `held by "me" with token `+token, "run", "--no-wait", "night shift/7", "--", "true")
	piton(0, "me", "show", "night shift/7")
	left := ", expires in "
	if strings.HasPrefix(url, "consul") { // its TTL is only a lower bound
		piton(0, "up to "+(2*lossTTL).String(), "show", "night shift/7")
		left = "; nothing was broken"
	}
	piton(0, "night shift/7", "locks", "night")
	if !strings.HasPrefix(url, "consul") && !strings.HasPrefix(url, "etcd") { // unknown on Consul, whole seconds on etcd
		piton(0, "s ago ", "show", "night shift/7")
		piton(0, "s ago ", "locks", "night")
	}
	piton(7, "", "run", "day", "--", "sh", "-c", "exit 7")
	piton(75, "nothing was broken", "break", "--token", "9007199254740991", "night shift/7")
	piton(64, `is held by "me" with token `+token+left, "break", "night shift/7")
	piton(0, "is broken", "break", "--token", token, "night shift/7")
	piton(0, "is already free", "break", "--token", token, "night shift/7")
	attempts, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	var outcomes []string
	for line := range strings.Lines(string(attempts)) {
		var entry breakEntry
		if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Lock != "night shift/7" || entry.User == "" || entry.Time.IsZero() {
			t.Errorf("%v in the log: %s", err, line)
		}
		outcomes = append(outcomes, string(entry.Outcome))
		if entry.Holder != nil && entry.Holder.Owner == "me" {
			outcomes = append(outcomes, "me")
		}
	}
	if got := strings.Join(outcomes, " "); got != "asked me held me no-token me asked me broken me asked free" {
		t.Errorf("in the log: %s", got)
	}
	piton(0, "", "run", "--wait", "1m", "night shift/7", "--", "sh", "-c", "test $PITON_TOKEN -gt "+token)
	holder.wantExit(exitLost) // at its next heartbeat
	testBreakBetweenHeartbeats(t, env...)
}

// A waiter uses LISTEN, but polls behind a pooler, which would drop notifications.
func TestLongWaitingOnPostgres(t *testing.T) {
	t.Parallel()
	server := servertest.SharedPostgres(t)
	for name, listens := range map[string]string{"directly": "1", "behind a pooler": "0"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := server.NewDatabase(t)
			url := d.URL()
			if listens == "0" {
				url = servertest.StartPgBouncer(t, server).Through(t, url)
			}
			listening := func() string {
				return strings.TrimSpace(d.Query(t, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'"))
			}
			env := []string{"PITON_COORDINATOR=" + url, tempState(t)}
			holder := start(t, env, "run", "--ttl", "30s", "l", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 600")
			holder.waitOutput(&holder.stdout, "\n")
			waiter := start(t, env, "run", "--ttl", "30s", "--guard", url, "l", "--", "true")
			waiter.waitOutput(&waiter.stderr, "waiting for lock")
			if listens != "0" {
				servertest.Eventually(t, waitTimeout, func() bool { return listening() == listens }, "a connection that listens")
			}
			start(t, env, "break", "l", "--token", strings.TrimSpace(holder.stdout.String())).wantExit(0)
			broken := time.Now()
			waiter.wantExit(0)
			// Behind a pooler a subscription would seem to work, and slow polling to 5 s.
			if took := waiter.endedAt.Sub(broken); took > 4*time.Second {
				t.Errorf("the waiter finished %v after the break", took)
			}
			if n := listening(); n != "0" {
				t.Errorf("%s connections listen afterwards", n)
			}
		})
	}
}

// A dead minority causes only a warning.
func TestRedlockWithDeadServers(t *testing.T) {
	t.Parallel()
	url, servers := startRedlock(t, 3)
	run := func() *program {
		p := start(t, []string{tempState(t)}, "run", "--coordinator", url, "l", "--", "echo", "hello")
		p.wantExit(0)
		return p
	}
	if s := run().stderr.String(); s != "" {
		t.Errorf("with all servers: %q", s)
	}
	servers[1].Kill(t)
	if s := run().stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, "server 2 of 3 ("+servers[1].Addr()+")") {
		t.Errorf("with a dead server: %q", s)
	}
	servers[0].Kill(t)
	p := start(t, []string{tempState(t)}, "run", "--coordinator", url, "l", "--", "echo", "never")
	p.wantExit(exitUnavailable)
	if s := p.stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, "1 of 3 servers responded, need 2") {
		t.Errorf("with two dead servers: %q", s)
	}
}

// The URL's user applies to Sentinels and servers, unless its options name another for the servers.
func TestLongSentinelUser(t *testing.T) {
	t.Parallel()
	s := servertest.StartRedisSentinel(t)
	for _, node := range append(s.Sentinels, s.Primary) {
		for _, user := range []string{"app", "other"} {
			node.Command(t, "ACL", "SETUSER", user, "on", ">s3cret", "~*", "&*", "+@all")
		}
	}
	for options, want := range map[string]string{"": "app", "?username=other&password=s3cret": "other"} {
		client, err := pitonredis.NewClient("redis+sentinel://app:s3cret@" + s.Sentinels[0].Addr() + "/" + s.Name + options)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if is, err := client.Do(t.Context(), "ACL", "WHOAMI").Text(); err != nil || is != want {
			t.Errorf("%s: %q, %v; want %q", options, is, err, want)
		}
	}
}

// The locks of live nodes are listed, and the dead node is named.
func TestLongLocksOnDegradedCluster(t *testing.T) {
	t.Parallel()
	cluster := servertest.StartRedisCluster(t)
	url := "redis+cluster://" + strings.Join(cluster.Addrs(), ",")
	b, err := connect.OpenCoordinator(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	lockByNode := map[int]string{}
	for i := 0; len(lockByNode) < 3; i++ {
		lock := fmt.Sprintf("lock%d", i)
		if lockByNode[cluster.PrimaryOf(t, "{"+lock+"}")] != "" {
			continue
		}
		lockByNode[cluster.PrimaryOf(t, "{"+lock+"}")] = lock
		if _, err := b.Coordinator.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "me", Owner: "me", TTL: time.Hour}); err != nil {
			t.Fatal(err)
		}
	}
	cluster.Replicas[2].Kill(t)
	cluster.Primaries[2].Kill(t)
	for _, format := range [][]string{nil, {"--json"}} {
		p := start(t, nil, append([]string{"locks", "--coordinator", url}, format...)...)
		p.wantExit(exitUnavailable)
		out, stderr := p.stdout.String(), p.stderr.String()
		if !strings.Contains(out, lockByNode[0]) || !strings.Contains(out, lockByNode[1]) || strings.Contains(out, lockByNode[2]) {
			t.Errorf("%v: %q; want %q and %q", format, out, lockByNode[0], lockByNode[1])
		}
		if strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, "are missing: "+cluster.Primaries[2].Addr()) && !strings.Contains(stderr, "are missing: dial tcp "+cluster.Primaries[2].Addr()) {
			t.Errorf("%v: stderr %q; want the node whose locks are missing", format, stderr)
		}
	}
}

// A frozen node affects only its own locks, and the error names it.
func TestLongShowOnClusterWithFrozenNode(t *testing.T) {
	t.Parallel()
	cluster := servertest.StartRedisCluster(t)
	for _, node := range cluster.Nodes() {
		node.Command(t, "CONFIG", "SET", "cluster-node-timeout", "600000")
	}
	env := []string{"PITON_COORDINATOR=redis+cluster://" + strings.Join(cluster.Addrs(), ",")}
	lockByNode := map[int]string{}
	for i := 0; len(lockByNode) < 3; i++ {
		lock := fmt.Sprintf("lock%d", i)
		lockByNode[cluster.PrimaryOf(t, "{"+lock+"}")] = lock
	}
	frozen := cluster.Primaries[1]
	frozen.Pause(t)
	for at, lock := range lockByNode {
		began := time.Now()
		p := start(t, env, "show", lock)
		if at != 1 {
			p.wantExit(0)
		} else {
			p.wantExit(exitUnavailable)
			if s := p.stderr.String(); strings.Count(s, "\n") != 1 || !strings.Contains(s, frozen.Addr()) {
				t.Errorf("stderr %q; want it to name %s", s, frozen.Addr())
			}
		}
		if took := p.endedAt.Sub(began); took > 8*time.Second+slack {
			t.Errorf("it took %v to show a lock of node %d", took, at+1)
		}
	}
	frozen.Resume(t)
}

// A replica counts as unavailable. A majority of replicas is a usage error.
func TestRedlockWithReplicas(t *testing.T) {
	t.Parallel()
	url, servers := startRedlock(t, 3)
	run := func(code int, lines int) {
		t.Helper()
		p := start(t, []string{tempState(t)}, "run", "--coordinator", url, "l", "--", "true")
		p.wantExit(code)
		if s := p.stderr.String(); strings.Count(s, "\n") != lines || lines > 0 && !strings.Contains(s, "server 2 of 3 ("+servers[1].Addr()+") is a replica") {
			t.Errorf("%q; want %d lines", s, lines)
		}
	}
	run(0, 0)
	host, port, _ := strings.Cut(servers[0].Addr(), ":")
	servers[1].Command(t, "REPLICAOF", host, port)
	run(0, 1)
	servers[2].Command(t, "REPLICAOF", host, port)
	run(exitUsage, 1)
}

func TestLongWaitTimeoutNamesCurrentHolder(t *testing.T) {
	t.Parallel()
	env := []string{"PITON_COORDINATOR=" + servertest.StartRedis(t).URL()} // first come, first served
	first := start(t, env, "run", "--owner", "first", "l", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 600")
	first.waitOutput(&first.stdout, "\n")
	firstToken := strings.TrimSpace(first.stdout.String())
	second := start(t, env, "run", "--owner", "second", "l", "--", "sh", "-c", "echo ready; exec sleep 600")
	second.waitOutput(&second.stderr, `held by "first"`)
	waiter := start(t, env, "run", "--wait", "15s", "l", "--", "echo", "never")
	waiter.waitOutput(&waiter.stderr, `held by "first"`)
	start(t, env, "break", "l", "--token", firstToken).wantExit(0)
	second.waitOutput(&second.stdout, "ready")
	waiter.wantExit(exitHeld)
	if s := waiter.stderr.String(); waiter.stdout.String() != "" || strings.Count(s, "\n") != 2 || !strings.Contains(s, `gave up after 15s: lock "l" is held by "second"`) {
		t.Fatalf("stdout %q, stderr %q", waiter.stdout.String(), s)
	}
}

func TestWarningForNonDurableServer(t *testing.T) {
	t.Parallel()
	for url, why := range map[string]string{
		servertest.StartRedis(t, "--maxmemory-policy", "allkeys-lru").URL(): "maxmemory-policy is allkeys-lru, ",
		servertest.StartConsul(t, "-dev").URL():                             "the agent runs with -dev and forgets every lock when it restarts; run it with -data-dir",
	} {
		p := start(t, nil, "run", "--coordinator", url, "l", "--", "echo", "hello")
		p.wantExit(0)
		want := fmt.Sprintf("piton: coordinator %s: %s", url, why)
		if s := p.stderr.String(); p.stdout.String() != "hello\n" || strings.Count(s, "\n") != 1 || !strings.HasPrefix(s, want) {
			t.Errorf("stdout %q, stderr %q; want %q", p.stdout.String(), s, want)
		}
	}
}

func TestLongKnownBugsAreReportedOnlyAfterLoss(t *testing.T) {
	t.Parallel()
	url := servertest.SharedEtcd(t).URL()
	b, err := connect.OpenCoordinator(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	holder := start(t, []string{tempState(t)}, "run", "--ttl", lossTTL.String(), "--coordinator", url, "faults", "--", "sh", "-c", "echo $PITON_TOKEN; exec sleep 600")
	holder.waitOutput(&holder.stdout, "\n")
	if s := holder.stderr.String(); s != "" {
		t.Errorf("before a loss: %q", s)
	}
	start(t, []string{tempState(t)}, "break", "--coordinator", url, "faults", "--token", strings.TrimSpace(holder.stdout.String())).wantExit(0)
	holder.wantExit(exitLost)
	want := strings.Join(b.KnownBugs, "\n") // empty for current releases
	if s := holder.stderr.String(); strings.Count(s, "\n") != 1+len(b.KnownBugs) || !strings.Contains(s, want) {
		t.Errorf("after the loss: %q; want also %q", s, want)
	}
}
