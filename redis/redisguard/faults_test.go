package redisguard_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
)

// What the new holder reads after its seal must not change, whichever of the two wins the race.
func TestLongWriteRacesWithSeal(t *testing.T) {
	addr := servertest.StartRedis(t).Addr()
	const workers, rounds = 4, 2500
	var written, refused [workers]int
	var wg sync.WaitGroup
	for w := range workers {
		a, b := openGoRedis(t, addr), openRueidis(t, addr)
		wg.Go(func() {
			lock := "race " + strconv.Itoa(w)
			for round := range rounds {
				old, newer := fence(lock, piton.Token(2*round+1)), fence(lock, piton.Token(2*round+2))
				if round%2 == 1 {
					a, b = b, a
				}
				ok, err := raceOnce(t, a, b, old, newer)
				if err != nil {
					t.Errorf("round %d: %v", round, err)
					return
				}
				if ok {
					written[w]++
				} else {
					refused[w]++
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%v writes came before the seal, %v were refused", written, refused)
	for w := range workers {
		if written[w] == 0 || refused[w] == 0 {
			t.Errorf("worker %d: %d writes before the seal, %d refused; want a race", w, written[w], refused[w])
		}
	}
}

func raceOnce(t *testing.T, a, b *redisguard.Guard, old, newer piton.Fence) (written bool, err error) {
	key, value := a.Key(old.Lock, "value"), old.String()
	if err := a.Seal(t.Context(), old); err != nil {
		return false, err
	}
	ended := make(chan error, 1)
	go func() {
		_, err := a.Do(t.Context(), old, cmd("SET", key, value))
		ended <- err
	}()
	if err := b.Seal(t.Context(), newer); err != nil {
		return false, err
	}
	before, err := b.Do(t.Context(), newer, cmd("GET", key))
	if err != nil {
		return false, err
	}
	err = <-ended
	if err != nil && !errors.Is(err, piton.ErrStale) {
		return false, err
	}
	written = err == nil
	after, err := b.Do(t.Context(), newer, cmd("GETDEL", key))
	switch {
	case err != nil:
		return false, err
	case before[0] != after[0]:
		return false, fmt.Errorf("after the seal the value is %v, and then %v", before[0], after[0])
	case written != (after[0] == value):
		return false, fmt.Errorf("written: %v, but the value is %v", written, after[0])
	}
	return written, nil
}

func TestDataLossRejectsEarlierHolders(t *testing.T) {
	for name, forget := range map[string]func(*servertest.Redis){
		"flush":   func(s *servertest.Redis) { s.Command(t, "FLUSHALL") },
		"restart": func(s *servertest.Redis) { s.Kill(t); s.Restart(t) },
	} {
		t.Run(name, func(t *testing.T) {
			server := servertest.StartRedis(t, "--appendonly", "no")
			g, ctx := openGoRedis(t, server.Addr()), t.Context()
			old, newer, key := fence("a", 1), fence("a", 2), g.Key("a", "x")
			must(t, g.Seal(ctx, old), g.Seal(ctx, newer))
			_, err := g.DoOnce(ctx, newer, "1", cmd("SET", key, "1"))
			must(t, err)
			forget(server)
			servertest.Eventually(t, timeout, func() bool {
				_, ok, err := g.Mark(ctx, "a")
				return !ok && err == nil
			}, "server without a mark")
			for _, f := range []piton.Fence{old, newer} {
				_, err := g.DoOnce(ctx, f, "1", cmd("SET", key, "late"))
				wantNotSealed(t, err)
				wantOutcome(t, g, f, "1", redisguard.Undecided)
			}
			// Without a mark, the server cannot tell that this fence is stale.
			must(t, g.Seal(ctx, old))
			// The next seal restores the protection.
			next := fence("a", 3)
			must(t, g.Seal(ctx, next))
			do(t, g, next, cmd("SET", key, "next"))
			_, err = g.Do(ctx, old, cmd("SET", key, "late"))
			wantStale(t, err, old, next)
		})
	}
}

// Marks and data are rolled back together.
func TestLongFailoverLosesSeal(t *testing.T) {
	t.Parallel()
	s := servertest.StartRedisSentinel(t)
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: s.Name, SentinelAddrs: s.Addrs(), ContextTimeoutEnabled: true})
	t.Cleanup(func() { must(t, client.Close()) })
	g, err := redisguard.New(client)
	must(t, err)
	ctx, old, newer := t.Context(), fence("a", 1), fence("a", 2)
	key := g.Key("a", "x")
	must(t, g.Seal(ctx, old))
	do(t, g, old, cmd("SET", key, "kept"))
	s.LoseWrites(t, func() {
		must(t, g.Seal(ctx, newer))
		do(t, g, newer, cmd("SET", key, "lost"))
	})
	servertest.Eventually(t, timeout, func() bool {
		_, _, err := g.Mark(ctx, "a")
		return err == nil
	}, "a response of the new primary")
	_, err = g.Do(ctx, newer, cmd("SET", key, "on top of what is lost"))
	wantNotSealed(t, err)
	if got := do(t, g, old, cmd("GET", key))[0]; got != "kept" {
		t.Errorf("the value is %v", got) // as documented, the older holder is admitted again
	}
	must(t, g.Seal(ctx, newer))
	_, err = g.Do(ctx, old, cmd("SET", key, "late"))
	wantStale(t, err, old, newer)
}

// A replica may be behind, so even read-only commands must fail there.
func TestReplicaIsRejected(t *testing.T) {
	pair := servertest.StartRedisPair(t)
	primary, f := openGoRedis(t, pair.Primary.Addr()), fence("a", 1)
	key := primary.Key("a", "x")
	must(t, primary.Seal(t.Context(), f))
	do(t, primary, f, cmd("SET", key, "1"))
	servertest.Eventually(t, timeout, func() bool { return pair.Replica.Command(t, "GET", key) == "1" }, "replication")
	for name, g := range map[string]*redisguard.Guard{"go-redis": openGoRedis(t, pair.Replica.Addr()), "rueidis": openRueidis(t, pair.Replica.Addr())} {
		_, err := g.Do(t.Context(), f, cmd("GET", key))
		_, writeErr := g.Do(t.Context(), f, cmd("SET", key, "2"))
		_, scriptErr := g.Script("return redis.call('GET', KEYS[1])").Run(t.Context(), f, []string{key})
		for _, err := range []error{err, writeErr, scriptErr, g.Seal(t.Context(), f)} {
			if err == nil || !strings.Contains(err.Error(), "READONLY") || errors.Is(err, piton.ErrUnknown) {
				t.Errorf("%s: %v; want READONLY", name, err)
			}
		}
	}
}

func TestServerOutOfMemory(t *testing.T) {
	server := servertest.StartRedis(t)
	g, f := openGoRedis(t, server.Addr()), fence("a", 1)
	key := g.Key("a", "x")
	must(t, g.Seal(t.Context(), f))
	do(t, g, f, cmd("SET", key, "1"))
	server.Command(t, "CONFIG", "SET", "maxmemory", "1")
	_, err := g.Do(t.Context(), f, cmd("SET", key, "2"), cmd("SET", key, "3"))
	_, onceErr := g.DoOnce(t.Context(), f, "1", cmd("GET", key))
	for _, err := range []error{err, onceErr, g.Seal(t.Context(), fence("a", 2))} {
		if err == nil || !strings.Contains(err.Error(), "maxmemory") || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("%v; want OOM", err)
		}
	}
	if got := do(t, g, f, cmd("GET", key), cmd("DEL", key)); got[0] != "1" {
		t.Errorf("the value is %v", got[0])
	}
}

func TestRetention(t *testing.T) {
	server := servertest.SharedRedis(t)
	g, f := openGoRedis(t, server.Addr()), fence("retention", 1)
	mark := "piton:{retention}:mark"
	left := func() time.Duration {
		ms, _ := server.Command(t, "PTTL", mark).(int64)
		return time.Duration(ms) * time.Millisecond
	}
	want := func(what string, want time.Duration) {
		t.Helper()
		if got := left(); got > want || got < want-time.Minute {
			t.Errorf("%s the mark stays for %v; want %v", what, got, want)
		}
	}
	must(t, g.Seal(t.Context(), f))
	want("by default", -time.Millisecond)
	g.Retention = 48 * time.Hour
	do(t, g, f)
	want("after a write", g.Retention)
	g.Retention = 24 * time.Hour
	must(t, g.Seal(t.Context(), f))
	want("after a seal", g.Retention)
	g.Retention = 0
	do(t, g, f)
	want("after a write of a guard that keeps marks", -time.Millisecond)
	server.Command(t, "PEXPIRE", mark, "1")
	servertest.Eventually(t, timeout, func() bool { return server.Command(t, "EXISTS", mark) == int64(0) }, "end of the mark")
	_, err := g.Do(t.Context(), f)
	wantNotSealed(t, err)
}

func TestCheckWarns(t *testing.T) {
	server := servertest.StartRedis(t)
	for name, g := range map[string]*redisguard.Guard{"go-redis": openGoRedis(t, server.Addr()), "rueidis": openRueidis(t, server.Addr())} {
		check := func(policy string, retention time.Duration, want ...string) {
			t.Helper()
			server.Command(t, "CONFIG", "SET", "maxmemory-policy", policy)
			g.Retention = retention
			warnings, err := g.Check(t.Context())
			if err != nil || len(warnings) != len(want) {
				t.Errorf("%s, %s: %q, %v; want %q", name, policy, warnings, err, want)
				return
			}
			for i := range want {
				if !strings.Contains(warnings[i], want[i]) {
					t.Errorf("%s, %s: %q; want %q", name, policy, warnings[i], want[i])
				}
			}
		}
		check("noeviction", 0)
		check("allkeys-lru", 0, "allkeys-lru")
		check("volatile-lru", 0) // marks have no expiry
		check("volatile-lru", time.Hour, "volatile-lru")
		server.Command(t, "CONFIG", "SET", "appendonly", "no")
		check("noeviction", 0, "appendonly")
		server.Command(t, "CONFIG", "SET", "appendonly", "yes")
	}
}
