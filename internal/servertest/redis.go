package servertest

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// Redis is a running redis-server.
type Redis struct{ *Server }

var sharedRedis shared[*Redis]

// StartRedis starts a server for this test. args override the default flags.
func StartRedis(tb TB, args ...string) *Redis {
	tb.Helper()
	server, err := startRedis(args...)
	return own(tb, server, err)
}

// SharedRedis returns the server shared by all tests of the binary. Use unique keys.
func SharedRedis(tb TB) *Redis {
	tb.Helper()
	return sharedRedis.get(tb, func() (*Redis, error) { return startRedis() })
}

// URL is redis://127.0.0.1:PORT.
func (r *Redis) URL() string { return "redis://" + r.Addr() }

// FewRights creates a user from the ACL rule in docs/backends/redis.md. The test fails if Redis
// denies that user anything.
func (r *Redis) FewRights(tb TB) (user, password string) {
	tb.Helper()
	_, here, _, _ := runtime.Caller(0)
	page, err := os.ReadFile(filepath.Join(filepath.Dir(here), "..", "..", "docs", "backends", "redis.md"))
	if err != nil {
		tb.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^ *(ACL SETUSER NAME on >PASSWORD .*)$`).FindSubmatch(page)
	if line == nil {
		tb.Fatal("docs/backends/redis.md has no line that begins with ACL SETUSER NAME on >PASSWORD")
	}
	r.Command(tb, strings.Fields(string(line[1]))...)
	tb.Cleanup(func() {
		refusals, _ := r.Command(tb, "ACL", "LOG").([]any)
		for _, refusal := range refusals {
			if what := fields(refusal); what["object"] != "client|setinfo" { // optional for clients, and unknown to Redis 7.0
				tb.Errorf("the user of docs/backends/redis.md was refused %q (%s)", what["object"], what["reason"])
			}
		}
	})
	return "NAME", "PASSWORD"
}

func startRedis(args ...string) (*Redis, error) {
	binary, err := find("redis-server", "redis-server")
	if err != nil {
		return nil, err
	}
	dir, err := newDir("redis")
	if err != nil {
		return nil, err
	}
	server := &Server{
		kind: "redis-server", binary: binary, dir: dir, probe: probeRedis, stopSignal: syscall.SIGTERM,
		args: func(port int) []string {
			return append([]string{
				"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir,
				"--save", "", "--appendonly", "yes", "--appendfsync", "no",
			}, args...)
		},
	}
	if err := server.start(freePort); err != nil {
		return nil, err
	}
	return &Redis{server}, nil
}

// probeRedis sends PING. NOAUTH counts as ready; other errors, such as LOADING, do not.
func probeRedis(conn net.Conn) error {
	if _, err := io.WriteString(conn, "PING\r\n"); err != nil {
		return err
	}
	reply := make([]byte, len("-NOAUTH"))
	if _, err := io.ReadFull(conn, reply); err != nil {
		return err
	}
	switch {
	case string(reply) == "+PONG\r\n", string(reply) == "-NOAUTH":
		return nil
	default:
		return fmt.Errorf("PING returned %q", reply)
	}
}
