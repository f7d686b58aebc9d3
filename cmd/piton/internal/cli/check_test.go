//go:build linux

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
)

func TestLongCheckHealthyServers(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) string{
		"SQLite": func(t *testing.T) string { return fileWithLocks(t) },
		"Redis":  func(t *testing.T) string { return servertest.StartRedis(t).URL() },
		"Redlock": func(t *testing.T) string {
			url, _ := startRedlock(t, 3)
			return url
		},
		"Consul":     func(t *testing.T) string { return servertest.StartConsul(t).URL() },
		"etcd":       func(t *testing.T) string { return servertest.StartEtcd(t).URL() },
		"PostgreSQL": func(t *testing.T) string { return servertest.SharedPostgres(t).NewDatabase(t).URL() },
		"MariaDB":    func(t *testing.T) string { return servertest.SharedMariaDB(t).NewDatabase(t).URL() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testCheckPasses(t, open(t))
		})
	}
}

// testCheckPasses also verifies that the check cleans up and leaves other locks alone.
func testCheckPasses(t *testing.T, url string) {
	t.Helper()
	before := tokenOf(t, url, "somebody else's")
	var out bytes.Buffer
	check := pitonCommand([]string{tempState(t)}, "check", "--json", url)
	check.Stdout = &out
	if err := check.Run(); err != nil {
		t.Errorf("check: %v: %s", err, out.Bytes())
	}
	var outcome checkJSON
	if err := json.Unmarshal(out.Bytes(), &outcome); err != nil {
		t.Fatalf("%s: %v", out.Bytes(), err)
	}
	for _, l := range outcome.Guarantees {
		if !l.Passed {
			t.Errorf("%s: %s", l.Name, l.Error)
		}
	}
	if len(outcome.Guarantees) != len(locktest.Guarantees) || !outcome.Passed || outcome.Tradeoffs == "" {
		t.Errorf("%d guarantees, passed %v, tradeoffs %q", len(outcome.Guarantees), outcome.Passed, outcome.Tradeoffs)
	}
	wantNoCheckLocks(t, url)
	// The suite uses tokens near MaxToken, which must not affect other locks.
	if after := tokenOf(t, url, "somebody else's"); after <= before || after > before+1<<30 {
		t.Errorf("the token of another lock is %d after %d", after, before)
	}
}

func fileWithLocks(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "locks.db")
	url := "sqlite://" + path
	tokenOf(t, url, "first")
	return url
}

// tokenOf acquires and releases a lock.
func tokenOf(t *testing.T, url, lock string) piton.Token {
	t.Helper()
	b, err := connect.OpenCoordinator(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	g, err := b.Coordinator.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "h", TTL: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Coordinator.Release(t.Context(), g); err != nil {
		t.Fatal(err)
	}
	return g.Token
}

func wantNoCheckLocks(t *testing.T, url string) {
	t.Helper()
	b, err := connect.OpenCoordinator(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	held, err := b.Coordinator.(piton.Inspector).List(context.Background(), "piton-check-", 0)
	if err != nil || len(held) > 0 {
		t.Errorf("left: %+v, %v", held, err)
	}
}

func TestInterruptedCheckCleansUpRedis(t *testing.T) {
	t.Parallel()
	for signal, code := range map[os.Signal]int{os.Interrupt: 130, syscall.SIGTERM: 143} {
		redis := servertest.StartRedis(t)
		p := start(t, []string{tempState(t)}, "check", redis.URL())
		servertest.Eventually(t, waitTimeout, func() bool {
			keys, _ := redis.Command(t, "KEYS", "*piton-check-*").([]any)
			return len(keys) > 0
		}, "keys of the check")
		p.signal(signal)
		p.wantExit(code)
		if keys := redis.Command(t, "KEYS", "*piton-check-*").([]any); len(keys) > 0 {
			t.Errorf("left: %q", keys)
		}
		if s := p.stderr.String(); !strings.Contains(s, "interrupted") || strings.Count(s, "\n") != 1 {
			t.Errorf("stderr: %q", s)
		}
	}
}

func TestLongInterruptedCheckCleansUp(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) string{
		"Redlock": func(t *testing.T) string {
			url, _ := startRedlock(t, 3)
			return url
		},
		"etcd":   func(t *testing.T) string { return servertest.StartEtcd(t).URL() },
		"Consul": func(t *testing.T) string { return servertest.StartConsul(t).URL() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := open(t)
			b, err := connect.OpenCoordinator(t.Context(), url)
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			held := func() int {
				held, err := b.Coordinator.(piton.Inspector).List(t.Context(), "piton-check-", 0)
				if err != nil {
					t.Fatal(err)
				}
				return len(held)
			}
			p := start(t, []string{tempState(t)}, "check", url)
			servertest.Eventually(t, waitTimeout, func() bool { return held() > 0 }, "a lock of the check")
			p.signal(os.Interrupt)
			p.wantExit(130)
			kept, err := b.CountLeftovers(t.Context(), "piton-check-")
			if n := held(); n+kept > 0 || err != nil {
				t.Errorf("%d locks are held and %d keys kept, %v; stderr %q", n, kept, err, p.stderr.String())
			}
		})
	}
}

func TestCheckDropsCreatedTables(t *testing.T) {
	t.Parallel()
	for name, db := range map[string]*servertest.Database{
		"PostgreSQL": servertest.SharedPostgres(t).NewDatabase(t), "MariaDB": servertest.SharedMariaDB(t).NewDatabase(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const query = "SELECT count(*) FROM information_schema.tables WHERE table_name IN ('piton_locks', 'piton_floor')"
			// MariaDB also lists the tables of other databases.
			tables := func() string {
				if name == "MariaDB" {
					return strings.TrimSpace(db.Query(t, query+" AND table_schema = database()"))
				}
				return strings.TrimSpace(db.Query(t, query))
			}
			p := start(t, []string{tempState(t)}, "check", db.URL())
			p.waitOutput(&p.stdout, "\n") // the first guarantee
			if n := tables(); n != "2" {
				t.Errorf("%s tables during the check", n)
			}
			p.signal(os.Interrupt)
			p.wantExit(130)
			if n := tables(); n != "0" {
				t.Errorf("%s tables are left; stderr %q", n, p.stderr.String())
			}
		})
	}
}

func TestLongCheckOutageIsNotViolation(t *testing.T) {
	t.Parallel()
	redis := servertest.StartRedis(t)
	p := start(t, []string{tempState(t)}, "check", redis.URL())
	p.waitOutput(&p.stdout, "\n") // the first guarantee
	redis.Kill(t)
	p.wantExit(exitUnavailable)
	if s := p.stdout.String(); strings.Contains(s, "FAILS") {
		t.Errorf("stdout: %s", s)
	}
	if s := p.stderr.String(); !strings.Contains(s, "is unreachable") || !strings.Contains(s, "; it went away during ") || !strings.Contains(s, "could not be removed") {
		t.Errorf("stderr: %q", s)
	}
}

func TestInterruptIsNotOutage(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	p := start(t, []string{tempState(t)}, "check", "redis://"+listener.Addr().String())
	c, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p.signal(os.Interrupt)
	p.wantExit(130)
	if got := p.stderr.String(); got != "piton: interrupted\n" {
		t.Errorf("stderr: %q", got)
	}
}

// The check gives advice for a failed guarantee and warns about an unsafe setting.
func TestLongCheckMisconfiguredServer(t *testing.T) {
	t.Parallel()
	redis := servertest.StartRedis(t, "--maxmemory-policy", "allkeys-lru")
	redis.Command(t, "ACL", "SETUSER", "mute", "on", ">s3cret", "~*", "+@all", "resetchannels")
	cmd := pitonCommand([]string{tempState(t)}, "check", "redis://mute:s3cret@"+redis.Addr())
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); !ok || exit.ExitCode() != 1 {
		t.Errorf("check: %v", err)
	}
	if s := stderr.String(); !strings.Contains(s, "maxmemory-policy is allkeys-lru") || !strings.Contains(s, "violates a guarantee") || strings.Contains(s, "s3cret") {
		t.Errorf("stderr: %q", s)
	}
	if s := string(out); strings.Count(s, "FAILS") != 1 || !strings.Contains(s, "NOPERM") || !strings.Contains(s, "ACL SETUSER name &piton:*") {
		t.Errorf("stdout: %s", s)
	}
}
