//go:build linux

package lab

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/backend"
	pitonconsul "github.com/pitonlock/piton/consul"
	pitonetcd "github.com/pitonlock/piton/etcd"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/servertest"
	pitonredis "github.com/pitonlock/piton/redis"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Who may use Piton may prove it.
func TestRedisPostgres(t *testing.T) {
	server := servertest.StartRedis(t)
	user, password := server.FewRights(t)
	onServers(t, "redis://"+user+":"+password+"@"+server.Addr(), servertest.SharedPostgres(t).NewDatabase(t).URL())
}

func TestRedisMariaDB(t *testing.T) {
	onServers(t, servertest.SharedRedis(t).URL(), servertest.SharedMariaDB(t).NewDatabase(t).URL())
}

func TestRedisSentinel(t *testing.T) {
	s := servertest.StartRedisSentinel(t)
	onServers(t, "redis+sentinel://"+strings.Join(s.Addrs(), ",")+"/"+s.Name, "")
}

func TestRedisCluster(t *testing.T) {
	onServers(t, "redis+cluster://"+strings.Join(servertest.StartRedisCluster(t).Addrs(), ","), "")
}

func TestRedlock(t *testing.T) {
	var addrs []string
	for range 3 {
		addrs = append(addrs, servertest.StartRedis(t).Addr())
	}
	onServers(t, "redlock://"+strings.Join(addrs, ","), "")
}

func TestEtcd(t *testing.T) {
	onServers(t, servertest.SharedEtcd(t).URL(), "")
	if key := (etcdServer{}).lock("l").(*etcdLock).key(); !strings.HasPrefix(key, "piton/") {
		t.Errorf("a usual lock is at %s, where a role that docs/operating.md names has no right", key)
	}
}

// The rights are those that docs/operating.md names.
func TestConsul(t *testing.T) {
	const manager = "0b9d4b4e-6d0c-4b0e-8f43-5a8f3d5a1f10"
	server := servertest.StartConsul(t, "-hcl", `acl { enabled = true default_policy = "allow" tokens { master = "`+manager+`" } }`)
	all := "consul://:" + manager + "@" + server.Addr()
	client, err := pitonconsul.NewClient(all)
	if err != nil {
		t.Fatal(err)
	}
	policy, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: "worker", Rules: `key_prefix "" { policy = "deny" } key_prefix "piton/" { policy = "write" } session_prefix "" { policy = "write" }`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, _, err := client.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLTokenPolicyLink{{ID: policy.ID}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	expectProof(t, proveOn(t, "consul://:"+token.SecretID+"@"+server.Addr(), ""))
	expectNoTraces(t, all)
}

// TestOneDatabaseForBoth keeps the locks beside the account.
func TestOneDatabaseForBoth(t *testing.T) {
	t.Run("PostgreSQL", func(t *testing.T) {
		url := servertest.SharedPostgres(t).NewDatabase(t).URL()
		onServers(t, url, url)
	})
	t.Run("MariaDB", func(t *testing.T) {
		url := servertest.SharedMariaDB(t).NewDatabase(t).URL()
		onServers(t, url, url)
	})
}

// Two who leave at the same time may both be the last.
func TestMarksThatAnotherOneHasDropped(t *testing.T) {
	for _, url := range []string{fileURL(filepath.Join(t.TempDir(), "accounts.db")), servertest.SharedPostgres(t).NewDatabase(t).URL(), servertest.SharedMariaDB(t).NewDatabase(t).URL()} {
		s, closeDB, err := openStorage(t.Context(), url, prefix)
		if err != nil {
			t.Fatal(err)
		}
		if err := connect.DropUnused(t.Context(), s.db, s.dialect, "SELECT count(*) > 0 FROM piton_marks", "piton_marks"); err != nil {
			t.Errorf("%s: %v", s.dialect, err)
		}
		if err := closeDB(); err != nil {
			t.Error(err)
		}
	}
}

// onServers proves and sees that nothing is left.
func onServers(t *testing.T, coordinator, storage string) {
	t.Helper()
	expectProof(t, proveOn(t, coordinator, storage))
	if storage != "" {
		expectNothing(t, storage)
	}
	expectNoTraces(t, coordinator)
}

func proveOn(t *testing.T, coordinator, storage string) *Report {
	t.Helper()
	c := config(t)
	c.Coordinator, c.Storage = coordinator, storage
	return prove(t, c)
}

func expectNoTraces(t *testing.T, coordinator string) {
	t.Helper()
	for _, left := range traces(t, coordinator) {
		t.Errorf("left in the coordinator: %s", left)
	}
}

// traces are the keys and rows of laboratories in a coordinator.
func traces(t *testing.T, raw string) (found []string) {
	t.Helper()
	expect := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	switch scheme, _, _ := strings.Cut(raw, "://"); {
	case scheme == "redlock":
		clients, err := pitonredis.NewRedlockClients(raw)
		expect(err)
		for _, client := range clients {
			defer client.Close()
			keys, _, err := client.Scan(t.Context(), 0, "*piton_lab_*", 1_000_000).Result()
			expect(err)
			found = append(found, keys...)
		}
	case strings.HasPrefix(scheme, "redis"):
		client, err := pitonredis.NewClient(raw)
		expect(err)
		defer client.Close()
		scan := func(ctx context.Context, node *redis.Client) error {
			keys, _, err := node.Scan(ctx, 0, "*piton_lab_*", 1_000_000).Result()
			found = append(found, keys...)
			return err
		}
		switch c := client.(type) {
		case *redis.Client:
			expect(scan(t.Context(), c))
		case *redis.ClusterClient:
			var turn sync.Mutex
			expect(c.ForEachMaster(t.Context(), func(ctx context.Context, node *redis.Client) error {
				turn.Lock()
				defer turn.Unlock()
				return scan(ctx, node)
			}))
		}
	case scheme == "etcd":
		client, err := pitonetcd.NewClient(raw)
		expect(err)
		defer client.Close()
		all, err := client.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithKeysOnly())
		expect(err)
		for _, kv := range all.Kvs {
			if strings.Contains(string(kv.Key), "piton_lab_") {
				found = append(found, string(kv.Key))
			}
		}
	case scheme == "consul":
		client, err := pitonconsul.NewClient(raw)
		expect(err)
		keys, _, err := client.KV().Keys("", "", nil)
		expect(err)
		for _, key := range keys {
			if strings.Contains(key, "piton_lab_") {
				found = append(found, key)
			}
		}
		sessions, _, err := client.Session().List(nil)
		expect(err)
		for _, s := range sessions {
			found = append(found, "session "+s.Name)
		}
	default: // Piton's own table; those of the usual locks are looked for elsewhere
		db, _, err := backend.OpenStorage(t.Context(), raw)
		expect(err)
		defer db.Close()
		var rows int
		expect(db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM piton_locks").Scan(&rows))
		if rows > 0 {
			found = append(found, fmt.Sprint(rows, " rows"))
		}
	}
	return found
}
