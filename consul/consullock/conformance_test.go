package consullock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	runConformance(t, servertest.StartConsul(t))
}

func TestLongConformanceOnCluster(t *testing.T) {
	t.Parallel()
	// With Consul's default Raft timing, a busy machine causes no elections.
	cluster := servertest.StartConsulCluster(t, "-hcl", "performance { raft_multiplier = 5 }")
	runConformance(t, cluster.Members[0], cluster.Members[1])
}

// runConformance spreads the suite's clients over the given agents.
func runConformance(t *testing.T, agents ...*servertest.Consul) {
	admin := open(t, agents[0].Addr())
	var n atomic.Int64
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) {
			return connect(agents[int(n.Add(1))%len(agents)].Addr())
		},
		Wipe: func(ctx context.Context) error {
			_, err := admin.consul.KV().DeleteTree("piton/", new(api.WriteOptions).WithContext(ctx))
			return err
		},
		Leftovers:   admin.PermanentKeys,
		TTL:         time.Second, // the test servers' session_ttl_min
		DoubleTTL:   true,
		ExpiryDelay: time.Second,
	})
}

var backend = Backend{
	Start:   func(t *testing.T) *servertest.Server { return servertest.StartConsul(t).Server },
	Connect: func(t *testing.T, addr string) Client { return open(t, addr) },
	Requests: map[string][]string{
		"acquire": {Txn, Create, Txn},
		"join":    {Txn, Create, Txn, Txn},
		"claim":   {Txn, Renew, Txn},
		"renew":   {Get, Renew},
		"release": {Get, Revoke},
	},
	HandOffRequests: 20,
	HandOffWrites:   3,
	TokenSlack:      10, // Consul's own writes advance the index too
	PollDelay:       5 * time.Second,
}

func TestRaftKV(t *testing.T) { Run(t, backend) }

func TestLongRaftKV(t *testing.T) { RunLong(t, backend) }
