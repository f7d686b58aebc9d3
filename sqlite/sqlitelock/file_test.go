//go:build unix

package sqlitelock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
)

func TestOddPaths(t *testing.T) {
	for _, name := range []string{
		"a b.db", "what?.db", "c#d.db", "100%.db", "%41.db", "?mode=memory", "a&b=c", "a;b", "q'uote\".db", "\U0001F9D7.db", "deep/er/locks.db", ":memory: ",
	} {
		dir := filepath.Join(t.TempDir(), "new")
		path := filepath.Join(dir, name)
		mustAcquire(t, openReal(t, path), "a", "h1")
		_, err := openReal(t, path).Acquire(ctx, request("a", "h2"))
		wantHeld(t, err)
		for file, want := range map[string]os.FileMode{path: 0o600, dir: 0o700, path + "-wal": 0o600, path + "-shm": 0o600} {
			info, err := os.Stat(file)
			if err != nil {
				t.Errorf("%q: %v", name, err)
			} else if info.Mode().Perm() != want {
				t.Errorf("%s has mode %v, want %v", file, info.Mode().Perm(), want)
			}
		}
	}
}

func TestRelativePath(t *testing.T) {
	t.Chdir(t.TempDir())
	mustAcquire(t, openReal(t, "locks.db"), "a", "h")
	if _, err := os.Stat("locks.db"); err != nil {
		t.Fatal(err)
	}
}

func TestOpenErrors(t *testing.T) {
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	newer := filepath.Join(dir, "newer.db")
	if err := openReal(t, newer).Close(); err != nil {
		t.Fatal(err)
	}
	mustExec(t, otherConn(t, newer), "UPDATE piton_floor SET version = 2")
	dangling := filepath.Join(dir, "dangling")
	if err := os.Symlink(filepath.Join(dir, "nowhere"), dangling); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ path, want string }{
		{"", "path is empty"},
		{":memory:", "memlock"},
		{"file:x.db", "is a URI"},
		{"a\x00b", "NUL"},
		{dir, "is a directory"},
		{file("text", strings.Repeat("not a database\n", 100)), "not a SQLite database"},
		{filepath.Join(file("plain", ""), "locks.db"), "directory of"},
		{"/dev/null", "not a regular file"},
		{dangling, "no such file"},
		{newer, "version 2"},
	} {
		c, err := Open(test.path)
		if err == nil {
			_ = c.Close()
			t.Errorf("%q was opened", test.path)
			continue
		}
		if !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q: got %q, want one line with %q", test.path, err, test.want)
		}
	}
}

func TestOpenWithoutPermission(t *testing.T) {
	dir := t.TempDir()
	for at := dir; at != "/"; at = filepath.Dir(at) { // another user must get to the file
		if info, err := os.Stat(at); err != nil || info.Mode().Perm()&1 == 0 {
			if err := os.Chmod(at, 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	path := filepath.Join(dir, "locks.db")
	if err := openReal(t, path).Close(); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		file, dir os.FileMode
		want      string
	}{
		{0o444, 0o777, "must be readable and writable"},
		{0o666, 0o555, "directory"},
	} {
		if err := errors.Join(os.Chmod(path, test.file), os.Chmod(dir, test.dir)); err != nil {
			t.Fatal(err)
		}
		out, err := helperCommand("open-as-nobody", path).CombinedOutput()
		if err != nil || !strings.Contains(string(out), test.want) {
			t.Errorf("got %q (%v), want %q", out, err, test.want)
		}
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestDamagedFileIsUnavailable(t *testing.T) {
	path := newPath(t)
	c := openReal(t, path)
	for _, lock := range []string{"a", "b", "c"} {
		mustAcquire(t, c, lock, "h")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := 1024; i < len(raw); i++ {
		raw[i] ^= 0x5a
	}
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	c, err = Open(path)
	if err == nil {
		_, err = c.Acquire(ctx, request("d", "h"))
		_ = c.Close()
	}
	if !errors.Is(err, piton.ErrUnavailable) || !strings.Contains(err.Error(), "damaged") {
		t.Fatal(err)
	}
}

// Other processes would use the new file, so locks in the old one exclude nobody.
func TestReplacedFileIsUnavailable(t *testing.T) {
	path := newPath(t)
	c := openReal(t, path)
	g := mustAcquire(t, c, "a", "h")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	check := func(err error) {
		t.Helper()
		if !errors.Is(err, piton.ErrUnavailable) || !strings.Contains(err.Error(), "removed or replaced") {
			t.Fatal(err)
		}
	}
	_, err := c.Renew(ctx, g)
	check(err)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = c.Renew(ctx, g)
	check(err)
	_, err = c.Acquire(ctx, request("b", "h"))
	check(err)
}

func TestOpenKeepsOtherTables(t *testing.T) {
	path := newPath(t)
	conn := otherConn(t, path)
	mustExec(t, conn, "CREATE TABLE accounts (id INTEGER)")
	mustExec(t, conn, "INSERT INTO accounts VALUES (7)")
	mustAcquire(t, openReal(t, path), "a", "h")
	if n := queryInt(t, conn, "SELECT id FROM accounts"); n != 7 {
		t.Fatal(n)
	}
}

func TestTransientRenewalErrorIsNotLoss(t *testing.T) {
	c, clock := openFake(t)
	contender := openWith(t, c.path, clock.boot("boot-1"))
	g := mustAcquire(t, c, "a", "h1")
	other := otherConn(t, c.path)
	mustExec(t, other, "BEGIN IMMEDIATE")
	synctest.Test(t, func(t *testing.T) {
		const timeout = 300 * time.Millisecond
		short := func() context.Context {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			t.Cleanup(cancel)
			return ctx
		}
		for range 3 {
			clock.advance(time.Second)
			sent := time.Now()
			_, err := c.Renew(short(), g)
			if took := time.Since(sent); took != timeout {
				t.Fatalf("Renew took %v, want %v", took, timeout)
			}
			for _, err := range []error{err, c.RenewBatch(short(), []piton.Grant{g})[0].Err} {
				timedOut := isBusy(err) && errors.Is(err, context.DeadlineExceeded)
				if !timedOut || !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrLost) {
					t.Fatalf("renewal while the file is busy: %v", err)
				}
			}
			_, err = contender.Acquire(ctx, request("a", "h2"))
			wantHeld(t, err)
			_, err = contender.Acquire(short(), request("free", "h2"))
			if !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrHeld) {
				t.Fatalf("acquire of a free lock while the file is busy: %v", err)
			}
		}
	})
	mustExec(t, other, "ROLLBACK")
	if again, err := c.Renew(ctx, g); err != nil || again != g {
		t.Fatal(again, err)
	}
	if held, ok, err := contender.Get(ctx, "a"); !ok || err != nil || held.Token != g.Token || held.Remaining != g.TTL {
		t.Fatal(held, ok, err)
	}
}

func TestConnectionIsDurable(t *testing.T) {
	c := openReal(t, newPath(t))
	for pragma, want := range map[string]int64{"synchronous": 2, "fullfsync": 1} {
		if got := queryInt(t, c.conn.raw, "PRAGMA "+pragma); got != want {
			t.Errorf("%s = %d, want %d", pragma, got, want)
		}
	}
}

// Without the delete trigger, cleanup would let tokens decrease.
func TestOpenCompletesInterruptedMigration(t *testing.T) {
	ddl := strings.Split(openReal(t, newPath(t)).locks.DDL(), ";\n")
	for n := range ddl {
		path := newPath(t)
		other := otherConn(t, path)
		for _, statement := range ddl[:n] {
			mustExec(t, other, statement)
		}
		c := openReal(t, path)
		first := mustAcquire(t, c, "a", "h1")
		mustExec(t, other, "DELETE FROM piton_locks")
		if next := mustAcquire(t, c, "a", "h2"); next.Token <= first.Token {
			t.Errorf("interrupted after %d statements: token %d after %d", n, next.Token, first.Token)
		}
	}
}

func TestAcquireWaitsForBusyFile(t *testing.T) {
	path := newPath(t)
	c, other := openReal(t, path), otherConn(t, path)
	mustExec(t, other, "BEGIN IMMEDIATE")
	time.AfterFunc(200*time.Millisecond, func() { mustExec(t, other, "ROLLBACK") })
	mustAcquire(t, c, "a", "h")
}

func TestCancellationEndsTheWaitForABusyFile(t *testing.T) {
	path := newPath(t)
	c, other := openReal(t, path), otherConn(t, path)
	mustExec(t, other, "BEGIN IMMEDIATE")
	stopped, cancel := context.WithCancel(ctx)
	time.AfterFunc(50*time.Millisecond, cancel)
	_, err := c.Acquire(stopped, request("a", "h"))
	if !errors.Is(err, context.Canceled) || errors.Is(err, piton.ErrHeld) {
		t.Fatal(err)
	}
	mustExec(t, other, "ROLLBACK")
	if _, ok, err := c.Get(ctx, "a"); ok || err != nil {
		t.Fatalf("the canceled attempt took effect: %v", err)
	}
}
