//go:build linux

package lab

import (
	"context"
	"strings"
	"testing"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/history"
)

// What was not tried without protection may have been harmless, and proves no protection.
func TestVerdictOfCampaign(t *testing.T) {
	under := func(p Protection, broken ...string) *Tried {
		tried := &Tried{Trial: Trial{Protection: p}}
		tried.History = history.History{{Kind: history.Commit}}
		for _, law := range broken {
			tried.Findings = append(tried.Findings, history.Finding{Law: law, Verdict: history.Violated})
		}
		return tried
	}
	const law = "NoLostUpdate"
	for _, tt := range []struct {
		name  string
		tried []*Tried
		want  Verdict
	}{
		{"harm without", []*Tried{under(None, law), under(Sealed)}, Protected},
		{"no harm without", []*Tried{under(None), under(Sealed)}, Unknown},
		{"sealed alone", []*Tried{under(Sealed)}, Kept},
		{"without alone", []*Tried{under(None, law)}, Unknown},
		{"harm under both", []*Tried{under(None, law), under(Sealed, law)}, Violated},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all := &Findings{Tried: tt.tried}
			if all.judge(); all.Verdict != tt.want {
				t.Errorf("got %q (%s), want %q", all.Verdict, all.Reason, tt.want)
			}
			expectPitonNamed(t, all.Verdict, all.Reason)
		})
	}
}

// What was interrupted before it began has done no harm, which says nothing of the faults.
func TestAnInterruptionIsTheReason(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := Campaign{
		Trial:       Trial{Coordinator: "sqlite", Storage: "sqlite", Servers: true, Workload: Counter, Workers: 2},
		Failures:    []Failure{{Name: "first", Faults: "flush"}},
		Protections: []Protection{None, Sealed},
	}
	found, err := c.Run(ctx)
	if err == nil || found == nil || found.Verdict != Unknown || !strings.Contains(found.Reason, errInterrupted.Error()) {
		t.Errorf("got %+v, %v; want unknown, since %v", found, err, errInterrupted)
	}
}

// A server of the user's that dies is named by the user's address, and what was played before
// is told, but proves nothing any more.
func TestACoordinatorDiesForGood(t *testing.T) {
	redis, own := servertest.StartRedis(t), config(t)
	t.Setenv("TMPDIR", t.TempDir()) // where it is noted what is left on that server
	c := Campaign{
		Trial:       Trial{Coordinator: redis.URL(), Workload: Counter, Workers: 2, Worker: own.Worker, WorkerEnv: own.WorkerEnv},
		Failures:    []Failure{{Name: "first", Faults: "flush"}, {Name: "second", Faults: "flush"}},
		Protections: []Protection{Sealed},
		Progress:    func(string) { redis.Kill(t) }, // the first one is over
	}
	found, err := c.Run(t.Context())
	if err == nil || found == nil || len(found.Tried) != 2 {
		t.Fatalf("got %+v, %v; want both trials and an error", found, err)
	}
	if want := "coordinator " + redis.URL() + " does not answer"; found.Verdict != Unknown || !strings.Contains(found.Reason, want) {
		t.Errorf("got %s: %s; want unknown: %s", found.Verdict, found.Reason, want)
	}
}
