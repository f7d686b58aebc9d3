package consul

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/consul/consullock"
	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
)

func init() { check.Register("Consul", runChecks, check.Describe(rules)) }

const (
	docsURL       = "https://developer.hashicorp.com/consul/docs/"
	agentRead     = `agent_prefix "" read`
	defaultMinTTL = 10 * time.Second // Consul's default session_ttl_min
)

var rules = []check.Rule[agent]{
	{
		ID: "consul-memory", Item: "E2", Severity: check.Warning, Setting: "data_dir",
		Title:     "a restart loses locks",
		Impact:    "a second worker can get a lock while the first is still writing",
		Fix:       "run Consul with -server and -data-dir, and without -dev",
		Source:    "Consul, Agent configuration: " + docsURL + "agent/config/config-files",
		Privilege: agentRead,
		Eval:      checkPersistence,
	},
	{
		ID: "consul-servers", Item: "E3", Severity: check.Warning, Setting: "servers",
		Title:  "the cluster cannot survive the failure of a server",
		Impact: "without a majority, no lock can be acquired or renewed",
		Fix:    "run three or five servers on separate machines",
		Source: "Consul, Concepts: " + docsURL + "concept",
		Eval:   checkServers,
	},
	{
		ID: "consul-leader", Item: "E3", Severity: check.Warning, Setting: "consistency",
		Title:  "the cluster has no leader",
		Impact: "no lock can be acquired or renewed, and reads may be stale",
		Fix:    "start the missing servers and check the network between them; read locks with ?consistent",
		Source: "Consul, Consistency modes: https://developer.hashicorp.com/consul/api-docs/features/consistency",
		Eval:   checkLeader,
	},
	{
		ID: "consul-ttl", Item: "E4", Severity: check.Note, Setting: "session_ttl_min",
		Title:     "sessions may expire while their holder is running",
		Impact:    "such a short session can expire during a leader election or a brief pause",
		Fix:       "keep session_ttl_min at 10s or more on all servers",
		Source:    "Consul, Agent configuration: " + docsURL + "agent/config/config-files",
		Privilege: agentRead,
		Eval:      checkMinTTL,
	},
	{
		ID: "consul-endless", Item: "E4", Severity: check.Warning, Setting: "TTL",
		Title:     "a frozen holder keeps its lock forever",
		Impact:    "a frozen process on a healthy machine never loses its lock",
		Fix:       "create sessions with a TTL, and renew them",
		Source:    "Consul, Sessions: " + docsURL + "automate/session",
		Privilege: `session_prefix "" read`,
		Eval:      checkSessionTTLs,
	},
	{
		ID: "consul-lock-delay", Item: "E4", Severity: check.Warning, Setting: "LockDelay",
		Title:     "the next holder may start while the previous one is writing",
		Impact:    "the next holder starts as soon as the session ends, while the previous one may be writing",
		Fix:       "fence the storage (piton guard install), or keep the 15s lock-delay, which covers shorter pauses",
		Source:    "Consul, Sessions: " + docsURL + "automate/session",
		Privilege: `session_prefix "" read`,
		Eval:      checkLockDelays,
	},
	{
		ID: "consul-access", Item: "E8", Severity: check.Note, Setting: "acl",
		Title:     "anyone on the network can delete locks",
		Impact:    "anyone who can reach an agent can delete a held lock or destroy its session",
		Fix:       `set acl { enabled = true, default_policy = "deny" } on all agents, with a token for the workers`,
		Source:    "Consul, ACL parameters: " + docsURL + "reference/agent/configuration-file/acl",
		Privilege: agentRead,
		Eval:      checkACLs,
	},
}

// An agent holds what several rules need from the Consul agent.
type agent struct {
	client      *api.Client
	config      agentConfig
	configErr   error
	sessions    []*api.SessionEntry
	sessionsErr error
}

type agentConfig struct {
	SessionTTLMin       string
	ACLsEnabled         bool
	ACLDefaultPolicy    string
	ACLResolverSettings struct{ ACLDefaultPolicy string } // since Consul 1.11
}

func runChecks(ctx context.Context, t connect.Target) ([]check.Result, []error) {
	client, cfg, err := newClient(t)
	if err != nil {
		return check.Abort(rules, t, err)
	}
	defer cfg.Transport.CloseIdleConnections()
	err = t.Probe(ctx, serverOf(cfg), func(ctx context.Context) error {
		_, err := client.Status().LeaderWithQueryOptions(new(api.QueryOptions).WithContext(ctx))
		return err
	})
	if err != nil {
		return check.Abort(rules, t, err)
	}
	var self struct{ DebugConfig agentConfig }
	_, err = client.Raw().Query("/v1/agent/self", &self, new(api.QueryOptions).WithContext(ctx))
	a := agent{client: client, config: self.DebugConfig, configErr: err}
	if a.sessions, _, err = client.Session().List(consistentRead(ctx)); err != nil {
		a.sessionsErr = errors.New(strings.TrimSpace(err.Error()))
	}
	return check.Apply(ctx, rules, check.Subject[agent]{Where: check.Where(t), Value: a}), nil
}

func checkPersistence(ctx context.Context, a agent) check.Verdict {
	coordinator, err := consullock.New(a.client)
	if err != nil {
		return check.Skipf("%v", err)
	}
	switch warnings, err := coordinator.Check(ctx); {
	case err != nil:
		return unreadableConfig(err)
	case len(warnings) > 0:
		return check.Failf("%s", strings.Join(warnings, "; "))
	}
	return check.Passf("the agent keeps its data on disk")
}

func checkServers(ctx context.Context, a agent) check.Verdict {
	servers, err := a.client.Status().PeersWithQueryOptions(new(api.QueryOptions).WithContext(ctx))
	if err != nil {
		return check.Skipf("cannot list the servers: %v", err)
	}
	return check.ClusterSize(len(servers), "server")
}

func checkLeader(_ context.Context, a agent) check.Verdict {
	if a.sessionsErr != nil {
		return check.Failf("a consistent read failed (%v)", a.sessionsErr)
	}
	return check.Passf("a consistent read succeeded")
}

func checkMinTTL(_ context.Context, a agent) check.Verdict {
	if a.configErr != nil {
		return unreadableConfig(a.configErr)
	}
	ttl, err := time.ParseDuration(a.config.SessionTTLMin)
	if err != nil {
		return check.Skipf("the agent does not report session_ttl_min; check its configuration")
	}
	ttl = cmp.Or(ttl, defaultMinTTL)
	return check.Setting("session_ttl_min", ttl.String(), ttl >= defaultMinTTL)
}

func checkSessionTTLs(_ context.Context, a agent) check.Verdict {
	// A custom health check can also end a session. serfHealth only watches the machine.
	isCustom := func(id string) bool { return id != "serfHealth" }
	return a.requireOfSessions("TTL", func(s *api.SessionEntry) bool {
		return s.TTL != "" || len(s.ServiceChecks) > 0 || slices.ContainsFunc(slices.Concat(s.NodeChecks, s.Checks), isCustom)
	})
}

func checkLockDelays(_ context.Context, a agent) check.Verdict {
	return a.requireOfSessions("lock-delay", func(s *api.SessionEntry) bool { return s.LockDelay > 0 })
}

// requireOfSessions fails on the first session that lacks a property. It exempts Piton's own
// sessions, which rely on fencing instead.
func (a agent) requireOfSessions(property string, has func(*api.SessionEntry) bool) check.Verdict {
	checked := 0
	for _, s := range a.sessions {
		if strings.HasPrefix(s.Name, "piton ") {
			continue
		}
		if !has(s) {
			return check.Failf("session %q on node %s has no %s", s.Name, s.Node, property)
		}
		checked++
	}
	switch {
	case a.sessionsErr != nil:
		return check.Skipf("cannot list the sessions: %v", a.sessionsErr)
	case len(a.sessions) == 0:
		return check.Skipf(`no sessions are visible; retry while locks are held, with session_prefix "" { policy = "read" }`)
	case checked == 0:
		return check.Passf("all sessions belong to Piton")
	}
	return check.Passf("%s with a %s", check.Count(checked, "session"), property)
}

func checkACLs(_ context.Context, a agent) check.Verdict {
	switch {
	case a.configErr != nil:
		return unreadableConfig(a.configErr)
	case !a.config.ACLsEnabled:
		return check.Failf("ACLs are disabled")
	case a.config.ACLDefaultPolicy == "allow", a.config.ACLResolverSettings.ACLDefaultPolicy == "allow":
		return check.Failf("the default ACL policy is allow")
	}
	return check.Passf("the default ACL policy is deny")
}

func unreadableConfig(err error) check.Verdict {
	if connect.Mentions(err, "Permission denied", "ACL") {
		return check.Skipf(`cannot read the agent's configuration; the ACL token needs agent_prefix "" { policy = "read" }`)
	}
	return check.Skipf("cannot read the agent's configuration: %v", err)
}
