package redis

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/pitonlock/piton/internal/check"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/redis/go-redis/v9"
)

const docsURL = "https://redis.io/docs/latest/"

// serverRules are applied to every primary of a deployment.
var serverRules = []check.Rule[server]{
	{
		ID: "redis-eviction", Item: "E1", Severity: check.Error, Setting: "maxmemory-policy",
		Title:  "the server may evict held locks",
		Impact: "a full server can evict a held lock and grant it to a second worker",
		Interleaving: []string{
			"A  SET lock A NX PX 30000, and works",
			"   the server is full, and evicts the lock of A",
			"B  SET lock B NX PX 30000: both work",
		},
		Fix:       "CONFIG SET maxmemory-policy noeviction, and set it in redis.conf; or use a dedicated Redis for locks",
		Source:    "Redis, Key eviction: " + docsURL + "develop/reference/eviction/",
		Privilege: "+info",
		Eval:      checkEviction,
	},
	{
		ID: "redis-persistence", Item: "E2", Severity: check.Warning, Setting: "appendonly",
		Title:     "a restart loses locks",
		Impact:    "a restart loses held locks and recent tokens, which allows a second holder",
		Fix:       "CONFIG SET appendonly yes, and set it in redis.conf",
		Source:    "Redis, Persistence: " + docsURL + "operate/oss_and_stack/management/persistence/",
		Privilege: "+info",
		Eval:      checkPersistence,
	},
	{
		ID: "redis-fsync", Item: "E2", Severity: check.Warning, Setting: "appendfsync",
		Title:     "a power failure loses recent locks",
		Impact:    "a power failure loses recent locks and tokens, which allows a second holder",
		Fix:       "CONFIG SET appendfsync always, and set it in redis.conf; or delay the restart by the longest TTL",
		Source:    "Redis, Distributed locks, crash recovery and fsync: " + docsURL + "develop/clients/patterns/distributed-locks/",
		Privilege: "+info +config|get",
		Eval:      checkFsync,
	},
	{
		ID: "redis-role", Item: "E3", Severity: check.Error, Setting: "role",
		Title:     "the server is a replica",
		Impact:    "a replica lags and discards its own writes when it resyncs, which allows a second holder",
		Fix:       "use the primary or its Sentinels",
		Source:    "Redis, Replication: " + docsURL + "operate/oss_and_stack/management/replication/",
		Privilege: "+info",
		Eval:      checkRole,
	},
	{
		ID: "redis-replicas", Item: "E3", Severity: check.Warning, Setting: "min-replicas-to-write",
		Title:     "a partitioned primary keeps granting locks",
		Impact:    "a partitioned primary and its promoted replica can grant the same lock",
		Fix:       "CONFIG SET min-replicas-to-write 1 on all servers, and set it in redis.conf; see also min-replicas-max-lag",
		Source:    "Redis, Replication: " + docsURL + "operate/oss_and_stack/management/replication/",
		Privilege: "+info +config|get",
		Eval:      checkMinReplicas,
	},
	{
		ID: "redis-successor", Item: "E3", Severity: check.Warning, Setting: "replicas",
		Title:     "a replica has weaker settings than its primary",
		Impact:    "after a failover, locks can be evicted or lost in a restart",
		Fix:       "give all servers the same configuration: maxmemory-policy noeviction, appendonly yes",
		Source:    "Redis, Replication: " + docsURL + "operate/oss_and_stack/management/replication/",
		Privilege: "+info",
		Eval:      checkReplicaSettings,
	},
	{
		ID: "redis-wait", Item: "E3", Severity: check.Note, Setting: "WAIT",
		Title:     "a failover loses recent locks",
		Impact:    "locks are granted before they are replicated, so a failover allows a second holder",
		Fix:       "fence the storage (piton guard install); WAIT 1 100 after acquiring, on the same connection, only lowers the risk",
		Source:    "Redis, WAIT: " + docsURL + "commands/wait/",
		Privilege: "+info",
		Eval:      checkWait,
	},
	{
		ID: "redis-access", Item: "E8", Severity: check.Note, Setting: "requirepass",
		Title:  "anyone on the network can delete locks",
		Impact: "anyone who can reach the port can delete a held lock",
		Fix:    "give the workers an ACL user (see docs/backends/redis.md), and disable the default user or give it a password",
		Source: "Redis, ACL: " + docsURL + "operate/oss_and_stack/management/security/acl/",
		Eval:   checkAuth,
	},
}

func checkEviction(_ context.Context, s server) check.Verdict {
	policy := s.info["maxmemory_policy"]
	switch evicted := s.info["evicted_keys"]; {
	case policy == "":
		return check.Skipf("INFO does not report maxmemory_policy; check your provider's console")
	case policy == "noeviction":
		return check.Passf("maxmemory-policy is noeviction")
	case s.info["maxmemory"] == "0":
		return check.Failf("maxmemory-policy is %s, although maxmemory is not set", policy).WithSeverity(check.Note)
	case evicted != "0" && evicted != "":
		return check.Failf("maxmemory-policy is %s, and %s keys were evicted since startup", policy, evicted)
	}
	return check.Failf("maxmemory-policy is %s", policy)
}

func checkPersistence(_ context.Context, s server) check.Verdict {
	if s.info["aof_enabled"] == "1" {
		return check.Passf("appendonly is yes")
	}
	return check.Failf("appendonly is no")
}

func checkFsync(ctx context.Context, s server) check.Verdict {
	if s.info["aof_enabled"] != "1" {
		return check.Skipf("there is no append-only file")
	}
	fsync, err := s.config(ctx, "appendfsync")
	switch {
	case err != nil:
		return check.Skipf("%v", err)
	case fsync == "everysec": // loses only about a second
		return check.Failf("appendfsync is everysec").WithSeverity(check.Note)
	}
	return check.Setting("appendfsync", fsync, fsync == "always")
}

func checkRole(_ context.Context, s server) check.Verdict {
	if s.info["role"] == "slave" {
		return check.Failf("the server is a replica of %s:%s", s.info["master_host"], s.info["master_port"])
	}
	return check.Passf("the server is a primary")
}

func checkMinReplicas(ctx context.Context, s server) check.Verdict {
	if s.replicas() == 0 {
		return check.Passf("the server has no replicas")
	}
	minimum, err := s.config(ctx, "min-replicas-to-write")
	switch {
	case err != nil:
		return check.Skipf("%v", err)
	case minimum == "0":
		return check.Failf("min-replicas-to-write is 0 on a server with %s", check.Count(s.replicas(), "replica"))
	}
	return check.Passf("min-replicas-to-write is %s", minimum)
}

// checkReplicaSettings connects to each replica with the credentials of the primary.
func checkReplicaSettings(ctx context.Context, s server) check.Verdict {
	if s.replicas() == 0 {
		return check.Passf("the server has no replicas")
	}
	var weaker []string
	for i := range s.replicas() {
		opts := *s.client.Options()
		opts.Addr = s.replicaAddr(i)
		opts.Dialer = nil // a Sentinel client's dialer always connects to the primary
		replica := server{client: redis.NewClient(&opts)}
		err := replica.loadInfo(ctx)
		_ = replica.client.Close()
		if err != nil {
			return check.Skipf("cannot query the replica %s: %v", opts.Addr, err)
		}
		if policy := replica.info["maxmemory_policy"]; policy != "noeviction" && s.info["maxmemory_policy"] == "noeviction" {
			weaker = append(weaker, fmt.Sprintf("maxmemory-policy is %s on the replica %s", policy, opts.Addr))
		}
		if replica.info["aof_enabled"] == "0" && s.info["aof_enabled"] == "1" {
			weaker = append(weaker, "appendonly is no on the replica "+opts.Addr)
		}
	}
	if len(weaker) > 0 {
		return check.Failf("%s", strings.Join(weaker, "; "))
	}
	return check.Passf("the replicas are as durable as the primary")
}

func checkWait(_ context.Context, s server) check.Verdict {
	switch {
	case s.replicas() == 0:
		return check.Passf("the server has no replicas")
	case s.info["cmdstat_wait"] != "":
		return check.Passf("clients use WAIT")
	}
	return check.Failf("the server has %s, and no client has used WAIT since startup", check.Count(s.replicas(), "replica"))
}

func checkAuth(ctx context.Context, s server) check.Verdict {
	opts := *s.client.Options()
	opts.Username, opts.Password = "", ""
	anonymous := redis.NewClient(&opts)
	defer anonymous.Close()
	err := anonymous.Ping(ctx).Err()
	switch {
	case err == nil:
		return check.Failf("the server accepts commands without a password")
	case connect.Mentions(err, "NOAUTH", "NOPERM"):
		return check.Passf("the server requires a password")
	}
	return check.Skipf("connecting without a password failed: %v", err)
}

// A server is one Redis process and its INFO fields.
type server struct {
	client *redis.Client
	info   map[string]string
}

func (s *server) loadInfo(ctx context.Context) error {
	s.info = map[string]string{}
	for _, sections := range [][]string{nil, {"commandstats"}} {
		text, err := s.client.Info(ctx, sections...).Result()
		switch {
		case connect.Mentions(err, "NOPERM"):
			return s.permissionError("INFO", "+info")
		case err != nil:
			return err
		}
		for line := range strings.Lines(text) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
				s.info[name] = value
			}
		}
	}
	return nil
}

func (s *server) replicas() int {
	n, _ := strconv.Atoi(s.info["connected_slaves"])
	return n
}

// replicaAddr parses an INFO line such as "slave0:ip=10.0.0.2,port=6379,state=online".
func (s *server) replicaAddr(i int) string {
	fields := map[string]string{}
	for field := range strings.SplitSeq(s.info[fmt.Sprint("slave", i)], ",") {
		name, value, _ := strings.Cut(field, "=")
		fields[name] = value
	}
	return net.JoinHostPort(fields["ip"], fields["port"])
}

func (s *server) config(ctx context.Context, name string) (string, error) {
	values, err := s.client.ConfigGet(ctx, name).Result()
	value, found := values[name]
	switch {
	case connect.Mentions(err, "NOPERM"):
		return "", s.permissionError("CONFIG GET", "+config|get")
	case connect.Mentions(err, "unknown command"), err == nil && !found:
		return "", fmt.Errorf("the server does not report %s; check your provider's console", name)
	case err != nil:
		return "", fmt.Errorf("cannot read %s: %w", name, err)
	}
	return value, nil
}

func (s *server) permissionError(command, aclRule string) error {
	user := cmp.Or(s.client.Options().Username, "default")
	return fmt.Errorf("the user %s may not run %s; ACL SETUSER %s %s", user, command, user, aclRule)
}
