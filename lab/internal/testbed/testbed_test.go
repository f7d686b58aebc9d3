//go:build unix

package testbed

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/fault"
	pitonredis "github.com/pitonlock/piton/redis"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

func TestValidate(t *testing.T) {
	for _, tt := range []struct {
		coordinator, storage string
		servers              bool
		faults, wantErr      string
	}{
		{"redis", "postgres", true, "evict; failover losing writes; failover losing writes; kill storage, restart empty", ""},
		{"redis", "postgres", true, "failover losing writes; skew coordinator +60s", "cannot be combined"},
		{"postgres", "postgres", true, "failover losing writes; flush; failover losing writes", "only once"},
		{"redis://h", "sqlite:///x", false, "pause worker 1; kill worker 2; flush; partition worker 1 from coordinator; hole", ""},
		{"", "", false, "pause worker 1, flush", ""},
		{"redis", "postgres", true, "pause worker 3", "there are only 2 workers; use --workers 3"},
		{"redis://:s3cret@h", "", false, "kill coordinator", "redis://:xxxxx@h is your own server"},
		{"redis+cluster://h", "", false, "reset", "cannot proxy"},
		{"postgres://h/db?sslmode=verify-full", "", false, "reset", "cannot proxy"},
		{"mysql://h/db?tls=true", "", false, "reset", "cannot proxy"},
		{"", "", false, "hole", "the coordinator is a file"},
		{"redis", "sqlite", true, "pause storage", "the storage is a file"},
		{"etcd", "postgres", true, "evict", "etcd does not support it; use redis"},
		{"mysql", "postgres", true, "restart empty", "mysql does not support it"},
		{"zookeeper", "postgres", true, "flush", "--coordinator zookeeper: with --servers, use one of redis, redlock, etcd"},
		{"redis", "postgres://:s3cret@h/db", true, "flush", "--storage postgres://:xxxxx@h/db: with --servers"},
	} {
		plan, err := fault.Parse(tt.faults)
		if err != nil {
			t.Fatal(err)
		}
		err = Config{Coordinator: tt.coordinator, Storage: tt.storage, Servers: tt.servers, Workers: 2, Plan: plan}.Validate()
		if tt.wantErr == "" && err != nil || tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr)) {
			t.Errorf("%s and %s, %s: %v; want %q", tt.coordinator, tt.storage, tt.faults, err, tt.wantErr)
		}
	}
}

func TestProxiesOnlyForNetworkFaults(t *testing.T) {
	const coordinator, storage = "redis://127.0.0.1:1", "postgres://127.0.0.1:1/db"
	plan, err := fault.Parse("pause worker 1, flush, partition worker 2 from coordinator")
	if err != nil {
		t.Fatal(err)
	}
	b, err := Open(t.Context(), Config{Coordinator: coordinator, Storage: storage, Workers: 2, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	if got := b.Storage(1); got != storage {
		t.Errorf("the storage is at %s, want %s", got, storage)
	}
	if got := b.Coordinator(0); got != coordinator {
		t.Errorf("the lab, whose errors the user reads, finds the coordinator at %s, want %s", got, coordinator)
	}
	if got := b.Coordinator(1); got == coordinator {
		t.Error("nothing stands between worker 1 and the coordinator")
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}

func TestSkewAccumulates(t *testing.T) {
	jump := fault.Fault{Kind: fault.Skew, Target: fault.Coordinator, By: time.Hour}
	b, err := Open(t.Context(), Config{Coordinator: redis, Storage: sqlite, Servers: true, Workers: 2, Plan: fault.Plan{{jump}}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}()
	for range 2 {
		if _, err := b.Inject(jump); err != nil {
			t.Fatal(err)
		}
	}
	var now time.Time
	err = b.harness.do(func(tb servertest.TB) { now, err = b.coordinator.managed.wallTime(tb, 0) })
	if clockOffset := time.Until(now); err != nil || clockOffset < 90*time.Minute {
		t.Errorf("the clock is ahead by %v, want two hours; %v", clockOffset, err)
	}
}

// A partition affects only its worker, and is an error if it blocked no traffic.
func TestPartition(t *testing.T) {
	partition := fault.Fault{Kind: fault.Partition, Target: fault.Coordinator, Worker: 1}
	b, err := Open(t.Context(), Config{Coordinator: servertest.SharedRedis(t).URL(), Storage: "sqlite:///unused", Workers: 2, Plan: fault.Plan{{partition}}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}()
	ping := func(worker int, limit time.Duration) error {
		client, err := pitonredis.NewClient(b.Coordinator(worker))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return client.Ping(ctx).Err()
	}
	for _, sent := range []bool{false, true} {
		end, err := b.Inject(partition)
		if err != nil {
			t.Fatal(err)
		}
		if err := ping(2, time.Minute); err != nil {
			t.Errorf("worker 2 is cut off, too: %v", err)
		}
		if sent && ping(1, 200*time.Millisecond) == nil {
			t.Error("worker 1 is not cut off")
		}
		if err := end(); (err == nil) != sent {
			t.Errorf("worker 1 had sent something: %v; the end says %v", sent, err)
		}
	}
	if err := ping(1, time.Minute); err != nil {
		t.Errorf("after the partition: %v", err)
	}
}
