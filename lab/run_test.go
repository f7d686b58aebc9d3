//go:build unix

package lab

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pitonlock/piton/lab/internal/history"
	"github.com/pitonlock/piton/lab/internal/worker"
)

func TestEmbeddedProof(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	r := expectProof(t, "", "")
	expectEmptyDir(t, os.TempDir())

	t.Run("twin reuses a token", func(t *testing.T) {
		seals := map[string]bool{}
		for _, e := range find(r.Results, "twin", Sealed).history {
			if e.Kind == history.Seal && e.Process == worker.Name(2) {
				seals[e.Call] = true
			}
			if e.Kind == history.Rejected && seals[e.Call] {
				return
			}
		}
		t.Error("no seal of worker 2 was rejected, so its token was new")
	})
	t.Run("default text", func(t *testing.T) {
		text := r.Text(TextOptions{})
		expectText(t, text, 80, "SIGSTOP", "(phantom / none)", "(phantom / sealed)", "PHANTOM", "REJECTED", "verdict: protected")
		if strings.Count(text, "■ paused") != 2 || strings.Count(text, "\n") > 65 {
			t.Errorf("want two diagrams and at most 65 lines:\n%s", text)
		}
	})
	t.Run("verbose text", func(t *testing.T) {
		expectText(t, r.Text(TextOptions{Verbose: true}), history.Width,
			"(phantom / compare)", "(twin / sealed)", "■ data lost", "seals, token 1 REJECTED",
			"NoLostUpdate: worker 1 read balance = 1000, then overwrote the 1025")
	})
	t.Run("HTML", func(t *testing.T) {
		var page strings.Builder
		must(t, r.WritePage(&page, "proof.html", "piton prove"))
		if n := strings.Count(page.String(), "<svg viewBox"); n != len(r.Results) {
			t.Errorf("got %d diagrams, want %d", n, len(r.Results))
		}
		for _, unwanted := range []string{"http://", "https://", "ZgotmplZ"} {
			if strings.Contains(page.String(), unwanted) {
				t.Errorf("the page contains %q", unwanted)
			}
		}
	})
	t.Run("JSON", func(t *testing.T) {
		expectJSON(t, r, "lost_updates phantom_writes protection refused_rightful refused_writes retries rounds scenario shortest_pause_ms")
	})
}

func expectText(t *testing.T, text string, width int, wants ...string) {
	t.Helper()
	for line := range strings.SplitSeq(text, "\n") {
		if n := utf8.RuneCountInString(line); n > width {
			t.Errorf("line has %d columns: %s", n, line)
		}
	}
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("missing %q in:\n%s", want, text)
		}
	}
}

func expectJSON(t *testing.T, r *Report, runKeys string) {
	t.Helper()
	raw, err := json.Marshal(r)
	must(t, err)
	var got struct {
		Verdict Verdict
		Runs    []map[string]any
	}
	must(t, json.Unmarshal(raw, &got))
	if got.Verdict != r.Verdict || len(got.Runs) != len(r.Results) {
		t.Errorf("got %s", raw)
	}
	for _, run := range got.Runs {
		if keys := strings.Join(slices.Sorted(maps.Keys(run)), " "); keys != runKeys {
			t.Errorf("got keys %s, want %s", keys, runKeys)
		}
	}
}

// The rounds are checked as one history, so their call IDs must not collide.
func TestRoundsAddUp(t *testing.T) {
	t.Parallel()
	c := Config{Scenarios: ScriptedScenarios[:1], Protections: []Protection{Sealed}, Rounds: 2}
	r := mustRun(t, c, Kept).Results[0]
	if r.Rounds != 2 || r.RejectedWrites != 2 || r.findings[0].Verdict != history.Holds {
		t.Errorf("got %d rounds, %+v, %+v", r.Rounds, r.Counts, r.findings[0])
	}
}

func TestInvalidConfig(t *testing.T) {
	t.Parallel()
	for name, mutate := range map[string]func(*Config){
		"no rounds":           func(c *Config) { c.Rounds = 0 },
		"no scenarios":        func(c *Config) { c.Scenarios = nil },
		"mixed scenarios":     func(c *Config) { c.Scenarios = []Scenario{ScriptedScenarios[0], FaultScenarios[0]} },
		"unknown coordinator": func(c *Config) { c.Coordinator = "ftp://localhost" },
		"memory":              func(c *Config) { c.Coordinator = "memory:" },
		"unknown storage":     func(c *Config) { c.Storage = "ftp://u:sesame@localhost/x" },
		"storage down":        func(c *Config) { c.Storage = "postgres://u:sesame@127.0.0.1:1/x" },
		"coordinator down":    func(c *Config) { c.Coordinator = "redis://:sesame@127.0.0.1:1" },
	} {
		t.Run(name, func(t *testing.T) {
			c := scriptedConfig("", "")
			mutate(&c)
			if r, err := Run(t.Context(), c); r != nil || err == nil || strings.Contains(err.Error(), "sesame") {
				t.Errorf("got %v, %v; want only an error, without the password", r, err)
			}
		})
	}
}

func TestMissingWorkerExecutable(t *testing.T) {
	t.Parallel()
	c := scriptedConfig("", "")
	c.executable = "/nonexistent"
	mustRun(t, c, Unknown)
}

func TestInterruptedBeforeStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, err := Run(ctx, faultConfig("flush"))
	if err == nil || r == nil || r.Verdict != Unknown || !strings.Contains(r.Reason, errInterrupted.Error()) {
		t.Errorf("got %+v, %v; want an unknown verdict that names the interruption", r, err)
	}
}
