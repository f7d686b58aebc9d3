package etcdlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestConformance(t *testing.T) {
	admin, server := startParallel(t)
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) { return connect(server.Addr()) },
		Wipe: func(ctx context.Context) error {
			_, err := admin.etcd.Delete(ctx, "piton/", clientv3.WithPrefix())
			return err
		},
		Leftovers:   admin.PermanentKeys,
		TTL:         time.Second, // etcd's minimum
		ExpiryDelay: time.Second,
	})
}

var backend = Backend{
	Start:   func(t *testing.T) *servertest.Server { return servertest.StartEtcd(t).Server },
	Connect: func(t *testing.T, addr string) Client { return open(t, addr) },
	Requests: map[string][]string{
		"acquire": {Txn, Create, Txn},
		"join":    {Txn, Create, Txn},
		"claim":   {Txn},
		"renew":   {Get},
		"release": {Txn, Revoke},
	},
	HandOffRequests: 11,
	HandOffWrites:   4,
	PollDelay:       20 * time.Second,
	DerivedLeaseID:  true,
}

func TestRaftKV(t *testing.T) { Run(t, backend) }

func TestLongRaftKV(t *testing.T) { RunLong(t, backend) }
