//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/group/grouptest"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
)

const (
	// lossTTL is the TTL of a lease that must survive on a loaded machine until a test ends it.
	lossTTL = 15 * time.Second
	// slack is the scheduling delay that the timing assertions tolerate. As --stop-grace, it is how
	// long before the lease deadline the command is told to stop.
	slack = 5 * time.Second
)

// startTree runs one of grouptest's process trees under a lease of lossTTL.
func startTree(t *testing.T, url, lock, tree string) *program {
	t.Helper()
	p := start(t, nil, "run", "--coordinator", url, "--ttl", lossTTL.String(),
		"--stop-grace", slack.String(), lock, "--", "sh", "-c", tree)
	p.waitTree()
	return p
}

// noOverlap waits for the contender to print "granted". It fails if any of the holder's processes
// is alive at that point, or after limit.
func noOverlap(t *testing.T, holder, contender *program, limit time.Duration) {
	t.Helper()
	eventually(t, limit, func() error {
		granted := strings.Contains(contender.stdout.String(), "granted")
		left := holder.survivors()
		if len(left) == 0 {
			return nil
		}
		if granted {
			t.Fatalf("the contender runs, and so do %v", left)
		}
		return fmt.Errorf("still alive after %v: %v", limit, left)
	})
	contender.waitOutput(&contender.stdout, "granted")
}

func TestLongWatcherStopsCommandOfSuspendedPiton(t *testing.T) {
	t.Parallel()
	// Not SQLite, where a process suspended inside a transaction would block the contender.
	url := servertest.SharedRedis(t).URL()
	holder := startTree(t, url, t.Name(), grouptest.Tree)
	contender := start(t, nil, "run", "--coordinator", url, t.Name(), "--", "echo", "granted")
	contender.waitOutput(&contender.stderr, "waiting for lock")
	suspend(t, holder)
	noOverlap(t, holder, contender, lossTTL)
	contender.wantExit(0)
	resume(t, holder)
	holder.wantExit(exitLost)
	if !strings.Contains(holder.stderr.String(), "the command was stopped") {
		t.Fatalf("stderr %q", holder.stderr.String())
	}
}

func TestLongResumedWatcherHonorsRenewals(t *testing.T) {
	t.Parallel()
	end := filepath.Join(t.TempDir(), "end")
	p := start(t, []string{tempState(t)}, "run", "--ttl", lossTTL.String(), "l", "--", "sh", "-c",
		`trap "echo heard" USR1; echo "watched by $PPID"; while [ ! -e `+end+` ]; do sleep 0.1; done; exit 7`)
	p.waitOutput(&p.stdout, "watched by ")
	var watcher int
	if _, err := fmt.Sscanf(p.stdout.String(), "watched by %d", &watcher); err != nil {
		t.Fatal(err)
	}
	if err := process.Pause(watcher); err != nil {
		t.Fatal(err)
	}
	<-time.After(lossTTL) // past the last deadline that the watcher has read
	if err := errors.Join(syscall.Kill(watcher, syscall.SIGCONT), p.cmd.Process.Signal(syscall.SIGUSR1)); err != nil {
		t.Fatal(err)
	}
	p.waitOutput(&p.stdout, "heard") // the watcher has caught up with its requests
	if err := os.WriteFile(end, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.wantExit(7)
}

func TestLongPitonKillsCommandOfSuspendedWatcher(t *testing.T) {
	t.Parallel()
	p := start(t, []string{tempState(t)}, "run", "--ttl", lossTTL.String(), "l", "--", "sh", "-c", `trap "" TERM; echo "watched by $PPID"; sleep 602`)
	p.waitOutput(&p.stdout, "watched by ")
	var watcher int
	if _, err := fmt.Sscanf(p.stdout.String(), "watched by %d", &watcher); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(process.Pause(watcher), p.cmd.Process.Signal(syscall.SIGTERM)); err != nil {
		t.Fatal(err)
	}
	p.wantExit(128 + int(syscall.SIGKILL))
}

func TestLongBrokenLeaseStopsCommandAtNextRenewal(t *testing.T) {
	t.Parallel()
	env := []string{tempState(t)}
	holder := start(t, env, "run", "--ttl", lossTTL.String(), "--stop-grace", "0s", "l", "--", "sh", "-c", `echo "token $PITON_TOKEN ready"; while :; do sleep 0.1; done`)
	holder.waitOutput(&holder.stdout, "ready")
	start(t, env, "break", "l", "--token", strings.Fields(holder.stdout.String())[1]).wantExit(0)
	broken := time.Now()
	holder.wantExit(exitLost)
	if took := holder.endedAt.Sub(broken); took > lossTTL/3+slack {
		t.Fatalf("the command ran for %v after its lease was broken; the next renewal was due within %v", took, lossTTL/3)
	}
}

// The lock is broken, acquired and released by others, and the command exits, all before the next
// heartbeat. The loss must still be reported.
func TestLeaseBrokenBetweenHeartbeats(t *testing.T) {
	t.Parallel()
	testBreakBetweenHeartbeats(t, tempState(t))
}

func testBreakBetweenHeartbeats(t *testing.T, env ...string) {
	t.Helper()
	for _, stopping := range []bool{false, true} {
		end := filepath.Join(t.TempDir(), "end")
		holder := start(t, env, "run", "--ttl", "1h", "unseen", "--", "sh", "-c",
			`trap "echo terminating" TERM; echo $PITON_TOKEN; while [ ! -e `+end+` ]; do sleep 0.1; done`)
		holder.waitOutput(&holder.stdout, "\n")
		token := strings.TrimSpace(holder.stdout.String())
		if stopping { // SIGTERM stops renewal
			holder.signal(syscall.SIGTERM)
			holder.waitOutput(&holder.stdout, "terminating")
		}
		start(t, env, "break", "unseen", "--token", token).wantExit(0)
		start(t, env, "run", "--wait", "1m", "unseen", "--", "true").wantExit(0)
		if err := os.WriteFile(end, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		holder.wantExit(exitLost)
		want := "with token " + token + " of holder"
		if s := holder.stderr.String(); !strings.Contains(s, want) || !strings.Contains(s, "is lost: no longer at the coordinator") || !strings.Contains(s, "; the command had already exited\n") {
			t.Errorf("stopping %v: stderr %q", stopping, s)
		}
	}
}

func TestLeftoversDieBeforeRelease(t *testing.T) {
	t.Parallel()
	env := []string{tempState(t)}
	end := filepath.Join(t.TempDir(), "end")
	holder := start(t, env, "run", "--ttl", "1h", "--stop-grace", "1s", "l", "--", "sh", "-c",
		`trap "" TERM; (`+grouptest.Detach+` sleep 603 &); sleep 604 & echo ready; while [ ! -e `+end+` ]; do sleep 0.1; done; exit 5`)
	holder.waitOutput(&holder.stdout, "ready")
	contender := start(t, env, "run", "l", "--", "echo", "granted")
	contender.waitOutput(&contender.stderr, "waiting for lock")
	if err := os.WriteFile(end, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	noOverlap(t, holder, contender, waitTimeout)
	holder.wantExit(5)
	contender.wantExit(0)
}

func TestGuardIsSealedBeforeTheCommandRuns(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	env := []string{tempState(t)}
	p := start(t, env, "run", "--guard", url, "l", "--", "sh", "-c", "echo $PITON_TOKEN")
	p.wantExit(0)
	mark := markOf(t, url, "l")
	if want := fmt.Sprintf("%d\n", mark.Token); p.stdout.String() != want {
		t.Fatalf("the command had token %q, the storage has %q", p.stdout.String(), want)
	}
}

// The high-water mark is MaxToken, so the token cannot be repaired.
func TestStorageRejectsFence(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	guard, closeGuard, err := backend.OpenGuard(context.Background(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer closeGuard()
	if err := guard.Seal(context.Background(), piton.Fence{Lock: "l", Token: piton.MaxToken, Holder: "somebody"}); err != nil {
		t.Fatal(err)
	}
	env := []string{tempState(t)}
	p := start(t, env, "run", "--guard", url, "l", "--", "echo", "never")
	p.wantExit(exitRejected)
	if p.stdout.String() != "" || !strings.Contains(p.stderr.String(), "stale") {
		t.Fatalf("stdout %q, stderr %q", p.stdout.String(), p.stderr.String())
	}
	// The lock was released.
	q := start(t, env, "show", "l")
	q.wantExit(0)
	if !strings.Contains(q.stdout.String(), "is free") {
		t.Fatalf("stdout %q", q.stdout.String())
	}
}

// The storage is ahead, as it is after the coordinator loses its data.
func TestStorageAheadIsRepaired(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	guard, closeGuard, err := backend.OpenGuard(context.Background(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer closeGuard()
	const ahead = piton.MaxToken / 2
	if err := guard.Seal(context.Background(), piton.Fence{Lock: "l", Token: ahead, Holder: "somebody"}); err != nil {
		t.Fatal(err)
	}
	p := start(t, []string{tempState(t)}, "run", "--guard", url, "l", "--", "sh", "-c", fmt.Sprintf("test $PITON_TOKEN -gt %d", ahead))
	p.wantExit(0)
}

// newDatabase makes an empty SQLite database and returns its URL.
func newDatabase(t *testing.T) string {
	t.Helper()
	url := "sqlite://" + filepath.Join(t.TempDir(), "data.db")
	db, _, err := backend.OpenStorage(context.Background(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE invoices (id INTEGER PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	return url
}

func markOf(t *testing.T, url, lock string) piton.Fence {
	t.Helper()
	db, dialect, err := backend.OpenStorage(context.Background(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	guard, err := sqlguard.New(db, dialect)
	if err != nil {
		t.Fatal(err)
	}
	mark, ok, err := guard.Mark(context.Background(), lock)
	if err != nil || !ok {
		t.Fatalf("mark of %q: %v, %v", lock, ok, err)
	}
	return mark
}
