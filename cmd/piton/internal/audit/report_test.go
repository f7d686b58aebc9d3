package audit

import (
	"bytes"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/internal/check"
)

var write = flag.Bool("write", false, "update the golden files and generated docs")

// sampleResults are made up, so that the golden files do not depend on the real checks.
func sampleResults() []check.Result {
	unchecked := check.Finding{
		File: "lock.go", Line: 21, Column: 18, Text: "\t/* é𝄞 */ defer rdb.Del(ctx, lockKey) // <now>",
		Message: "DEL removes the lock of whoever holds it now", Interleaving: []string{"A  takes the lock, then it is paused", "   the time of the lock is over", "B  takes the lock and works", "A  DEL lock: it was B's"},
		Fix: "Compare and delete in one script:\n\nif redis.call(\"get\", KEYS[1]) == ARGV[1] then\n\treturn redis.call(\"del\", KEYS[1])\nend", Source: "https://example.org/audit#9a", Severity: check.Error, Confidence: check.Sure,
	}
	again, known := unchecked, unchecked
	again.Line, again.Column, again.Text = 40, 2, "\trdb.Del(ctx, lockKey)"
	known.File, known.Line, known.Column, known.Text = "ledger/close.go", 5, 2, "\trdb.Del(ctx, lockKey)"
	return []check.Result{
		{Check: check.Check{ID: "9a", Item: "B2", Title: "a lock is deleted, whoever holds it"}, State: check.Fail, Findings: []check.Finding{known, unchecked, again}},
		{Check: check.Check{ID: "9b", Item: "B2", Title: "the owner is compared in Go"}, State: check.Pass},
		{Check: check.Check{ID: "9c", Item: "B3", Title: "a lock is renewed, whoever holds it"}, State: check.NotChecked, Reason: "no lock is renewed in the code"},
		{Check: check.Check{ID: "9d", Item: "D5", Title: "nobody looks whether the lock was taken"}, State: check.Pass},
		{Check: check.Check{ID: "redis-eviction", Item: "E1", Title: "the server may evict locks"}, State: check.Fail, Findings: []check.Finding{{
			Where: "redis://cache:6379 maxmemory-policy", Message: "maxmemory-policy is allkeys-lru, so that a held lock can vanish <when memory is short>",
			Fix: "CONFIG SET maxmemory-policy noeviction", Source: "Redis, Key eviction: https://redis.io/docs/latest/develop/reference/eviction/", Severity: check.Warning, Confidence: check.Likely,
		}}},
		{Check: check.Check{ID: "redis-appendonly", Item: "E2", Title: "a restart forgets locks"}, State: check.Pass, Reason: "appendonly is yes"},
		{Check: check.Check{ID: "redis-fsync", Item: "E2", Title: "a crash forgets the last locks"}, State: check.NotChecked, Reason: "the user may not read appendfsync"},
		{Check: check.Check{ID: "postgres-isolation", Item: "E6", Title: "transactions read an old state"}, State: check.NotChecked, Reason: "the user may not read pg_settings; GRANT pg_read_all_settings TO app"},
	}
}

func sample() *Report {
	return New(Scope{
		Patterns: []string{"./..."}, Packages: 2, Locks: []Lock{{"lock:nightly", "lock.go:17:16"}},
		Coordinator: "redis://:xxxxx@cache:6379", Storage: "postgres://app@db/app", Tables: []string{"accounts"},
	}, sampleResults(), []Gap{
		{"example.org/reports/ledger", "ledger/close.go:9:2: undefined: Total"},
		{"", "storage postgres://app@db/app: there is no table accounts"},
	})
}

func TestFormats(t *testing.T) {
	for name, format := range map[string]func(*Report, io.Writer) error{
		"report.txt": (*Report).Text, "report.json": (*Report).JSON, "report.sarif": (*Report).SARIF, "report.md": (*Report).Markdown,
		"report.html": func(r *Report, out io.Writer) error {
			return r.HTML(out, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
		},
	} {
		var got bytes.Buffer
		r := sample()
		r.ApplyBaseline(Baseline{"9a\tledger/close.go\trdb.Del(ctx, lockKey)": 1})
		if err := format(r, &got); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", name)
		if *write {
			if err := os.WriteFile(file, got.Bytes(), 0o666); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want) {
			t.Errorf("%s changed; run go test -run TestFormats -write and review the diff\n%s", name, got.Bytes())
		}
	}
}

func TestBaseline(t *testing.T) {
	r := sample()
	if n := len(r.NewFindings(check.Note)); n != 4 {
		t.Fatalf("%d findings; want 4", n)
	}
	if n := len(r.NewFindings(check.Error)); n != 3 {
		t.Errorf("%d errors; want 3", n)
	}
	var file bytes.Buffer
	if err := r.WriteBaseline(&file); err != nil {
		t.Fatal(err)
	}
	known, err := ReadBaseline(strings.NewReader(strings.ReplaceAll(file.String(), "\n", "\r\n"))) // CRLF line endings
	if err != nil {
		t.Fatal(err)
	}
	moved := sample()
	moved.forEachFinding(func(_ check.Check, f *check.Finding) { f.Line += 10 })
	moved.ApplyBaseline(known)
	if open := moved.NewFindings(check.Note); len(open) != 0 {
		t.Errorf("moved findings count as new: %+v", open)
	}
	twice := sample() // a duplicate of a known finding is new
	for _, c := range twice.Chapters {
		for _, i := range c.Items {
			for n := range i.Results {
				i.Results[n].Findings = append(i.Results[n].Findings, i.Results[n].Findings...)
			}
		}
	}
	twice.ApplyBaseline(known)
	if open := twice.NewFindings(check.Note); len(open) != 4 {
		t.Errorf("%d new findings; want 4", len(open))
	}
	if _, err := ReadBaseline(strings.NewReader("# known\n\nlock.go\n")); err == nil || !strings.Contains(err.Error(), "line 3") {
		t.Errorf("malformed line: %v", err)
	}
}
