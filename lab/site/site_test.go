//go:build linux

package site

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/fault"
	pitonredis "github.com/pitonlock/piton/redis"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// What cannot be done is refused before anything is started.
func TestWhatMayBeDone(t *testing.T) {
	for _, tt := range []struct {
		coordinator, storage string
		servers              bool
		faults, refusal      string
	}{
		{"redis", "postgres", true, "evict; failover losing writes; failover losing writes; kill storage, restart empty", ""},
		{"redis", "postgres", true, "failover losing writes; skew coordinator +60s", "contradict each other"},
		{"postgres", "postgres", true, "failover losing writes; flush; failover losing writes", "write it once"},
		{"redis://h", "sqlite:///x", false, "pause worker 1; kill worker 2; flush; partition worker 1 from coordinator; hole", ""},
		{"", "", false, "pause worker 1, flush", ""},
		{"redis", "postgres", true, "pause worker 3", "there are 2 workers; write a number up to that, or --workers 3"},
		{"redis://:s3cret@h", "", false, "kill coordinator", "redis://:xxxxx@h is not the laboratory's own"},
		{"redis+cluster://h", "", false, "reset", "its servers tell clients where to go"},
		{"postgres://h/db?sslmode=verify-full", "", false, "reset", "encrypted for a name"},
		{"mysql://h/db?tls=true", "", false, "reset", "encrypted for a name"},
		{"", "", false, "hole", "the coordinator is a file"},
		{"redis", "sqlite", true, "pause storage", "the storage is a file"},
		{"etcd", "postgres", true, "evict", "etcd does not do that; redis may"},
		{"mysql", "postgres", true, "restart empty", "mysql does not do that"},
		{"zookeeper", "postgres", true, "flush", "--coordinator zookeeper: with --servers, write what shall be started: redis, redlock, etcd"},
		{"redis", "postgres://:s3cret@h/db", true, "flush", "--storage postgres://:xxxxx@h/db: with --servers"},
	} {
		plan, err := fault.Parse(tt.faults)
		if err != nil {
			t.Fatal(err)
		}
		err = Config{Coordinator: tt.coordinator, Storage: tt.storage, Servers: tt.servers, Workers: 2, Plan: plan}.Check()
		if tt.refusal == "" && err != nil || tt.refusal != "" && (err == nil || !strings.Contains(err.Error(), tt.refusal)) {
			t.Errorf("%s and %s, %s: %v; want %q", tt.coordinator, tt.storage, tt.faults, err, tt.refusal)
		}
	}
}

// Workers go to a server of the user's by its own address, for which its certificate and a file
// of passwords are, except where the connection shall be broken.
func TestTheWayOfTheUser(t *testing.T) {
	const coordinator, storage = "redis://127.0.0.1:1", "postgres://127.0.0.1:1/db"
	plan, err := fault.Parse("pause worker 1, flush, partition worker 2 from coordinator")
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(t.Context(), Config{Coordinator: coordinator, Storage: storage, Workers: 2, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Storage(1); got != storage {
		t.Errorf("the storage is at %s, want %s", got, storage)
	}
	if got := s.Coordinator(0); got != coordinator {
		t.Errorf("the laboratory, whose errors the user reads, finds the coordinator at %s, want %s", got, coordinator)
	}
	if got := s.Coordinator(1); got == coordinator {
		t.Error("nothing stands between worker 1 and the coordinator")
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// A clock that jumps again is set once more, as plans do that are repeated.
func TestAClockJumpsAgain(t *testing.T) {
	jump := fault.Fault{Kind: fault.Skew, Target: fault.Coordinator, By: time.Hour}
	s, err := Open(t.Context(), Config{Coordinator: redis, Storage: sqlite, Servers: true, Workers: 2, Plan: fault.Plan{{jump}}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	for range 2 {
		if _, err := s.Begin(jump); err != nil {
			t.Fatal(err)
		}
	}
	var now time.Time
	err = s.bench.do(func(tb servertest.TB) { now, err = s.coordinator.own.time(tb, 0) })
	if ahead := time.Until(now); err != nil || ahead < 90*time.Minute {
		t.Errorf("the clock is ahead by %v, want two hours; %v", ahead, err)
	}
}

// A partition that cuts nothing is an error, and one that does hits nobody else.
func TestAPartitionIsSeen(t *testing.T) {
	partition := fault.Fault{Kind: fault.Partition, Target: fault.Coordinator, Worker: 1}
	s, err := Open(t.Context(), Config{Coordinator: servertest.SharedRedis(t).URL(), Storage: "sqlite:///unused", Workers: 2, Plan: fault.Plan{{partition}}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}()
	ping := func(worker int, limit time.Duration) error {
		client, err := pitonredis.NewClient(s.Coordinator(worker))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return client.Ping(ctx).Err()
	}
	for _, sent := range []bool{false, true} {
		end, err := s.Begin(partition)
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
