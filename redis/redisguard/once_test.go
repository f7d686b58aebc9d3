package redisguard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
)

func TestRepeatedOperationReturnsFirstResult(t *testing.T) {
	eachLibrary(t, testRepeatedOperationReturnsFirstResult)
}

func testRepeatedOperationReturnsFirstResult(t *testing.T, g *redisguard.Guard, server *servertest.Redis) {
	ctx, f, n, text := t.Context(), fence("a", 1), g.Key("a", "n"), g.Key("a", "text")
	must(t, g.Seal(ctx, f))
	script := g.Script("redis.call('INCR', KEYS[1]); if ARGV[1] == '' then return nil end; error('on purpose')")
	var replies []any
	for range 3 {
		once, err := g.DoOnce(ctx, f, "1", cmd("INCR", n), cmd("GET", text), cmd("SET", text, "\x00\xff"), cmd("GET", text))
		must(t, err)
		if want := []any{int64(1), nil, "OK", "\x00\xff"}; !reflect.DeepEqual(once, want) {
			t.Errorf("got %q; want %q", once, want)
		}
		_, err = g.DoOnce(ctx, f, "fails", cmd("INCR", n), cmd("INCR", text))
		var failed *redisguard.CommandError
		if !errors.As(err, &failed) || failed.At != 1 {
			t.Errorf("got %v; want the second command refused", err)
		}
		answer, err := script.RunOnce(ctx, f, "script", []string{n}, "")
		must(t, err)
		_, err = script.RunOnce(ctx, f, "script that fails", []string{n}, "x")
		if !errors.As(err, &failed) || failed.At != -1 || answer != nil {
			t.Errorf("scripts: %v, %v", answer, err)
		}
		if _, err := g.DoOnce(ctx, f, "wrong", cmd("INCR")); err == nil {
			t.Error("a command without arguments is accepted")
		}
		if _, err := g.DoOnce(ctx, f, "1", cmd("INCR", n)); err == nil || !strings.Contains(err.Error(), "of 4 commands") {
			t.Errorf("an id of another operation: %v", err)
		}
		replies = append(replies, do(t, g, f, cmd("GET", n))...)
	}
	if want := []any{"4", "4", "4"}; !reflect.DeepEqual(replies, want) {
		t.Errorf("INCR was executed %q times; want %q", replies, want)
	}
	// An operation that failed validation is not recorded.
	if outcome, err := g.Outcome(ctx, f, "wrong"); outcome != redisguard.Undecided || err != nil {
		t.Errorf("%v, %v", outcome, err)
	}
	_, err := g.DoOnce(ctx, f, "wrong", cmd("INCR", n))
	must(t, err)
	// IDs are scoped to a fence.
	next := fence("a", 2)
	must(t, g.Seal(ctx, next))
	_, err = g.DoOnce(ctx, next, "1", cmd("INCR", n))
	must(t, err)
	if got := server.Command(t, "GET", n); got != "6" {
		t.Errorf("n is %v; want 6", got)
	}
}

func wantOutcome(tb testing.TB, g *redisguard.Guard, f piton.Fence, id string, want redisguard.Outcome) {
	tb.Helper()
	if got, err := g.Outcome(tb.Context(), f, id); got != want || err != nil {
		tb.Errorf("the outcome of %q is %v, %v; want %v", id, got, err, want)
	}
}

func TestOutcomes(t *testing.T) {
	g := openGoRedis(t, servertest.SharedRedis(t).Addr())
	ctx, lock := t.Context(), "outcomes"
	old, newer, twin := fence(lock, 1), fence(lock, 2), piton.Fence{Lock: lock, Token: 1, Holder: "twin"}
	once := func(f piton.Fence, id string) error {
		_, err := g.DoOnce(ctx, f, id, cmd("INCR", g.Key(lock, "n")))
		return err
	}
	wantOutcome(t, g, old, "1", redisguard.Undecided) // never sealed
	must(t, g.Seal(ctx, old), once(old, "1"))
	wantOutcome(t, g, old, "1", redisguard.Committed)
	wantOutcome(t, g, old, "2", redisguard.Undecided) // may be on its way
	wantOutcome(t, g, twin, "1", redisguard.NotCommitted)
	wantOutcome(t, g, newer, "1", redisguard.Undecided)
	must(t, g.Seal(ctx, newer))
	wantStale(t, once(old, "1"), old, newer)
	wantStale(t, once(old, "2"), old, newer)
	wantOutcome(t, g, old, "1", redisguard.Committed)
	wantOutcome(t, g, old, "2", redisguard.NotCommitted)
	for i := range redisguard.Remembered { // these push out what the old holder did
		must(t, once(newer, fmt.Sprint(i)))
	}
	wantOutcome(t, g, old, "1", redisguard.Undecided)
	wantOutcome(t, g, old, "2", redisguard.Undecided)
	wantOutcome(t, g, newer, "0", redisguard.Committed)
	must(t, g.Seal(ctx, fence(lock, 3)))
	wantOutcome(t, g, newer, "0", redisguard.Committed)
	wantOutcome(t, g, newer, "never", redisguard.NotCommitted)
	if got := fmt.Sprint(redisguard.Undecided, redisguard.Committed, redisguard.NotCommitted); got != "undecided committed not committed" {
		t.Error(got)
	}
}

// The record of operations is lost with the mark, even though their data remains.
func TestOutcomesWithoutTheMark(t *testing.T) {
	server := servertest.SharedRedis(t)
	g, lock := openGoRedis(t, server.Addr()), "outcomes without the mark"
	old := fence(lock, 1)
	must(t, g.Seal(t.Context(), old))
	_, err := g.DoOnce(t.Context(), old, "1", cmd("INCR", g.Key(lock, "n")))
	must(t, err)
	server.Command(t, "DEL", "piton:{"+lock+"}:mark")
	wantOutcome(t, g, old, "1", redisguard.Undecided)
	must(t, g.Seal(t.Context(), fence(lock, 2)))
	wantOutcome(t, g, old, "1", redisguard.Undecided)
	must(t, g.Seal(t.Context(), fence(lock, 3)))
	wantOutcome(t, g, old, "1", redisguard.Undecided)
	wantOutcome(t, g, fence(lock, 2), "1", redisguard.NotCommitted)
}

func TestOperationRecordIsBounded(t *testing.T) {
	server := servertest.SharedRedis(t)
	g, lock := openGoRedis(t, server.Addr()), "bounded"
	for token := range 5 {
		f := fence(lock, piton.Token(token+1))
		must(t, g.Seal(t.Context(), f))
		for i := range 100 {
			_, err := g.DoOnce(t.Context(), f, fmt.Sprint(i), cmd("INCR", g.Key(lock, "n")))
			must(t, err)
		}
		for i := range 100 { // the most recent ones must not run again
			if i >= 100-redisguard.Remembered {
				_, err := g.DoOnce(t.Context(), f, fmt.Sprint(i), cmd("INCR", g.Key(lock, "n")))
				must(t, err)
			}
		}
	}
	if fields := server.Command(t, "HLEN", "piton:{bounded}:mark"); fields != int64(2*redisguard.Remembered+4) {
		t.Errorf("the mark has %v fields", fields)
	}
	if got := server.Command(t, "GET", g.Key(lock, "n")); got != "500" {
		t.Errorf("n is %v; want 500", got)
	}
}

// breakAt resets the connection in direction dir at the next script call, and counts the calls.
func breakAt(proxy *faultproxy.Proxy, dir faultproxy.Direction, sent *atomic.Int64) {
	var once sync.Once
	proxy.OnData(func(d faultproxy.Direction, data []byte) {
		if d == faultproxy.ToServer && bytes.Contains(bytes.ToLower(data), []byte("evalsha")) {
			sent.Add(1)
			once.Do(func() { proxy.Set(dir, faultproxy.Reset) })
		}
	})
}

// The connection is cut 100 times before the request arrives and 100 times before the response.
func TestLongDoOnceSurvivesConnectionCuts(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(tb testing.TB, addr string) *redisguard.Guard{
		"go-redis": openGoRedis,
		"rueidis":  func(tb testing.TB, addr string) *redisguard.Guard { return openRueidis(tb, addr) },
	} {
		t.Run(name, func(t *testing.T) {
			server := servertest.StartRedis(t)
			proxy := faultproxy.Start(t, server.Addr())
			g, f := connect(t, proxy.Addr()), fence("a", 1)
			key := g.Key("a", "n")
			must(t, g.Seal(t.Context(), f))
			do(t, g, f) // load the script
			for _, dir := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
				server.Command(t, "DEL", key)
				for i := range 100 {
					cutOff(t, g, proxy, dir, f, fmt.Sprint(dir, i), key, int64(i+1))
				}
				if got := server.Command(t, "GET", key); got != "100" {
					t.Errorf("cut %v: INCR was executed %v times; want 100", dir, got)
				}
			}
		})
	}
}

func cutOff(t *testing.T, g *redisguard.Guard, proxy *faultproxy.Proxy, dir faultproxy.Direction, f piton.Fence, id, key string, want int64) {
	t.Helper()
	var sent atomic.Int64
	breakAt(proxy, dir, &sent)
	once := func() ([]any, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		return g.DoOnce(ctx, f, id, cmd("INCR", key))
	}
	_, err := once()
	proxy.OnData(nil)
	proxy.Heal()
	if !errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) || sent.Load() != 1 {
		t.Fatalf("cut %v: %v, sent %d times; want it unknown, and sent once", dir, err, sent.Load())
	}
	servertest.Eventually(t, timeout, func() bool {
		replies, err := once()
		if err == nil && replies[0] != want {
			t.Fatalf("INCR answers %v; want %d", replies[0], want)
		}
		return err == nil
	}, "a response after a cut")
	wantOutcome(t, g, f, id, redisguard.Committed)
}

func TestLongClusterClientDoesNotRetryWrites(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	proxies := map[string]*faultproxy.Proxy{}
	for _, addr := range cluster.Addrs() {
		proxies[addr] = faultproxy.Start(t, addr)
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: cluster.Addrs(), ContextTimeoutEnabled: true, MaxRetries: 3, MaxRedirects: 3,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, proxies[addr].Addr())
		},
	})
	t.Cleanup(func() { must(t, client.Close()) })
	g, err := redisguard.New(client)
	must(t, err)
	f := fence("a", 1)
	key := g.Key("a", "n")
	proxy := proxies[cluster.Primaries[cluster.PrimaryOf(t, key)].Addr()]
	must(t, g.Seal(t.Context(), f))
	for i := range int64(20) {
		do(t, g, f)
		var sent atomic.Int64
		breakAt(proxy, faultproxy.ToClient, &sent)
		_, err := g.Do(t.Context(), f, cmd("INCR", key))
		proxy.OnData(nil)
		proxy.Heal()
		if !errors.Is(err, piton.ErrUnknown) || sent.Load() != 1 {
			t.Fatalf("%v, sent %d times; want it unknown, and sent once", err, sent.Load())
		}
		servertest.Eventually(t, timeout, func() bool {
			replies, err := g.Do(t.Context(), f, cmd("GET", key))
			if err == nil && replies[0] != fmt.Sprint(i+1) {
				t.Fatalf("n is %v; want %d", replies[0], i+1)
			}
			return err == nil
		}, "a response after a cut")
	}
	if err := g.Seal(t.Context(), piton.Fence{Lock: "a", Token: 1, Holder: "other"}); !strings.Contains(fmt.Sprint(err), "stale") {
		t.Error(err)
	}
}
