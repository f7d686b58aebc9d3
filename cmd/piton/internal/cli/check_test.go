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
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
)

// A sound server keeps every law, and has nothing more of the check afterwards.
func TestCheckOfSoundServers(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(t *testing.T) string{
		"SQLite": func(t *testing.T) string { return fileWithLocks(t) },
		"Redis":  func(t *testing.T) string { return servertest.StartRedis(t).URL() },
		"Redlock": func(t *testing.T) string {
			url, _ := startRedlock(t, 3)
			return url
		},
		"etcd":       func(t *testing.T) string { return servertest.StartEtcd(t).URL() },
		"PostgreSQL": func(t *testing.T) string { return servertest.SharedPostgres(t).NewDatabase(t).URL() },
		"MariaDB":    func(t *testing.T) string { return servertest.SharedMariaDB(t).NewDatabase(t).URL() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkOfSound(t, open(t))()
		})
	}
}

func TestCheckOfSoundConsul(t *testing.T) {
	end := checkOfSound(t, servertest.StartConsul(t).URL())
	t.Parallel() // its sessions last long, and the check mostly waits for them
	end()
}

// checkOfSound begins to check a server. end waits for that, and sees what became of it.
func checkOfSound(t *testing.T, url string) (end func()) {
	t.Helper()
	before := tokenOf(t, url, "somebody else's")
	var out bytes.Buffer
	check := pitonCommand([]string{state(t)}, "check", "--json", url)
	check.Stdout = &out
	if err := check.Start(); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := check.Wait(); err != nil {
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
			t.Errorf("%d laws, kept %v, %q is given up", len(outcome.Guarantees), outcome.Passed, outcome.Tradeoffs)
		}
		nothingLeft(t, url)
		// Laws ask for tokens near the end of all numbers; other locks don't feel it.
		if after := tokenOf(t, url, "somebody else's"); after <= before || after > before+1<<30 {
			t.Errorf("the token of another lock is %d after %d", after, before)
		}
	}
}

func fileWithLocks(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "locks.db")
	url := "sqlite://" + path
	tokenOf(t, url, "first")
	return url
}

// tokenOf takes a lock and gives it back.
func tokenOf(t *testing.T, url, lock string) piton.Token {
	t.Helper()
	b, err := backend.OpenCoordinator(t.Context(), url)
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

func nothingLeft(t *testing.T, url string) {
	t.Helper()
	b, err := backend.OpenCoordinator(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	held, err := b.Coordinator.(piton.Inspector).List(context.Background(), "piton-check-", 0)
	if err != nil || len(held) > 0 {
		t.Errorf("left: %+v, %v", held, err)
	}
}

// A check that is interrupted removes what it made, too.
func TestAnInterruptedCheckLeavesNothing(t *testing.T) {
	for signal, code := range map[os.Signal]int{os.Interrupt: 130, syscall.SIGTERM: 143} {
		redis := servertest.StartRedis(t)
		p := start(t, []string{state(t)}, "check", redis.URL())
		servertest.Eventually(t, 20*time.Second, func() bool {
			keys, _ := redis.Command(t, "KEYS", "*piton-check-*").([]any)
			return len(keys) > 0
		}, "keys of the check")
		if err := p.cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		p.exits(code)
		if keys := redis.Command(t, "KEYS", "*piton-check-*").([]any); len(keys) > 0 {
			t.Errorf("left: %q", keys)
		}
		if s := p.stderr.String(); !strings.Contains(s, "interrupted") || strings.Count(s, "\n") != 1 {
			t.Errorf("stderr: %q", s)
		}
	}
}

// So it does where leases are something of the server's own, or several servers have them.
func TestAnInterruptedCheckLeavesNothingElsewhere(t *testing.T) {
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
			b, err := backend.OpenCoordinator(t.Context(), url)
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
			p := start(t, []string{state(t)}, "check", url)
			servertest.Eventually(t, 30*time.Second, func() bool { return held() > 0 }, "a lock of the check")
			if err := p.cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			p.exits(130)
			kept, err := b.Traces.Kept(t.Context(), "piton-check-")
			if n := held(); n+kept > 0 || err != nil {
				t.Errorf("%d locks are held and %d keys kept, %v; stderr %q", n, kept, err, p.stderr.String())
			}
		})
	}
}

// Tables that were not there before are not there afterwards, however the check ended.
func TestACheckLeavesNoTables(t *testing.T) {
	for name, db := range map[string]*servertest.Database{
		"PostgreSQL": servertest.SharedPostgres(t).NewDatabase(t), "MariaDB": servertest.SharedMariaDB(t).NewDatabase(t),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const query = "SELECT count(*) FROM information_schema.tables WHERE table_name IN ('piton_locks', 'piton_floor')"
			// On MariaDB other databases show, too.
			tables := func() string {
				if name == "MariaDB" {
					return strings.TrimSpace(db.Query(t, query+" AND table_schema = database()"))
				}
				return strings.TrimSpace(db.Query(t, query))
			}
			p := start(t, []string{state(t)}, "check", db.URL())
			p.says(&p.stdout, "\n") // the first law
			if n := tables(); n != "2" {
				t.Errorf("%s tables during the check", n)
			}
			if err := p.cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			p.exits(130)
			if n := tables(); n != "0" {
				t.Errorf("%s tables are left; stderr %q", n, p.stderr.String())
			}
		})
	}
}

// A server that goes away during the check has broken no law.
func TestAServerThatDiesDuringItsCheck(t *testing.T) {
	t.Parallel()
	redis := servertest.StartRedis(t)
	p := start(t, []string{state(t)}, "check", redis.URL())
	p.says(&p.stdout, "\n") // the first law
	redis.Kill(t)
	p.exits(exitUnavailable)
	if s := p.stdout.String(); strings.Contains(s, "FAILS") {
		t.Errorf("stdout: %s", s)
	}
	if s := p.stderr.String(); !strings.Contains(s, "does not answer") || !strings.Contains(s, "; it went away during ") || !strings.Contains(s, "could not be removed") {
		t.Errorf("stderr: %q", s)
	}
}

// Who is interrupted while a server does not answer has not been told that it is away.
func TestAnInterruptedCallIsNotAnOutage(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	p := start(t, []string{state(t)}, "check", "redis://"+silent.Addr().String())
	c, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := p.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	p.exits(130)
	if got := p.stderr.String(); got != "piton: interrupted\n" {
		t.Errorf("stderr: %q", got)
	}
}

// A law that does not hold is named, with what to change; a setting that is
// dangerous is named, too.
func TestCheckOfAServerWithMistakes(t *testing.T) {
	redis := servertest.StartRedis(t, "--maxmemory-policy", "allkeys-lru")
	redis.Command(t, "ACL", "SETUSER", "mute", "on", ">s3cret", "~*", "+@all", "resetchannels")
	cmd := pitonCommand([]string{state(t)}, "check", "redis://mute:s3cret@"+redis.Addr())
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
