//go:build unix

package lab

import (
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/history"
)

func TestDefaultServersSupportAllScenarios(t *testing.T) {
	c := faultConfig()
	c.Servers, c.Coordinator, c.Storage, c.Scenarios = true, "redis", "postgres", FaultScenarios
	must(t, c.Validate())
}

func TestLongFaultScenarios(t *testing.T) {
	t.Parallel()
	redisURL, postgresURL := servertest.StartRedis(t).URL(), servertest.SharedPostgres(t).NewDatabase(t).URL()
	for _, tt := range []struct {
		workload             Workload
		coordinator, storage string
		servers              bool
		faults               string
	}{
		{Counter, "", "", false, "pause worker 1, flush"},
		{Transfers, redisURL, postgresURL, false, "partition worker 1 from coordinator"},
		{List, "redis", "sqlite", true, "restart empty; failover losing writes"},
	} {
		t.Run(string(tt.workload), func(t *testing.T) {
			t.Parallel()
			c := faultConfig(tt.faults)
			c.Coordinator, c.Storage, c.Servers = tt.coordinator, tt.storage, tt.servers
			c.Workload, c.Workers = tt.workload, 3
			r := mustRun(t, c, Protected)
			for _, f := range find(r.Results, "faults", Sealed).findings {
				dependsOnTiming := f.Guarantee == "TokenHeals" || f.Guarantee == "LostIsFinal"
				if f.Verdict == history.Undecided && !dependsOnTiming {
					t.Errorf("%s was not exercised: %s", f.Guarantee, f.Reason)
				}
			}
			expectJSON(t, r, "faults laws locks lost_updates phantom_writes protection refused_writes scenario seed took_ms workers workload writes")
			if tt.storage == postgresURL {
				expectNoTables(t, postgresURL)
				expectNoKeys(t, redisURL)
			}
		})
	}
}

// With every worker paused, there is no takeover to wait for.
func TestLongAllWorkersPaused(t *testing.T) {
	t.Parallel()
	c := faultConfig("pause worker 1, pause worker 2")
	c.Protections, c.TTL = []Protection{Sealed}, 2*time.Second
	started := map[string]time.Duration{}
	for _, e := range mustRun(t, c, Kept).Results[0].history {
		switch e.Kind {
		case history.FaultBegins:
			started[e.Call] = e.At
		case history.FaultEnds:
			if took := e.At - started[e.Call]; took >= takeoverTTLs*c.TTL {
				t.Errorf("%s lasted %v, want about %v", e.Text, took, faultTTLs*c.TTL)
			}
		}
	}
}

// The second step needs worker 1 again.
func TestLongKilledWorkerIsRestarted(t *testing.T) {
	t.Parallel()
	mustRun(t, faultConfig("kill worker 1; pause worker 1"), Protected)
}

// Earlier results are still reported, and the reason names the server by the user's address.
func TestLongCoordinatorDiesBetweenScenarios(t *testing.T) {
	t.Parallel()
	server := servertest.StartRedis(t)
	c := faultConfig("flush", "flush")
	c.Coordinator, c.Protections = server.URL(), []Protection{Sealed}
	c.Progress = func(line string) {
		if strings.HasPrefix(line, "1 of 2") {
			server.Kill(t)
		}
	}
	r, err := Run(t.Context(), c)
	if err == nil || r == nil || len(r.Results) != 2 {
		t.Fatalf("got %+v, %v; want both results and an error", r, err)
	}
	if want := "coordinator " + server.URL() + " is unreachable"; r.Verdict != Unknown || !strings.Contains(r.Reason, want) {
		t.Errorf("got %s: %s; want unknown: %s", r.Verdict, r.Reason, want)
	}
}
