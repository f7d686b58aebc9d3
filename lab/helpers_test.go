//go:build unix

package lab

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pitonlock/piton/backend"
	pitonconsul "github.com/pitonlock/piton/consul"
	pitonetcd "github.com/pitonlock/piton/etcd"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/store"
	"github.com/pitonlock/piton/lab/internal/testbed"
	pitonredis "github.com/pitonlock/piton/redis"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestMain(m *testing.M) {
	WorkerMain()
	if os.Getenv(parentVar) != "" {
		runAsParent()
	}
	os.Exit(servertest.Main(m))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func tempDB(t *testing.T) string { return testbed.FileURL(filepath.Join(t.TempDir(), "lab.db")) }

// scriptedConfig returns one round of the default proof.
func scriptedConfig(coordinator, storage string) Config {
	return Config{Coordinator: coordinator, Storage: storage, Scenarios: ScriptedScenarios, Protections: Protections, Rounds: 1}
}

// faultConfig returns a configuration with one scenario for each plan.
func faultConfig(plans ...string) Config {
	c := Config{Protections: []Protection{None, Sealed}, Workload: Counter, Workers: 2, Seed: 1}
	for _, plan := range plans {
		c.Scenarios = append(c.Scenarios, named("faults", plan, ""))
	}
	return c
}

func mustRun(t *testing.T, c Config, want Verdict) *Report {
	t.Helper()
	r, err := Run(t.Context(), c)
	must(t, err)
	if r.Verdict != want {
		t.Fatalf("want verdict %s, got:\n%s", want, r.Text(TextOptions{Verbose: true}))
	}
	return r
}

func find(results []*Result, scenario string, p Protection) *Result {
	return results[slices.IndexFunc(results, func(r *Result) bool { return r.Scenario.Name == scenario && r.Protection == p })]
}

// expectProof runs the scripted scenarios and checks the known result of each protection.
func expectProof(t *testing.T, coordinator, storage string) *Report {
	t.Helper()
	report := mustRun(t, scriptedConfig(coordinator, storage), Protected)
	type counts struct{ phantom, lost, rejected, holderRejected int }
	corrupted, safe := counts{phantom: 1, lost: 1}, counts{rejected: 1}
	compared := map[string]counts{"phantom": safe, "read-hole": corrupted, "twin": {phantom: 1, rejected: 1, holderRejected: 1}}
	for _, r := range report.Results {
		want := map[Protection]counts{None: corrupted, Compare: compared[r.Scenario.Name], Sealed: safe}[r.Protection]
		if got := (counts{r.PhantomWrites, r.LostUpdates, r.RejectedWrites, r.holderRejections}); got != want {
			t.Errorf("%s/%s: got %+v, want %+v", r.Scenario.Name, r.Protection, got, want)
		}
		if r.shortestPause < report.ttl() {
			t.Errorf("%s/%s: paused for %v, want at least %v", r.Scenario.Name, r.Protection, r.shortestPause, report.ttl())
		}
	}
	return report
}

func openStore(t *testing.T, url, prefix string) *store.Store {
	t.Helper()
	s, err := store.Open(t.Context(), url, prefix)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func expectEmptyDir(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left in the temporary directory: %v, %v", left, err)
	}
}

func expectNoTables(t *testing.T, url string) {
	t.Helper()
	s := openStore(t, url, namePrefix)
	const ours = "(table_name LIKE 'piton_lab%' OR table_name IN ('piton_marks', 'piton_commits'))"
	query := map[sqlguard.Dialect]string{
		sqlguard.SQLite:   "SELECT name AS table_name FROM sqlite_master WHERE ",
		sqlguard.Postgres: "SELECT table_name FROM information_schema.tables WHERE ",
		sqlguard.MySQL:    "SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND ",
	}[s.Dialect] + ours
	var name string
	if err := s.DB.QueryRowContext(t.Context(), query).Scan(&name); !errors.Is(err, sql.ErrNoRows) {
		t.Errorf("left in %s: table %q, %v", backend.Redact(url), name, err)
	}
}

func expectNoKeys(t *testing.T, coordinator string) {
	t.Helper()
	for _, left := range labKeys(t, coordinator) {
		t.Errorf("left in the coordinator: %s", left)
	}
}

// labKeys lists the keys, sessions and rows that the lab has in a coordinator.
func labKeys(t *testing.T, raw string) (found []string) {
	t.Helper()
	switch scheme, _, _ := strings.Cut(raw, "://"); {
	case scheme == "redlock":
		clients, err := pitonredis.NewRedlockClients(raw)
		must(t, err)
		for _, client := range clients {
			defer client.Close()
			keys, _, err := client.Scan(t.Context(), 0, "*piton_lab_*", 1_000_000).Result()
			must(t, err)
			found = append(found, keys...)
		}
	case strings.HasPrefix(scheme, "redis"):
		client, err := pitonredis.NewClient(raw)
		must(t, err)
		defer client.Close()
		scan := func(ctx context.Context, node *redis.Client) error {
			keys, _, err := node.Scan(ctx, 0, "*piton_lab_*", 1_000_000).Result()
			found = append(found, keys...)
			return err
		}
		switch c := client.(type) {
		case *redis.Client:
			must(t, scan(t.Context(), c))
		case *redis.ClusterClient:
			var mu sync.Mutex
			must(t, c.ForEachMaster(t.Context(), func(ctx context.Context, node *redis.Client) error {
				mu.Lock()
				defer mu.Unlock()
				return scan(ctx, node)
			}))
		}
	case scheme == "etcd":
		client, err := pitonetcd.NewClient(raw)
		must(t, err)
		defer client.Close()
		all, err := client.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithKeysOnly())
		must(t, err)
		for _, kv := range all.Kvs {
			if strings.Contains(string(kv.Key), "piton_lab_") {
				found = append(found, string(kv.Key))
			}
		}
	case scheme == "consul":
		client, err := pitonconsul.NewClient(raw)
		must(t, err)
		keys, _, err := client.KV().Keys("", "", nil)
		must(t, err)
		for _, key := range keys {
			if strings.Contains(key, "piton_lab_") {
				found = append(found, key)
			}
		}
		sessions, _, err := client.Session().List(nil)
		must(t, err)
		for _, s := range sessions {
			found = append(found, "session "+s.Name)
		}
	default: // expectNoTables covers the baseline table
		db, _, err := backend.OpenStorage(t.Context(), raw)
		must(t, err)
		defer db.Close()
		var rows int
		must(t, db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM piton_locks").Scan(&rows))
		if rows > 0 {
			found = append(found, fmt.Sprint(rows, " rows"))
		}
	}
	return found
}
