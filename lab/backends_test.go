//go:build unix

package lab

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	pitonconsul "github.com/pitonlock/piton/consul"
	"github.com/pitonlock/piton/internal/servertest"
)

// The lab needs no privileges beyond those documented for Piton.
func TestLongProofOnRedisPostgres(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	user, password := server.FewRights(t)
	expectCleanProof(t, "redis://"+user+":"+password+"@"+server.Addr(), servertest.SharedPostgres(t).NewDatabase(t).URL())
}

func TestLongProofOnRedisMariaDB(t *testing.T) {
	t.Parallel()
	expectCleanProof(t, servertest.SharedRedis(t).URL(), servertest.SharedMariaDB(t).NewDatabase(t).URL())
}

func TestLongProofOnRedisSentinel(t *testing.T) {
	t.Parallel()
	s := servertest.StartRedisSentinel(t)
	expectCleanProof(t, "redis+sentinel://"+strings.Join(s.Addrs(), ",")+"/"+s.Name, "")
}

func TestLongProofOnRedisCluster(t *testing.T) {
	t.Parallel()
	expectCleanProof(t, "redis+cluster://"+strings.Join(servertest.StartRedisCluster(t).Addrs(), ","), "")
}

func TestLongProofOnRedlock(t *testing.T) {
	t.Parallel()
	var addrs []string
	for range 3 {
		addrs = append(addrs, servertest.StartRedis(t).Addr())
	}
	expectCleanProof(t, "redlock://"+strings.Join(addrs, ","), "")
}

func TestLongProofOnEtcd(t *testing.T) {
	t.Parallel()
	expectCleanProof(t, servertest.SharedEtcd(t).URL(), "")
}

// The lab needs no privileges beyond those documented for Piton.
func TestLongProofOnConsul(t *testing.T) {
	t.Parallel()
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
	expectProof(t, "consul://:"+token.SecretID+"@"+server.Addr(), "")
	expectNoKeys(t, all)
}

// One database is both coordinator and storage.
func TestLongProofOnOneDatabase(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) {
		url := servertest.SharedPostgres(t).NewDatabase(t).URL()
		expectCleanProof(t, url, url)
	})
	t.Run("MariaDB", func(t *testing.T) {
		url := servertest.SharedMariaDB(t).NewDatabase(t).URL()
		expectCleanProof(t, url, url)
	})
}

// expectCleanProof is expectProof, and also checks that nothing is left on the servers.
func expectCleanProof(t *testing.T, coordinator, storage string) {
	t.Helper()
	expectProof(t, coordinator, storage)
	if storage != "" {
		expectNoTables(t, storage)
	}
	expectNoKeys(t, coordinator)
}
