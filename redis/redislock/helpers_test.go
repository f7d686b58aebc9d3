package redislock_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

const (
	// timeout bounds waits for events that must happen. It is reached only when a test fails.
	timeout = time.Minute

	// testClaim replaces redislock.Claim, so that a reservation outlasts a slow test.
	testClaim = 30 * time.Second
)

// library opens a coordinator with one client library and closes it when the test ends.
type library func(tb testing.TB, o *redis.Options) *redislock.Coordinator

var goRedis library = func(tb testing.TB, o *redis.Options) *redislock.Coordinator {
	tb.Helper()
	o.ContextTimeoutEnabled = true
	client := redis.NewClient(o)
	c, err := redislock.New(client)
	must(tb, err)
	c.SetClaim(testClaim)
	tb.Cleanup(func() { must(tb, c.Close(), client.Close()) })
	return c
}

var byRueidis library = func(tb testing.TB, o *redis.Options) *redislock.Coordinator {
	tb.Helper()
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{o.Addr}, Username: o.Username, Password: o.Password})
	must(tb, err)
	c, err := redislock.NewRueidis(client)
	must(tb, err)
	c.SetClaim(testClaim)
	tb.Cleanup(func() {
		must(tb, c.Close())
		client.Close()
	})
	return c
}

func eachLibrary(t *testing.T, test func(t *testing.T, lib library)) {
	t.Run("go-redis", func(t *testing.T) { test(t, goRedis) })
	t.Run("rueidis", func(t *testing.T) { test(t, byRueidis) })
}

// open returns a coordinator and an admin client for the server at addr.
func (lib library) open(tb testing.TB, addr string) (*redislock.Coordinator, *redis.Client) {
	tb.Helper()
	admin := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
	tb.Cleanup(func() { must(tb, admin.Close()) })
	return lib(tb, &redis.Options{Addr: addr}), admin
}

// fresh is like open on a new server.
func (lib library) fresh(tb testing.TB) (*redislock.Coordinator, *redis.Client, *servertest.Redis) {
	tb.Helper()
	server := servertest.StartRedis(tb)
	c, admin := lib.open(tb, server.Addr())
	return c, admin, server
}

// proxied returns a coordinator that connects through a fault proxy.
func (lib library) proxied(tb testing.TB, addr string, retries int) (*redislock.Coordinator, *faultproxy.Proxy) {
	tb.Helper()
	proxy := faultproxy.Start(tb, addr)
	return lib(tb, &redis.Options{Addr: proxy.Addr(), MaxRetries: retries}), proxy
}

func request(lock, holder string) piton.Request {
	return piton.Request{Lock: lock, Holder: holder, Owner: "owner of " + holder, TTL: time.Minute}
}

func grant(tb testing.TB, c piton.Coordinator, r piton.Request) piton.Grant {
	tb.Helper()
	g, err := c.Acquire(context.Background(), r)
	if err != nil {
		tb.Fatal(err)
	}
	return g
}

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

func wantLost(tb testing.TB, err error, reason piton.Reason, by piton.Token) {
	tb.Helper()
	var lost *piton.LostError
	if !errors.As(err, &lost) || lost.Reason != reason || lost.By != by {
		tb.Errorf("got %v; want lost: %s by %d", err, reason, by)
	}
}
