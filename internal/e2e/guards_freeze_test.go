package e2e

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/process"
	"github.com/pitonlock/piton/sqlguard"
)

func init() { helpers["guarded-holder"] = guardedHolder }

// holderLease is the deadline of the helper's transaction. The test must freeze it within this time.
const holderLease = 6 * time.Second

// guardedHolder is a helper process. It seals, prints "ready", and writes after it reads a line.
// HOLDER_MODE says where it pauses: "before" its transaction, "inside" it, or while "reading" a
// large result.
func guardedHolder() error {
	var backend sqlBackend
	for _, b := range guardBackends {
		if b.name == os.Getenv("HOLDER_BACKEND") {
			backend = b
		}
	}
	s, err := backend.connect(os.Getenv("HOLDER_DSN"))
	if err != nil {
		return err
	}
	f, err := piton.ParseFence(os.Getenv("HOLDER_FENCE"))
	if err != nil {
		return err
	}
	ctx := context.Background()
	if err := s.Seal(ctx, f); err != nil {
		return err
	}
	stdin := bufio.NewReader(os.Stdin)
	pause := func() error {
		fmt.Println("ready")
		_, err := stdin.ReadString('\n')
		return err
	}
	mode := os.Getenv("HOLDER_MODE")
	inside := mode != "before"
	if !inside {
		if err := pause(); err != nil {
			return err
		}
	} else if s.dialect != sqlguard.SQLite { // no server could enforce the deadline
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, holderLease)
		defer cancel()
	}
	err = s.Tx(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
		if mode == "reading" {
			rows, err := tx.QueryContext(ctx, largeResultQuery[s.dialect])
			if err != nil {
				return err
			}
			defer rows.Close()
			rows.Next()
		}
		if mode == "inside" { // pgxguard begins with the first statement
			if _, err := (numbers{tx, s.dialect}).Read(ctx, "k"); err != nil {
				return err
			}
		}
		if inside {
			if err := pause(); err != nil {
				return err
			}
		}
		return numbers{tx, s.dialect}.Write(ctx, "k", int64(f.Token))
	})
	var stale *piton.StaleError
	switch {
	case errors.As(err, &stale):
		fmt.Printf("stale %d %d\n", stale.Fence.Token, stale.Mark.Token)
	case err != nil:
		fmt.Printf("failed: %v\n", err)
	default:
		fmt.Println("written")
	}
	return nil
}

// largeResultQuery returns more data than the socket buffers hold.
var largeResultQuery = map[sqlguard.Dialect]string{
	sqlguard.Postgres: `SELECT repeat('x', 1000000) FROM generate_series(1, 100)`,
	sqlguard.MySQL:    `WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 100) SELECT REPEAT('x', 1000000) FROM n`,
}

// holder is a running guardedHolder.
type holder struct {
	tb    testing.TB
	cmd   *exec.Cmd
	in    io.WriteCloser
	lines *bufio.Scanner
}

func startHolder(t *testing.T, b sqlBackend, dsn string, f piton.Fence, mode string) *holder {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), helperVariable+"=guarded-holder", "HOLDER_BACKEND="+b.name, "HOLDER_DSN="+dsn, "HOLDER_FENCE="+f.String(), "HOLDER_MODE="+mode)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // ends a stopped process too
		_ = cmd.Wait()
	})
	h := &holder{t, cmd, in, bufio.NewScanner(out)}
	if line := h.line(); line != "ready" {
		t.Fatalf("the holder says %q; want ready", line)
	}
	return h
}

func (h *holder) line() string {
	h.tb.Helper()
	if !h.lines.Scan() {
		h.tb.Fatalf("the holder exited without output: %v", h.lines.Err())
	}
	return h.lines.Text()
}

// freeze stops the process and waits until it really is stopped.
func (h *holder) freeze() {
	h.tb.Helper()
	must(h.tb, process.Pause(h.cmd.Process.Pid))
}

// thaw resumes the process and tells it to write.
func (h *holder) thaw() {
	h.tb.Helper()
	_, err := io.WriteString(h.in, "go\n")
	must(h.tb, err, process.Resume(h.cmd.Process.Pid))
}

// A holder frozen before its write resumes after its successor has written.
func TestLongGuardStaleHolderWrites(t *testing.T) {
	each(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		for round := range 3 {
			first := piton.Token(10 * (round + 1))
			a, next := fence("d08", first, "a"), fence("d08", first+1, "b")
			h := startHolder(t, b, dsn, a, "before")
			h.freeze()
			must(t, s.Seal(t.Context(), next), s.put(t.Context(), next, "k", int64(next.Token)))
			h.thaw()
			if line, want := h.line(), fmt.Sprintf("stale %d %d", a.Token, next.Token); line != want {
				t.Errorf("the woken holder says %q; want %q", line, want)
			}
			if v := s.value(t, "k"); v != int64(next.Token) {
				t.Errorf("value %d; want the successor's %d", v, next.Token)
			}
			if mark, _, err := s.Mark(t.Context(), a.Lock); mark != next || err != nil {
				t.Errorf("mark %v, %v; want %v", mark, err, next)
			}
		}
	})
}

// The server times out a frozen holder's transaction, which unblocks the successor's seal.
func TestLongGuardFrozenInsideTransaction(t *testing.T) {
	eachInParallel(t, guardBackends, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		a, next := fence("frozen", 1, "a"), fence("frozen", 2, "b")
		h := startHolder(t, b, dsn, a, "inside")
		h.freeze()
		start := time.Now()
		if b.dialect == sqlguard.SQLite {
			// There is no server. The seal must end with its context, long before the busy timeout.
			slow := b.open(t, strings.NewReplacer("(5000)", "(60000)", "=5000", "=60000").Replace(dsn))
			ctx, cancel := context.WithTimeout(t.Context(), 700*time.Millisecond)
			defer cancel()
			err := slow.Seal(ctx, next)
			if took := time.Since(start); err == nil || errors.Is(err, piton.ErrStale) || took > 20*time.Second {
				t.Errorf("seal against a frozen writer: %v after %v; want a timeout", err, took)
			}
		} else {
			short, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			err := s.Seal(short, next)
			cancel()
			if err == nil || errors.Is(err, piton.ErrStale) || time.Since(start) > holderLease-time.Second {
				t.Errorf("seal with 0.3s against a frozen holder: %v after %v; want an error that is not stale, in time", err, time.Since(start))
			}
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			must(t, s.Seal(ctx, next), s.put(ctx, next, "k", 2))
			if took := time.Since(start); took > 2*holderLease {
				t.Errorf("the successor waited %v for a holder with %v left", took, holderLease)
			}
		}
		h.thaw()
		line := h.line()
		if b.dialect == sqlguard.SQLite && line != "written" {
			t.Errorf("the holder that woke in time, with the mark still its own, says %q; want written", line)
		}
		if b.dialect != sqlguard.SQLite && !strings.HasPrefix(line, "failed: ") {
			t.Errorf("the holder that woke too late says %q; want a failure", line)
		}
		must(t, s.Seal(t.Context(), next), s.put(t.Context(), next, "k", 2))
		if v := s.value(t, "k"); v != 2 {
			t.Errorf("value %d; want the successor's 2", v)
		}
	})
}

// The server is blocked sending a result, which neither the idle nor the statement timeout covers.
func TestLongGuardFrozenWhileReading(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		a, next := fence("reading", 1, "a"), fence("reading", 2, "b")
		h := startHolder(t, b, dsn, a, "reading")
		h.freeze()
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		must(t, s.Seal(ctx, next), s.put(ctx, next, "k", 2))
		t.Logf("the successor waited %v for a holder with %v left", time.Since(start), holderLease)
		h.thaw()
		if line := h.line(); !strings.HasPrefix(line, "failed: ") {
			t.Errorf("the holder that woke too late says %q; want a failure", line)
		}
	})
}

// A seal that timed out does not keep waiting in the server.
func TestLongGuardSealLeavesNoWaiter(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, _ sqlBackend, _ string, s *sqlStore) {
		a, next := fence("waiter", 1, "a"), fence("waiter", 2, "b")
		must(t, s.Seal(t.Context(), a))
		must(t, s.Tx(t.Context(), a, func(ctx context.Context, tx *sql.Tx) error {
			_, err := numbers{tx, s.dialect}.Read(ctx, "k") // pgxguard begins with the first statement
			must(t, err)
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			done := make(chan error, 1)
			go func() { done <- s.Seal(ctx, next) }()
			eventually(t, func() bool { return s.lockWaiters(t) == 1 }, "the seal does not wait for the open transaction")
			if err := <-done; err == nil || errors.Is(err, piton.ErrStale) {
				t.Errorf("seal against an open transaction: %v; want an error that is not stale", err)
			}
			eventually(t, func() bool { return s.lockWaiters(t) == 0 }, "the server still waits for a seal that was canceled")
			return nil
		}))
		must(t, s.Seal(t.Context(), next))
	})
}
