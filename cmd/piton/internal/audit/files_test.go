package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFiles(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"redis.conf":               "# maxmemory-policy allkeys-lru\r\nmaxmemory-policy noeviction\r\nappendonly no\r\n",
		"deploy/compose.yaml":      "services:\n  cache:\n    command: redis-server --maxmemory-policy volatile-lru\n  locks:\n    command: [\"redis-server\", \"--appendonly\", \"yes\"]\n",
		"deploy/postgresql.conf":   "synchronous_commit = on\nfsync = on\n",
		"migrations/1.sql":         "-- fencing_token INT\nCREATE TABLE accounts (\n\tid BIGINT,\n\tlast_fencing_token INT NOT NULL,\n\tfencing_token BIGINT\n);\n",
		"testdata/redis.conf":      "maxmemory-policy allkeys-lru\n",
		"notes.md":                 "maxmemory-policy allkeys-lru\n",
		"node_modules/a/redis.cnf": "appendonly no\n",
	} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	results, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range results {
		got = append(got, fmt.Sprintf("%s %s %s", r.Item, r.State, r.Reason))
		for _, f := range r.Findings {
			got = append(got, f.Location()+" "+f.Message[:min(len(f.Message), 34)])
		}
	}
	want := []string{
		"E1 fail ", "deploy/compose.yaml:3:29 maxmemory-policy volatile-lru; a f",
		"E2 fail ", "redis.conf:3:1 appendonly no; a restart loses hel",
		"E2 pass synchronous_commit = on in deploy/postgresql.conf:1",
		"E7 fail ", "migrations/1.sql:4:2 last_fencing_token INT; most coord",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
	if none, err := Files(t.TempDir()); err != nil || len(none) != 0 {
		t.Errorf("empty directory: %v, %v", none, err)
	}
}
