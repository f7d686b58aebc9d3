package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const churnNames = 1000

// churnBackend is a coordinator together with a way to count its state on the servers.
type churnBackend struct {
	addrs []string // for openFor
	slow  int      // if set, divides the number of acquisitions
	open  func(t *testing.T) coordinator

	// left counts keys, rows and sessions. age, if set, makes them due for garbage collection.
	left func(t *testing.T) int
	age  func(t *testing.T)
}

var churnBackends = []struct {
	kind  string
	start func(t *testing.T) churnBackend
}{
	{"etcdlock", func(t *testing.T) churnBackend {
		s := servertest.StartEtcd(t)
		open := func(t *testing.T) coordinator { return onEtcd(t, s.Endpoint()) }
		return churnBackend{addrs: []string{s.Addr()}, open: open, left: func(t *testing.T) int {
			admin, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint()}})
			must(t, err)
			keys, err := admin.Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithCountOnly())
			must(t, err)
			leases, err := admin.Leases(t.Context())
			must(t, err, admin.Close())
			return int(keys.Count) + len(leases.Leases)
		}}
	}},
	{"consullock", func(t *testing.T) churnBackend {
		s := servertest.StartConsul(t)
		admin, err := api.NewClient(&api.Config{Address: s.Addr()})
		must(t, err)
		open := func(t *testing.T) coordinator { return onConsul(t, s.Addr()) }
		return churnBackend{addrs: []string{s.Addr()}, slow: 2, open: open, left: func(t *testing.T) int {
			keys, _, err := admin.KV().Keys("", "", nil)
			must(t, err)
			sessions, _, err := admin.Session().List(nil)
			must(t, err)
			return len(keys) + len(sessions)
		}}
	}},
	{"postgres-pgx", func(t *testing.T) churnBackend {
		return sqlChurn(t, "postgres-pgx", servertest.StartPostgres(t).NewDatabase(t).DSN())
	}},
	{"mariadb-found-rows", func(t *testing.T) churnBackend {
		return sqlChurn(t, "mariadb-found-rows", servertest.StartMariaDB(t).NewDatabase(t).DSN()+"?clientFoundRows=true&interpolateParams=true")
	}},
	{"redlock", func(t *testing.T) churnBackend {
		servers, addrs := startRedlock(t, 3, "--appendonly", "no")
		open := func(t *testing.T) coordinator { return onRedlock(t, addrs) }
		return churnBackend{addrs: addrs, open: open, left: func(t *testing.T) (lasting int) {
			for _, s := range servers {
				lasting += len(s.Command(t, "KEYS", "piton:redlock:lock:*").([]any))
				// Counters expire on their own, so count only keys without a TTL.
				lasting += int(s.Command(t, "EVAL", `local n = 0
for _, key in ipairs(redis.call('KEYS', '*')) do
  if redis.call('PTTL', key) == -1 then n = n + 1 end
end
return n`, "0").(int64))
			}
			return lasting
		}}
	}},
}

func sqlChurn(t *testing.T, backend, dsn string) churnBackend {
	migrated(t, backend, dsn)
	open := func(t *testing.T) sqlClient {
		c := onSQL(t, backend, dsn)
		c.db.SetMaxOpenConns(16)
		return c
	}
	admin := open(t)
	return churnBackend{
		addrs: []string{dsn},
		open:  func(t *testing.T) coordinator { return open(t) },
		left: func(t *testing.T) (rows int) {
			must(t, admin.db.QueryRow("SELECT COUNT(*) FROM piton_locks").Scan(&rows))
			return rows
		},
		age: func(t *testing.T) {
			_, err := admin.db.Exec("UPDATE piton_locks SET ends = '2020-01-01 00:00:00'")
			must(t, err)
		},
	}
}

// Churn leaks no goroutines, memory, connections or server state on the other coordinators. Each
// gets a tenth of -churn. The test measures the whole process, so it cannot run in parallel.
func TestLongChurnOnEachCoordinator(t *testing.T) {
	for _, one := range churnBackends {
		t.Run(one.kind, func(t *testing.T) {
			backend := one.start(t)
			first := backend.open(t) // part of the baseline
			release(t, acquire(t, newLocker(t, first), "first"))
			var empty int
			servertest.Eventually(t, time.Minute, func() bool {
				empty = backend.left(t)
				return empty <= 3 // a row or the marker of each server
			}, "nothing")
			goroutines, connected := runtime.NumGoroutine(), connections(t, backend.addrs)
			t.Run("churn", func(t *testing.T) { runChurn(t, one.kind, backend) })
			servertest.Eventually(t, time.Minute, func() bool { return runtime.NumGoroutine() <= goroutines }, "goroutines back at the baseline")
			servertest.Eventually(t, time.Minute, func() bool { return connections(t, backend.addrs) <= connected }, "connections back at the baseline")
			if backend.age != nil {
				if rows := backend.left(t); rows > churnNames+2 {
					t.Errorf("%d rows; want at most one for each name", rows)
				}
				backend.age(t)
			}
			l := newLocker(t, first)
			servertest.Eventually(t, time.Minute, func() bool {
				if backend.age != nil { // acquisitions trigger garbage collection
					release(t, acquire(t, l, "first"))
				}
				return backend.left(t) <= empty
			}, "the servers back at the baseline")
		})
	}
}

func runChurn(t *testing.T, kind string, backend churnBackend) {
	const workers = 16
	c := backend.open(t)
	l, err := piton.New(c, piton.WithTTL(churnTTL))
	must(t, err)
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute+time.Duration(*churn)*10*time.Millisecond)
	load := &churnLoad{locker: l, workers: workers, names: churnNames, abandonWithin: 20 * time.Millisecond}
	var victims sync.WaitGroup
	victims.Go(func() { load.killVictims(ctx, t, kind, backend.addrs...) })
	size := *churn / 10 / max(1, backend.slow)
	load.run(ctx, t, size/4) // warm up
	before, running := heap(), runtime.NumGoroutine()
	load.run(ctx, t, size)
	grown, more := heap()-before, runtime.NumGoroutine()-running
	if ctx.Err() != nil {
		t.Error("timed out")
	}
	stop()
	victims.Wait()
	must(t, l.Close(context.Background()))
	load.check(t, 0)
	if grown > 1<<20 {
		t.Errorf("the heap has grown by %d kB", grown>>10)
	}
	if more > 2*workers {
		t.Errorf("%d more goroutines", more)
	}
}

// connections counts established connections to the servers from any process.
func connections(t *testing.T, addrs []string) (n int) {
	t.Helper()
	table, err := os.ReadFile("/proc/net/tcp")
	must(t, err)
	for _, addr := range addrs {
		if server := serverInDSN.FindString(addr); server != "" {
			addr = server
		}
		_, text, err := net.SplitHostPort(addr)
		must(t, err)
		port, err := strconv.Atoi(text)
		must(t, err)
		for line := range strings.Lines(string(table)) {
			const remote, state, established = 2, 3, "01"
			if f := strings.Fields(line); len(f) > state && f[state] == established && strings.HasSuffix(f[remote], fmt.Sprintf(":%04X", port)) {
				n++
			}
		}
	}
	return n
}
