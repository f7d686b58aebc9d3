package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/redis/go-redis/v9"
)

func init() {
	check.Register("Redis", runChecks, check.Describe(serverRules), check.Describe(sentinelRules), check.Describe(clusterRules))
	check.Register("Redlock", runRedlockChecks, check.Describe(redlockRules))
}

var clusterRules = []check.Rule[deployment]{
	{
		ID: "redis-cluster", Item: "E3", Severity: check.Warning, Setting: "CLUSTER INFO",
		Title:     "the Cluster cannot survive the failure of a primary",
		Impact:    "locks are unavailable now, or will be when a primary fails",
		Fix:       "run at least three primaries, each with a replica, and make sure that cluster_state is ok",
		Source:    "Redis, Scale with Redis Cluster: " + docsURL + "operate/oss_and_stack/management/scaling/",
		Privilege: "+cluster|info",
		Eval:      checkCluster,
	},
}

var sentinelRules = []check.Rule[deployment]{
	{
		ID: "redis-sentinel", Item: "E3", Severity: check.Warning, Setting: "SENTINEL MASTER",
		Title:     "the Sentinels cannot replace the primary",
		Impact:    "a failed primary may not be replaced, leaving locks unavailable",
		Fix:       "run at least three Sentinels on separate machines with a majority quorum, and list them all in the URL",
		Source:    "Redis, High availability with Redis Sentinel: " + docsURL + "operate/oss_and_stack/management/sentinel/",
		Privilege: "+sentinel|master",
		Eval:      checkSentinels,
	},
}

var redlockRules = []check.Rule[deployment]{
	{
		ID: "redlock-independence", Item: "E3", Severity: check.Warning,
		Title:     "the Redlock servers are not independent",
		Impact:    "one failure can affect several votes, so two workers can each get a majority",
		Fix:       "use three or five servers on separate machines, without replicas",
		Source:    "Redis, Distributed locks: " + docsURL + "develop/clients/patterns/distributed-locks/",
		Privilege: "+info",
		Eval:      checkIndependence,
	},
}

// A deployment is the set of servers behind one URL.
type deployment struct {
	target    connect.Target
	primaries []check.Subject[server]
}

func runChecks(ctx context.Context, t connect.Target) ([]check.Result, []error) {
	client, err := NewClient(t.URL)
	if err != nil {
		return check.Abort(serverRules, t, err)
	}
	defer client.Close()
	if err := probeAllowingReplica(ctx, t, client); err != nil {
		return check.Abort(serverRules, t, err)
	}
	d := deployment{target: t}
	if primary, ok := client.(*redis.Client); ok {
		d.primaries = []check.Subject[server]{{Where: check.Where(t), Value: server{client: primary}}}
		if topologyOf(t) == sentinel {
			return d.apply(ctx, sentinelRules)
		}
		return d.apply(ctx, nil)
	}
	var mu sync.Mutex
	err = client.(*redis.ClusterClient).ForEachMaster(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		d.primaries = append(d.primaries, nodeSubject(t, node))
		return nil
	})
	if err != nil {
		return check.Abort(serverRules, t, err)
	}
	return d.apply(ctx, clusterRules)
}

func runRedlockChecks(ctx context.Context, t connect.Target) ([]check.Result, []error) {
	clients, err := NewRedlockClients(t.URL)
	if err != nil {
		return check.Abort(serverRules, t, err)
	}
	d := deployment{t, make([]check.Subject[server], len(clients))}
	var wg sync.WaitGroup
	for i, client := range clients {
		defer client.Close()
		wg.Go(func() {
			node := nodeSubject(t, client.(*redis.Client))
			node.Err = probeAllowingReplica(ctx, connect.Target{Role: t.Role, URL: node.Where}, client)
			d.primaries[i] = node
		})
	}
	wg.Wait()
	return d.apply(ctx, redlockRules)
}

func nodeSubject(t connect.Target, node *redis.Client) check.Subject[server] {
	return check.Subject[server]{Where: nodeScheme(t) + "://" + node.Options().Addr, Value: server{client: node}}
}

// probeAllowingReplica accepts a replica, so that redis-role can report it as a finding.
func probeAllowingReplica(ctx context.Context, t connect.Target, client redis.UniversalClient) error {
	err := probeClient(ctx, t, client)
	if connect.IsURLError(err) && strings.Contains(client.Info(ctx, "replication").Val(), "role:slave") {
		return nil
	}
	return err
}

// apply applies serverRules to each primary, and then rules to the whole deployment.
func (d deployment) apply(ctx context.Context, rules []check.Rule[deployment]) (results []check.Result, problems []error) {
	slices.SortFunc(d.primaries, func(a, b check.Subject[server]) int { return cmp.Compare(a.Where, b.Where) })
	for i := range d.primaries {
		p := &d.primaries[i]
		if p.Err != nil {
			problems = append(problems, p.Err)
		} else if p.Err = p.Value.loadInfo(ctx); p.Err != nil {
			problems = append(problems, fmt.Errorf("coordinator %s: %w", p.Where, p.Err))
		}
	}
	results = check.Apply(ctx, serverRules, d.primaries...)
	whole := check.Subject[deployment]{Where: check.Where(d.target), Value: d}
	return append(results, check.Apply(ctx, rules, whole)...), problems
}

func checkCluster(ctx context.Context, d deployment) check.Verdict {
	n := len(d.primaries)
	if n == 0 {
		return check.Failf("no node has slots")
	}
	switch info, err := d.primaries[0].Value.client.ClusterInfo(ctx).Result(); {
	case err != nil:
		return check.Skipf("CLUSTER INFO: %v; ACL SETUSER NAME +cluster|info", err)
	case !strings.Contains(info, "cluster_state:ok"):
		return check.Failf("cluster_state is not ok")
	case n < 3:
		return check.Failf("the slots are on %s, too few for a failover", check.Count(n, "primary node"))
	}
	return check.Passf("cluster_state is ok, with %d primary nodes", n)
}

func checkSentinels(ctx context.Context, d deployment) check.Verdict {
	opts, err := sentinelOptions(d.target)
	if err != nil {
		return check.Skipf("%v", err)
	}
	var total, quorum int
	var errs []error
	for _, addr := range opts.SentinelAddrs {
		client := redis.NewSentinelClient(&redis.Options{
			Addr: addr, Username: opts.SentinelUsername, Password: opts.SentinelPassword,
			TLSConfig: opts.TLSConfig, ContextTimeoutEnabled: true, DialTimeout: dialTimeout,
		})
		state, err := client.Master(ctx, opts.MasterName).Result()
		_ = client.Close()
		if err != nil {
			errs = append(errs, err)
			continue
		}
		others, _ := strconv.Atoi(state["num-other-sentinels"])
		configured, _ := strconv.Atoi(state["quorum"])
		total, quorum = max(total, others+1), max(quorum, configured)
	}
	switch listed := len(opts.SentinelAddrs); {
	case len(errs) == listed:
		return check.Skipf("cannot query any Sentinel: %v", errs[0])
	case len(errs) > 0:
		return check.Failf("%d of %d Sentinels did not respond (%v)", len(errs), listed, errs[0])
	case total < 3:
		return check.Failf("%s cannot keep a majority if one fails", check.Count(total, "Sentinel"))
	case quorum > total:
		return check.Failf("the quorum is %d, and there are %d Sentinels", quorum, total)
	}
	return check.Passf("%d Sentinels, with a quorum of %d", total, quorum)
}

func checkIndependence(_ context.Context, d deployment) check.Verdict {
	byRunID := map[string]string{}
	var violations []string
	incomplete := false
	for _, p := range d.primaries {
		if p.Err != nil {
			incomplete = true
			continue
		}
		runID := p.Value.info["run_id"]
		if other, seen := byRunID[runID]; seen {
			violations = append(violations, fmt.Sprintf("%s and %s are the same server", other, p.Where))
		}
		byRunID[runID] = p.Where
		if n := p.Value.replicas(); n > 0 {
			violations = append(violations, p.Where+" has "+check.Count(n, "replica"))
		}
		if p.Value.info["role"] == "slave" {
			violations = append(violations, p.Where+" is a replica")
		}
	}
	switch {
	case len(violations) > 0:
		return check.Failf("%s", strings.Join(violations, "; "))
	case incomplete:
		return check.Skipf("some servers did not respond")
	}
	return check.Passf("%d servers without replicas", len(d.primaries))
}
