// Package peers adapts third-party locks to the lab, for comparison with Piton. Each is used as
// its documentation recommends. This is a separate, unreleased module so that Piton does not
// depend on those libraries.
package peers

import "github.com/pitonlock/piton/lab"

// The protections. With the Compare variants, storage also compares the lock's token.
const (
	Redsync       lab.Protection = "redsync"
	Redislock     lab.Protection = "redislock"
	Etcd          lab.Protection = "etcd"
	EtcdCompare   lab.Protection = "etcd, compared"
	Consul        lab.Protection = "consul"
	ConsulCompare lab.Protection = "consul, compared"
)

// All lists the peers to pass to lab.WorkerMain.
var All = []lab.Peer{
	{Name: Redsync, Open: openRedsync},
	{Name: Redislock, Open: openRedislock},
	{Name: Etcd, Open: openEtcd},
	{Name: EtcdCompare, Open: openEtcd, Compare: true},
	{Name: Consul, Open: openConsul},
	{Name: ConsulCompare, Open: openConsul, Compare: true},
}
