package redisguard_test

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// timeout bounds waits for events that must happen. It is reached only when a test fails.
const timeout = time.Minute

func TestMain(m *testing.M) {
	redis.SetLogger(silent{}) // it logs every failed dial
	os.Exit(servertest.Main(m))
}

type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

func openGoRedis(tb testing.TB, addr string) *redisguard.Guard {
	tb.Helper()
	client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
	tb.Cleanup(func() { must(tb, client.Close()) })
	guard, err := redisguard.New(client)
	must(tb, err)
	return guard
}

func openRueidis(tb testing.TB, addrs ...string) *redisguard.Guard {
	tb.Helper()
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs})
	must(tb, err)
	tb.Cleanup(client.Close)
	guard, err := redisguard.NewRueidis(client)
	must(tb, err)
	return guard
}

// eachLibrary runs test with each client library, on a new server.
func eachLibrary(t *testing.T, test func(t *testing.T, g *redisguard.Guard, server *servertest.Redis)) {
	t.Run("go-redis", func(t *testing.T) {
		server := servertest.StartRedis(t)
		test(t, openGoRedis(t, server.Addr()), server)
	})
	t.Run("rueidis", func(t *testing.T) {
		server := servertest.StartRedis(t)
		test(t, openRueidis(t, server.Addr()), server)
	})
}

func fence(lock string, token piton.Token) piton.Fence {
	return piton.Fence{Lock: lock, Token: token, Holder: "holder of " + string(rune('a'+token%26))}
}

func must(tb testing.TB, errs ...error) {
	tb.Helper()
	if err := errors.Join(errs...); err != nil {
		tb.Fatal(err)
	}
}

// do runs commands that must succeed.
func do(tb testing.TB, g *redisguard.Guard, f piton.Fence, cmds ...redisguard.Command) []any {
	tb.Helper()
	replies, err := g.Do(context.Background(), f, cmds...)
	must(tb, err)
	return replies
}

func wantStale(tb testing.TB, err error, f, mark piton.Fence) {
	tb.Helper()
	var stale *piton.StaleError
	if !errors.As(err, &stale) || stale.Fence != f || stale.Mark != mark {
		tb.Errorf("got %v; want %v refused by %v", err, f, mark)
	}
}

func wantNotSealed(tb testing.TB, err error) {
	tb.Helper()
	if !errors.Is(err, piton.ErrNotSealed) || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrUnknown) {
		tb.Errorf("got %v; want piton.ErrNotSealed alone", err)
	}
}
