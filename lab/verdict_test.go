//go:build unix

package lab

import (
	"strings"
	"testing"

	"github.com/pitonlock/piton/lab/internal/history"
)

// addRound adds a round with one accepted write and the findings that o's counts imply.
func addRound(r *Result, o outcome) {
	r.add(&o)
	r.Writes++
	for name, n := range map[string]int{"StorageDecides": o.PhantomWrites, "NoLostUpdate": o.LostUpdates} {
		if n > 0 {
			r.findings = append(r.findings, history.Finding{Guarantee: name, Verdict: history.Violated})
		}
	}
}

var (
	corruptedRound = outcome{Counts: Counts{PhantomWrites: 1, LostUpdates: 1}}
	rejectedRound  = outcome{Counts: Counts{RejectedWrites: 1}}
)

func expectVerdict(t *testing.T, results []*Result, want Verdict) {
	t.Helper()
	got, reason := judge(results)
	if got != want {
		t.Errorf("got %s (%s), want %s", got, reason, want)
	}
	if got != Unknown && !strings.Contains(reason, "Piton") {
		t.Errorf("reason %q does not name Piton", reason)
	}
}

func TestScriptedVerdict(t *testing.T) {
	extra := func(p Protection, o outcome) func([]*Result) {
		return func(rs []*Result) { addRound(find(rs, "twin", p), o) }
	}
	phantomOnly := outcome{Counts: Counts{PhantomWrites: 1}}
	for _, tt := range []struct {
		name   string
		mutate func([]*Result)
		want   Verdict
	}{
		{"as expected", func([]*Result) {}, Protected},
		{"compare may fail", extra(Compare, corruptedRound), Protected},
		{"phantom write under sealed", extra(Sealed, phantomOnly), Violated},
		{"lost update under sealed", extra(Sealed, outcome{Counts: Counts{LostUpdates: 1, RejectedWrites: 1}}), Violated},
		{"violated outweighs unknown", func(rs []*Result) {
			rs[0].Problems = []string{"no worker"}
			extra(Sealed, corruptedRound)(rs)
		}, Violated},
		{"no damage under none", extra(None, outcome{}), Unknown},
		{"only a phantom under none", extra(None, phantomOnly), Unknown},
		{"nothing rejected under sealed", extra(Sealed, outcome{}), Unknown},
		{"rightful holder rejected", extra(Sealed, outcome{Counts: Counts{RejectedWrites: 2}, holderRejected: true}), Unknown},
		{"incomplete round", func(rs []*Result) { find(rs, "phantom", Compare).Problems = []string{"no worker"} }, Unknown},
		{"no rounds", func(rs []*Result) { find(rs, "phantom", Compare).Rounds = 0 }, Unknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			results := newResults(scriptedConfig("", ""))
			for _, r := range results {
				if r.Protection == None {
					addRound(r, corruptedRound)
				} else {
					addRound(r, rejectedRound)
				}
			}
			tt.mutate(results)
			expectVerdict(t, results, tt.want)
		})
	}
}

func TestFaultVerdict(t *testing.T) {
	result := func(p Protection, o outcome) *Result {
		r := &Result{Scenario: FaultScenarios[0], Protection: p}
		addRound(r, o)
		return r
	}
	damaged, intact := result(None, corruptedRound), result(Sealed, outcome{})
	expectVerdict(t, []*Result{damaged, intact}, Protected)
	expectVerdict(t, []*Result{result(None, outcome{}), intact}, Unknown)
	expectVerdict(t, []*Result{intact}, Kept)
	expectVerdict(t, []*Result{damaged}, Unknown)
	expectVerdict(t, []*Result{damaged, result(Sealed, corruptedRound)}, Violated)
}
