//go:build linux

package lab

import (
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/fault"
	"github.com/pitonlock/piton/lab/internal/history"
)

// Each failure can be brought about, and hits at least one system.
func TestFailures(t *testing.T) {
	for _, f := range Failures {
		if got := f.plan().String(); got != f.Faults && !strings.Contains(f.Faults, "60s") {
			t.Errorf("%s: %q is read as %q", f.Name, f.Faults, got)
		}
		c := Campaign{Trial: Trial{Coordinator: "redis", Storage: "postgres", Servers: true, Workers: 3}}
		if err := c.Plays(f); err != nil {
			t.Errorf("%s: %v", f.Name, err)
		}
	}
}

// A late write gets through without protection, and not through Piton, whatever the workers
// do, on servers of their own and on given ones.
func TestTrials(t *testing.T) {
	redis, postgres := servertest.SharedRedis(t).URL(), servertest.SharedPostgres(t).NewDatabase(t).URL()
	for _, tt := range []struct {
		workload             Workload
		coordinator, storage string
		servers              bool
		faults               string
	}{
		{Counter, "", "", false, "pause worker 1, flush"},
		{Transfers, redis, postgres, false, "partition worker 1 from coordinator"},
		{List, "redis", "sqlite", true, "restart empty; failover losing writes"},
	} {
		t.Run(string(tt.workload), func(t *testing.T) {
			t.Parallel()
			c := Campaign{
				Trial:       Trial{Coordinator: tt.coordinator, Storage: tt.storage, Servers: tt.servers, Workload: tt.workload, Workers: 3, Seed: 1},
				Failures:    []Failure{{Name: "faults", Faults: tt.faults}},
				Protections: []Protection{None, Sealed}, Progress: func(line string) { t.Log(line) },
			}
			own := config(t)
			c.Worker, c.WorkerEnv = own.Worker, own.WorkerEnv
			found, err := c.Run(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if found.Verdict != Protected {
				t.Errorf("%s: %s", found.Verdict, found.Reason)
			}
			expectLaws(t, found)
			if tt.storage == postgres {
				expectNothing(t, postgres)
				for _, left := range traces(t, redis) {
					t.Errorf("left in the coordinator: %s", left)
				}
			}
		})
	}
}

// When all workers stand still, no other one's write is waited for.
func TestACrewThatStandsStill(t *testing.T) {
	t.Parallel()
	plan, err := fault.Parse("pause worker 1, pause worker 2")
	if err != nil {
		t.Fatal(err)
	}
	own := config(t)
	o, err := Trial{Protection: Sealed, Workload: Counter, Workers: 2, Faults: plan, TTL: 2 * time.Second, Worker: own.Worker, WorkerEnv: own.WorkerEnv}.Play(t.Context())
	if err != nil || len(o.Problems) > 0 {
		t.Fatal(err, o)
	}
	began := map[string]time.Duration{}
	for _, e := range o.History {
		switch e.Kind {
		case history.FaultBegins:
			began[e.Call] = e.At
		case history.FaultEnds:
			if took := e.At - began[e.Call]; took >= patience*o.TTL {
				t.Errorf("%s took %v; want %v, and no wait for others", e.Text, took, leases*o.TTL)
			}
		}
	}
}

// expectLaws sees that the laws were put to the test. Of two that is left to chance: whether
// a worker hears of its loss before the storage refuses it, and what the next token would be.
func expectLaws(t *testing.T, found *Findings) {
	t.Helper()
	for _, tried := range found.Tried {
		t.Logf("%s: %+v in %v", tried.Protection, tried.Counts(), tried.Took)
		for _, f := range tried.Findings {
			if tried.Trial.Protection == Sealed && f.Verdict == history.Undecided && f.Law != "TokenHeals" && f.Law != "LostIsFinal" {
				t.Errorf("%s under sealed: %s", f.Law, f.Reason)
			}
		}
	}
}
