// Package servertest starts real servers for tests: Redis, etcd, Consul,
// PostgreSQL, MariaDB, PgBouncer, and versitygw, which speaks the protocol of Amazon S3.
//
//	func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }
//
//	func TestSomething(t *testing.T) {
//		redis := servertest.SharedRedis(t)       // one per test binary
//		db := servertest.SharedPostgres(t).NewDatabase(t) // fresh, dropped at the end
//		own := servertest.StartRedis(t, "--maxmemory", "3mb") // for this test alone
//		own.Pause(t)
//		...
//	}
//
// A Shared server starts on first use and runs until [Main] returns; do not pause or kill it.
// A server from a Start function belongs to its test.
//
// Servers listen on 127.0.0.1 without passwords. Their data is in a temporary directory and
// survives Kill and Restart, but fsync is off. The kernel kills them if the test process dies,
// and the next run removes what is left.
//
// A missing program skips the test, or fails it if CI=true; install.sh installs them all.
// Set PITON_MYSQLD to the mysqld of MySQL 8.0.30 or later to use it in place of MariaDB.
// Servers can be started on Linux only.
package servertest

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// TB is the part of testing.TB that this package uses. The lab implements it to start servers
// outside of tests.
type TB interface {
	Helper()
	Cleanup(end func())
	TempDir() string
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Skip(args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// Main runs the tests, stops the shared servers, removes the run's directory and
// returns the exit code. Call it from TestMain.
func Main(m interface{ Run() int }) int {
	code := m.Run()
	for _, shared := range []interface{ end() error }{&sharedRedis, &sharedEtcd, &sharedConsul, &sharedPostgres, &sharedMariaDB, &sharedS3} {
		if err := shared.end(); err != nil {
			fmt.Fprintln(os.Stderr, "servertest:", err)
			code = max(code, 1)
		}
	}
	if err := endRun(); err != nil {
		fmt.Fprintln(os.Stderr, "servertest:", err)
		code = max(code, 1)
	}
	return code
}

// Eventually polls condition and fails the test with the message what if it is still false after
// the timeout. Call it from the test's goroutine.
func Eventually(tb TB, timeout time.Duration, condition func() bool, what ...any) {
	tb.Helper()
	if !poll(timeout, condition) {
		tb.Fatalf("not within %v: %s", timeout, fmt.Sprint(what...))
	}
}

// poll reports whether condition became true in time. It checks once more after the deadline, in
// case this process was stalled.
func poll(timeout time.Duration, condition func() bool) bool {
	start := time.Now()
	for {
		last := time.Since(start) >= timeout
		if condition() {
			return true
		}
		if last {
			return false
		}
		// Back off, so that long waits leave the CPU to what they wait for.
		time.Sleep(min(2*time.Millisecond+time.Since(start)/100, 20*time.Millisecond))
	}
}

// missingError is a program that is not installed.
type missingError struct{ program, debian string }

func (e *missingError) Error() string {
	return fmt.Sprintf("%s is not installed (Debian package %s)", e.program, e.debian)
}

// Program returns the path of a program. A missing program is treated like a missing server.
func Program(tb TB, program, debian string) string {
	tb.Helper()
	path, err := find(program, debian)
	check(tb, err)
	return path
}

// check fails the test on an error. Outside CI, a missing program skips it instead.
func check(tb TB, err error) {
	tb.Helper()
	var missing *missingError
	switch {
	case err == nil:
	case errors.As(err, &missing) && os.Getenv("CI") != "true", errors.Is(err, errUnsupported):
		tb.Skip(err)
	default:
		tb.Fatal(err)
	}
}

// ownable is a server whose lifetime can be tied to a test.
type ownable interface {
	discardAfter(tb TB)
	share()
	discard() error
}

// shared is a server for all tests of the binary.
type shared[S ownable] struct {
	mu      sync.Mutex
	server  S
	running bool
}

// get returns the server, starting it on first use.
func (s *shared[S]) get(tb TB, start func() (S, error)) S {
	tb.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		server, err := start()
		check(tb, err)
		server.share()
		s.server, s.running = server, true
	}
	return s.server
}

func (s *shared[S]) end() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		return nil
	}
	s.running = false
	return s.server.discard()
}

// own ties the server's lifetime to the test.
func own[S ownable](tb TB, server S, err error) S {
	tb.Helper()
	check(tb, err)
	server.discardAfter(tb)
	return server
}
