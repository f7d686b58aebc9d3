package consul

import (
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestServerChecks(t *testing.T) {
	t.Parallel()
	consul := servertest.StartConsul(t)
	client, err := NewClient(consul.URL())
	if err != nil {
		t.Fatal(err)
	}
	session := func(settings map[string]any) func(*testing.T) {
		return func(t *testing.T) {
			var response any
			if _, err := client.Raw().Write("/v1/session/create", settings, &response, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	checktest.Run(t, checktest.Server(consul.URL()),
		checktest.Pass("consul-memory", "keeps its data"),
		checktest.Fail("consul-servers", "the cluster has 1 server"),
		checktest.Pass("consul-leader", "succeeded"),
		checktest.Fail("consul-ttl", "session_ttl_min is 1s"),
		checktest.NotChecked("consul-endless", "no sessions are visible"),
		checktest.NotChecked("consul-lock-delay", "no sessions are visible"),
		checktest.Fail("consul-access", "ACLs are disabled"),
		checktest.Do(session(map[string]any{"Name": "piton 0", "LockDelay": "0s", "TTL": "1h"})),
		checktest.Pass("consul-lock-delay", "belong to Piton"),
		checktest.Do(session(map[string]any{"Name": "report", "TTL": "1h"})),
		checktest.Pass("consul-lock-delay", "1 session with a lock-delay"),
		checktest.Pass("consul-endless", "1 session with a TTL"),
		checktest.Do(session(map[string]any{"Name": "hasty", "LockDelay": "0s"})),
		checktest.Fail("consul-lock-delay", `"hasty"`),
		checktest.Fail("consul-endless", `"hasty"`),
	)
}

func TestChecksInDevMode(t *testing.T) {
	t.Parallel()
	checktest.Run(t, checktest.Server(servertest.StartConsul(t, "-dev").URL()), checktest.Fail("consul-memory", "forgets every lock when it restarts"))
}

func TestChecksWithACLs(t *testing.T) {
	t.Parallel()
	consul := servertest.StartConsul(t, "-hcl", `session_ttl_min = "10s"`,
		"-hcl", `acl { enabled = true default_policy = "deny" tokens { master = "master" default = "master" } }`)
	checktest.Run(t, checktest.Server(consul.URL()),
		checktest.Pass("consul-access", "deny"),
		checktest.Pass("consul-ttl", "session_ttl_min is 10s"),
	)
	client, err := NewClient("consul://:master@" + consul.Addr())
	if err != nil {
		t.Fatal(err)
	}
	token := func(rules string) string { // returns a URL with a token limited to rules
		policy, _, err := client.ACL().PolicyCreate(&api.ACLPolicy{Name: "p" + strings.Map(keepLetters, rules), Rules: rules}, nil)
		if err != nil {
			t.Fatal(err)
		}
		created, _, err := client.ACL().TokenCreate(&api.ACLToken{Policies: []*api.ACLLink{{ID: policy.ID}}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return "consul://:" + created.SecretID + "@" + consul.Addr()
	}
	checktest.Run(t, checktest.Server(token(`agent_prefix "" { policy = "read" } session_prefix "" { policy = "read" }`)),
		checktest.Pass("consul-access", "deny"),
		checktest.Pass("consul-memory", "keeps"),
		checktest.Fail("consul-servers", "the cluster has 1 server"),
	)
	checktest.Run(t, checktest.Server(token(`key_prefix "none" { policy = "read" }`)),
		checktest.NotChecked("consul-access", `agent_prefix "" { policy = "read" }`),
		checktest.NotChecked("consul-memory", `agent_prefix "" { policy = "read" }`),
		checktest.NotChecked("consul-endless", `session_prefix "" { policy = "read" }`),
		checktest.Fail("consul-servers", "the cluster has 1 server"),
	)
}

func keepLetters(r rune) rune {
	if r >= 'a' && r <= 'z' {
		return r
	}
	return -1
}

func TestLongClusterChecks(t *testing.T) {
	t.Parallel()
	consul := servertest.StartConsulCluster(t, "-hcl", `performance { rpc_hold_timeout = "100ms" }`)
	left := consul.Members[0]
	checktest.Run(t, checktest.Server(left.URL()),
		checktest.Pass("consul-servers", "3 servers"),
		checktest.Pass("consul-leader", "succeeded"),
		checktest.Do(func(t *testing.T) {
			for _, m := range consul.Members[1:] {
				m.Kill(t)
			}
		}),
		checktest.Fail("consul-leader", "a consistent read failed"),
	)
}
