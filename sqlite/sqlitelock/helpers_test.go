//go:build unix

package sqlitelock

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/machine"
)

// TestMain runs a helper instead of the tests in a process started by helperCommand.
func TestMain(m *testing.M) {
	if name := os.Getenv("PITON_TEST_HELPER"); name != "" {
		if err := helpers[name](); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// fakeClock advances only when the test says so.
type fakeClock struct{ ns atomic.Int64 }

func (f *fakeClock) boot(id string) machine.Clock {
	return machine.Clock{BootID: id, Now: f.ns.Load}
}

func (f *fakeClock) advance(d time.Duration) { f.ns.Add(int64(d)) }

func newPath(t *testing.T) string { return filepath.Join(t.TempDir(), "locks.db") }

func openWith(t *testing.T, path string, m machine.Clock) *Coordinator {
	t.Helper()
	c, err := open(path, m)
	if err != nil {
		t.Fatal(err)
	}
	mustExec(t, c.conn.raw, "PRAGMA synchronous = OFF")
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// openFake opens a new file with a fake clock.
func openFake(t *testing.T) (*Coordinator, *fakeClock) {
	t.Helper()
	f := new(fakeClock)
	f.advance(time.Hour)
	return openWith(t, newPath(t), f.boot("boot-1")), f
}

func openReal(t *testing.T, path string) *Coordinator {
	t.Helper()
	c, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func request(lock, holder string) piton.Request {
	return piton.Request{Lock: lock, Holder: holder, Owner: "owner of " + holder, TTL: 10 * time.Second}
}

func mustAcquire(t *testing.T, c *Coordinator, lock, holder string) piton.Grant {
	t.Helper()
	g, err := c.Acquire(context.Background(), request(lock, holder))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func wantHeld(t *testing.T, err error) *piton.HeldError {
	t.Helper()
	var held *piton.HeldError
	if !errors.As(err, &held) || !errors.Is(err, piton.ErrHeld) {
		t.Fatalf("got %v, want a *HeldError", err)
	}
	return held
}

func wantLost(t *testing.T, err error, reason piton.Reason, by piton.Token) {
	t.Helper()
	var lost *piton.LostError
	if !errors.As(err, &lost) {
		t.Fatalf("got %v, want a *LostError", err)
	}
	if lost.Reason != reason || lost.By != by {
		t.Fatalf("got reason %q by %d, want %q by %d", lost.Reason, lost.By, reason, by)
	}
}

// poll calls try until it returns true, and fails the test after limit.
func poll(t *testing.T, limit time.Duration, what string, try func() bool) {
	t.Helper()
	end := time.After(limit)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !try() {
		select {
		case <-tick.C:
		case <-end:
			t.Fatalf("not within %v: %s", limit, what)
		}
	}
}

// otherConn connects to the file as another program would.
func otherConn(t *testing.T, path string) *sql.Conn {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := db.Conn(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(conn.Close(), db.Close()) })
	return conn
}

func mustExec(t *testing.T, conn *sql.Conn, statement string) {
	t.Helper()
	if _, err := conn.ExecContext(context.Background(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

func queryInt(t *testing.T, conn *sql.Conn, query string) (n int64) {
	t.Helper()
	if err := conn.QueryRowContext(context.Background(), query).Scan(&n); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return n
}
