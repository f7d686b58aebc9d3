package redlock_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/redis/go-redis/v9"
)

// timeout bounds waits for events that must happen. It is reached only when a test fails.
const timeout = time.Minute

func TestMain(m *testing.M) {
	redis.SetLogger(silent{}) // it logs every failed dial
	os.Exit(servertest.Main(m))
}

type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

func startServers(tb testing.TB, n int) []*servertest.Redis {
	tb.Helper()
	var servers []*servertest.Redis
	for range n {
		servers = append(servers, servertest.StartRedis(tb))
	}
	return servers
}

// process is a coordinator that owns its connections.
type process struct {
	*redlock.Coordinator
	clients []redis.UniversalClient
}

func (p process) Close() error {
	errs := []error{p.Coordinator.Close()}
	for _, client := range p.clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

// connect returns a coordinator that waits for all servers, so that tests can inspect each of them
// after a call. Use StopWaitingForAll before stopping a server.
func connect(servers []*servertest.Redis) (process, error) {
	p, err := connectAs(servers, "", "")
	if err == nil {
		p.WaitForAll()
	}
	return p, err
}

func connectAs(servers []*servertest.Redis, user, password string) (process, error) {
	var p process
	for _, s := range servers {
		p.clients = append(p.clients, redis.NewClient(&redis.Options{Addr: s.Addr(), Username: user, Password: password, ContextTimeoutEnabled: true, MaxRetries: -1}))
	}
	var err error
	p.Coordinator, err = redlock.New(p.clients)
	return p, err
}

func open(tb testing.TB, servers []*servertest.Redis) process {
	tb.Helper()
	p, err := connect(servers)
	must(tb, err)
	tb.Cleanup(func() { must(tb, p.Close()) })
	return p
}

func request(lock, holder string) piton.Request {
	return piton.Request{Lock: lock, Holder: holder, Owner: "owner of " + holder, TTL: 10 * time.Minute}
}

func grant(tb testing.TB, c piton.Coordinator, r piton.Request) piton.Grant {
	tb.Helper()
	g, err := c.Acquire(context.Background(), r)
	must(tb, err)
	return g
}

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}
