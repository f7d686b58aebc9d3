//go:build linux

// Package peers has the locks that are measured beside Piton in the same laboratory, each
// used as its own documentation tells: its renewal, its signal of loss, and its number, which
// the storage compares, where it has one. It is a module of its own, never released, so that
// piton does not require their libraries.
package peers

import (
	"github.com/pitonlock/piton/lab"
)

// The peers, as protections of the laboratory.
const (
	Redsync       lab.Protection = "redsync"
	Redislock     lab.Protection = "redislock"
	Etcd          lab.Protection = "etcd"
	EtcdCompare   lab.Protection = "etcd, compared"
	Consul        lab.Protection = "consul"
	ConsulCompare lab.Protection = "consul, compared"
)

// All is what a worker brings along.
var All = []lab.Peer{
	{Name: Redsync, Open: openRedsync},
	{Name: Redislock, Open: openRedislock},
	{Name: Etcd, Open: openEtcd},
	{Name: EtcdCompare, Open: openEtcd, Compare: true},
	{Name: Consul, Open: openConsul},
	{Name: ConsulCompare, Open: openConsul, Compare: true},
}
