package etcd

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/pitonlock/piton/etcd/etcdlock"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func init() { check.Register("etcd", runChecks, check.Describe(rules)) }

const docsURL = "https://etcd.io/docs/v3.5/"

var rules = []check.Rule[cluster]{
	{
		ID: "etcd-members", Item: "E3", Severity: check.Warning, Setting: "members",
		Title:  "the cluster cannot survive the failure of a member",
		Impact: "without a majority, no lock can be acquired or renewed",
		Fix:    "run three or five members on separate machines",
		Source: "etcd, Frequently Asked Questions, cluster size: " + docsURL + "faq/",
		Eval:   checkMembers,
	},
	{
		ID: "etcd-health", Item: "E3", Severity: check.Warning, Setting: "health",
		Title:  "a member is unreachable or has an alarm",
		Impact: "locks are unavailable now, or may be after the next failure",
		Fix:    "restart or replace the member; see etcdctl alarm list, and for NOSPACE compact and run etcdctl alarm disarm",
		Source: "etcd, Maintenance: " + docsURL + "op-guide/maintenance/",
		Eval:   checkHealth,
	},
	{
		ID: "etcd-version", Item: "E4", Severity: check.Warning, Setting: "version",
		Title:  "a leader may revoke leases that are in use",
		Impact: "a second worker can get the lock while the first is still writing",
		Fix:    "upgrade all members",
		Source: "etcd, pull request 16822: https://github.com/etcd-io/etcd/pull/16822",
		Eval:   checkVersion,
	},
	{
		ID: "etcd-access", Item: "E8", Severity: check.Note, Setting: "auth",
		Title:  "anyone on the network can delete locks",
		Impact: "anyone who can reach the port can delete a held lock",
		Fix:    "run etcdctl auth enable, and give the workers a role with READWRITE on the lock prefix only",
		Source: "etcd, Role-based access control: " + docsURL + "op-guide/authentication/rbac/",
		Eval:   checkAuth,
	},
}

type cluster struct {
	client *clientv3.Client
	target connect.Target
}

func runChecks(ctx context.Context, t connect.Target) ([]check.Result, []error) {
	client, err := dial(ctx, t, func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.MemberList(ctx) // needs no role
		return err
	})
	if err != nil {
		return check.Abort(rules, t, err)
	}
	defer client.Close()
	return check.Apply(ctx, rules, check.Subject[cluster]{Where: check.Where(t), Value: cluster{client, t}}), nil
}

func checkMembers(ctx context.Context, c cluster) check.Verdict {
	list, err := c.client.MemberList(ctx)
	if err != nil {
		return check.Skipf("cannot list the members: %v", err)
	}
	voters := 0
	for _, m := range list.Members {
		if !m.IsLearner {
			voters++
		}
	}
	return check.ClusterSize(voters, "member")
}

func checkHealth(ctx context.Context, c cluster) check.Verdict {
	endpoints := c.client.Endpoints()
	problems := make([]string, len(endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range endpoints {
		wg.Go(func() { problems[i] = c.memberProblem(ctx, endpoint) })
	}
	wg.Wait()
	if problems = slices.DeleteFunc(problems, func(p string) bool { return p == "" }); len(problems) > 0 {
		return check.Failf("%s", strings.Join(problems, "; "))
	}
	return check.Passf("%s responded, with a leader and no alarms", check.Count(len(endpoints), "endpoint"))
}

// memberProblem describes what is wrong with a member, or returns "" if it is healthy.
func (c cluster) memberProblem(ctx context.Context, endpoint string) string {
	ctx, cancel := context.WithTimeout(ctx, connect.Timeout)
	defer cancel()
	// Dial first: the etcd client would retry a refused connection until the deadline.
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return endpoint + " is unreachable"
	}
	_ = conn.Close()
	switch status, err := c.client.Status(ctx, endpoint); {
	case err != nil:
		return endpoint + " is unreachable"
	case len(status.Errors) > 0:
		return endpoint + " reports " + strings.Join(status.Errors, ", ")
	case status.Leader == 0:
		return endpoint + " has no leader"
	}
	return ""
}

func checkVersion(ctx context.Context, c cluster) check.Verdict {
	coordinator, err := etcdlock.New(c.client)
	if err != nil {
		return check.Skipf("%v", err)
	}
	switch bugs, err := coordinator.Check(ctx); {
	case err != nil:
		return check.Skipf("cannot read the version: %v", err)
	case len(bugs) > 0:
		return check.Failf("%s", strings.Join(bugs, "; "))
	}
	return check.Passf("the version has no known lease bugs")
}

func checkAuth(ctx context.Context, c cluster) check.Verdict {
	anonymous, err := NewClient(c.target.WithUser(nil))
	if err == nil {
		defer anonymous.Close()
		_, err = anonymous.Get(ctx, "piton/", clientv3.WithCountOnly())
	}
	switch {
	case err == nil:
		return check.Failf("the server accepts requests without a user")
	case connect.Mentions(err, "user name is empty", "permission denied"):
		return check.Passf("the server requires authentication")
	}
	return check.Skipf("a request without a user failed: %v", err)
}
