package etcd

import (
	"os"
	"strings"
	"testing"

	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/check/checktest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestServerChecks(t *testing.T) {
	t.Parallel()
	etcd := servertest.StartEtcd(t)
	checktest.Run(t, checktest.Server(etcd.URL()),
		checktest.Fail("etcd-members", "the cluster has 1 member"),
		checktest.Pass("etcd-health", "1 endpoint responded, with a leader"),
		checktest.Fail("etcd-access", "without a user"),
	)
	client, err := NewClient(etcd.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	version := checktest.Pass("etcd-version", "no known lease bugs")
	locks, err := etcdlock.New(client)
	if err != nil {
		t.Fatal(err)
	}
	warnings, err := locks.Check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(warnings) > 0 { // depends on the installed version
		version = checktest.Fail("etcd-version", warnings[0])
	}
	checktest.Run(t, checktest.Server(etcd.URL()), version)
	for _, step := range []func() error{
		func() error { _, err := client.UserAdd(t.Context(), "root", "secret"); return err },
		func() error { _, err := client.UserGrantRole(t.Context(), "root", "root"); return err },
		func() error { _, err := client.UserAdd(t.Context(), "auditor", "secret"); return err },
		func() error { _, err := client.AuthEnable(t.Context()); return err },
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	// A user without a role can run every check.
	checktest.Run(t, checktest.Server("etcd://auditor:secret@"+etcd.Addr()),
		checktest.Pass("etcd-access", "requires authentication"),
		checktest.Fail("etcd-members", "the cluster has 1 member"),
		checktest.Pass("etcd-health", "1 endpoint responded"),
	)
}

func TestLongClusterChecks(t *testing.T) {
	t.Parallel()
	etcd := servertest.StartEtcdCluster(t)
	var hosts []string
	for _, m := range etcd.Members {
		hosts = append(hosts, m.Addr())
	}
	checktest.Run(t, checktest.Server("etcd://"+strings.Join(hosts, ",")),
		checktest.Pass("etcd-members", "3 members"),
		checktest.Pass("etcd-health", "3 endpoints responded"),
		checktest.Do(func(t *testing.T) { etcd.Members[2].Kill(t) }),
		checktest.Fail("etcd-health", etcd.Members[2].Addr()+" is unreachable"),
	)
}
