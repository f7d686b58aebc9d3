package redisguard_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
)

var cmd = redisguard.Cmd

func TestCommandsAndTheirReplies(t *testing.T) { eachLibrary(t, testCommandsAndTheirReplies) }

func testCommandsAndTheirReplies(t *testing.T, g *redisguard.Guard, _ *servertest.Redis) {
	f := fence("invoices/7", piton.MaxToken)
	must(t, g.Seal(t.Context(), f))
	a, b, hash := g.Key(f.Lock, "a"), g.Key(f.Lock, "b"), g.Key(f.Lock, "hash")
	got := do(t, g, f,
		cmd("SET", a, "\x00\xff\r\n"), cmd("GET", a), cmd("GET", b), cmd("INCRBY", b, int64(7)),
		cmd("HSET", hash, "x", 1.5, "y", []byte("z"), "u", uint8(200)), cmd("HMGET", hash, "x", "y", "u", "none"),
		cmd("LRANGE", g.Key(f.Lock, "list"), 0, -1), cmd("MGET", a, b), cmd("PUBLISH", "channel", "m"), cmd("del", a, b, hash))
	want := []any{
		"OK", "\x00\xff\r\n", nil, int64(7), int64(3),
		[]any{"1.5", "z", "200", nil},
		[]any{},
		[]any{"\x00\xff\r\n", "7"},
		int64(0), int64(3),
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if got := do(t, g, f); len(got) != 0 {
		t.Errorf("no commands: %q", got)
	}
	mark, ok, err := g.Mark(t.Context(), f.Lock)
	if mark != f || !ok || err != nil {
		t.Errorf("mark %v, %v, %v; want %v", mark, ok, err, f)
	}
}

func TestRejectedFenceWritesNothing(t *testing.T) { eachLibrary(t, testRejectedFenceWritesNothing) }

func testRejectedFenceWritesNothing(t *testing.T, g *redisguard.Guard, server *servertest.Redis) {
	ctx, old, newer := t.Context(), fence("a", 9), fence("a", 10) // as text, "9" is greater
	key := g.Key("a", "x")
	twin := piton.Fence{Lock: "a", Token: 9, Holder: "twin"}
	write := func(f piton.Fence) error {
		_, err := g.Do(ctx, f, cmd("SET", key, "wrong"))
		return err
	}
	wantNotSealed(t, write(old))
	must(t, g.Seal(ctx, old), g.Seal(ctx, old))
	do(t, g, old, cmd("SET", key, "right"))
	wantNotSealed(t, write(newer))
	wantStale(t, write(twin), twin, old)
	wantStale(t, g.Seal(ctx, twin), twin, old)
	must(t, g.Seal(ctx, newer))
	wantStale(t, write(old), old, newer)
	wantStale(t, g.Seal(ctx, old), old, newer)
	if got := server.Command(t, "GET", key); got != "right" {
		t.Errorf("the value is %q", got)
	}
}

func TestFailedCommandKeepsEarlierWrites(t *testing.T) {
	eachLibrary(t, testFailedCommandKeepsEarlierWrites)
}

func testFailedCommandKeepsEarlierWrites(t *testing.T, g *redisguard.Guard, _ *servertest.Redis) {
	f, text, n := fence("a", 1), g.Key("a", "text"), g.Key("a", "n")
	must(t, g.Seal(t.Context(), f))
	_, err := g.Do(t.Context(), f, cmd("SET", text, "x"), cmd("INCR", n), cmd("LPUSH", text, "y"), cmd("INCR", n))
	var failed *redisguard.CommandError
	if !errors.As(err, &failed) || failed.At != 2 || !redis.HasErrorPrefix(err, "WRONGTYPE") || errors.Is(err, piton.ErrUnknown) {
		t.Errorf("got %v; want the third command refused by WRONGTYPE", err)
	}
	if got := do(t, g, f, cmd("MGET", text, n))[0]; !reflect.DeepEqual(got, []any{"x", "1"}) {
		t.Errorf("after two commands that were executed: %q", got)
	}
}

func TestInvalidCommandRunsNothing(t *testing.T) { eachLibrary(t, testInvalidCommandRunsNothing) }

func testInvalidCommandRunsNothing(t *testing.T, g *redisguard.Guard, _ *servertest.Redis) {
	f, a, b := fence("a", 1), g.Key("a", "a"), g.Key("a", "b")
	must(t, g.Seal(t.Context(), f))
	many := make([]any, 5000)
	for i := range many {
		many[i] = a
	}
	for want, wrong := range map[string]redisguard.Command{
		"Invalid command": cmd("SETT", a, 1),
		"command 2 is invalid: ERR Invalid number of arguments": cmd("SET", a),
		"Invalid number":       cmd("INCR"),
		"ERR Invalid command":  cmd("NONSENSE"),
		"is not declared":      cmd("LMPOP", 1, a, "LEFT"),
		"only Seal writes":     cmd("DEL", a, "piton:{a}:mark"),
		"argument 2 is a bool": cmd("SET", a, true),
		"name is empty":        cmd(""),
		"zero Command":         {},
		"key position 3":       cmd("SET", a, "1").KeysAt(3),
		"5001 words":           cmd("DEL", many...),
	} {
		_, err := g.Do(t.Context(), f, cmd("SET", b, "1"), wrong)
		var failed *redisguard.CommandError
		if err == nil || errors.As(err, &failed) || errors.Is(err, piton.ErrUnknown) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want an error with %q", err, want)
		}
	}
	if got := do(t, g, f, cmd("EXISTS", a, b))[0]; got != int64(0) {
		t.Errorf("%d keys were written", got)
	}
	do(t, g, f, cmd("RPUSH", a, 2, 1), cmd("LMPOP", 2, b, a, "LEFT").KeysAt(2, 3), cmd("SORT", a, "STORE", b).KeysAt(1, 3))
}

func TestCmdFindsKeys(t *testing.T) {
	g := openGoRedis(t, servertest.SharedRedis(t).Addr())
	f := fence("keys of commands", 1)
	key := func(name string) string { return g.Key(f.Lock, name) }
	must(t, g.Seal(t.Context(), f))
	for _, c := range []redisguard.Command{
		cmd("MSET", key("a"), 1, key("b"), 2), cmd("MSETNX", key("a"), 1, key("c"), 2),
		cmd("COPY", key("a"), key("c")), cmd("RENAME", key("c"), key("d")), cmd("UNLINK", key("c"), key("d")),
		cmd("BITOP", "AND", key("c"), key("a"), key("b")), cmd("LCS", key("a"), key("b")),
		cmd("ZADD", key("z"), 1, "m"), cmd("ZUNIONSTORE", key("y"), 2, key("z"), key("x"), "WEIGHTS", 1, 2), cmd("ZRANGESTORE", key("w"), key("y"), 0, -1),
		cmd("SADD", key("s"), "m"), cmd("SMOVE", key("s"), key("r"), "m"), cmd("SUNIONSTORE", key("q"), key("r"), key("s")),
		cmd("RPUSH", key("l"), "m"), cmd("LMOVE", key("l"), key("k"), "LEFT", "RIGHT"), cmd("PFADD", key("p"), 1), cmd("PFMERGE", key("o"), key("p")),
		cmd("XADD", key("stream"), "*", "a", "b"), cmd("EXPIRE", key("a"), 100), cmd("TIME"), cmd("PING"),
	} {
		do(t, g, f, c)
	}
}

// The guard works without COMMAND and explains other missing privileges.
func TestMissingPrivileges(t *testing.T) {
	server := servertest.StartRedis(t)
	user, password := server.FewRights(t)
	server.Command(t, "ACL", "SETUSER", user, "-command", "+incr")
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: password, ContextTimeoutEnabled: true})
	t.Cleanup(func() { must(t, client.Close()) })
	g, err := redisguard.New(client)
	must(t, err)
	f := fence("a", 1)
	must(t, g.Seal(t.Context(), f))
	_, err = g.DoOnce(t.Context(), f, "1", cmd("INCR", g.Key("a", "n")))
	must(t, err)
	if outcome, err := g.Outcome(t.Context(), f, "1"); outcome != redisguard.Committed || err != nil {
		t.Errorf("%v, %v", outcome, err)
	}
	_, err = g.Do(t.Context(), f, cmd("INCR", g.Key("a", "n")), cmd("SETT", g.Key("a", "n")))
	var failed *redisguard.CommandError
	if err == nil || !errors.As(err, &failed) || failed.At != 1 {
		t.Errorf("got %v; want the second command refused when it is run", err)
	}
	// HINCRBY runs in the epilogue, after the commands have been applied.
	server.Command(t, "ACL", "SETUSER", user, "-hincrby")
	if _, err = g.DoOnce(t.Context(), f, "2", cmd("INCR", g.Key("a", "n"))); !errors.Is(err, piton.ErrUnknown) || !strings.Contains(err.Error(), "HINCRBY") {
		t.Errorf("got %v; want it unknown, and the privileges named", err)
	}
	server.Command(t, "ACL", "SETUSER", user, "-persist")
	if err := g.Seal(t.Context(), fence("a", 2)); err == nil || !strings.Contains(err.Error(), "PERSIST and PEXPIRE on piton:*") {
		t.Errorf("got %v; want the privileges named", err)
	}
	server.Command(t, "ACL", "LOG", "RESET") // these denials were expected
}

func TestInvalidArgumentsAreNotSent(t *testing.T) {
	g := openGoRedis(t, "127.0.0.1:1") // nothing is sent
	ctx, good := t.Context(), fence("a", 1)
	wantRejected := func(what string, err error) {
		t.Helper()
		if err == nil || errors.Is(err, piton.ErrUnknown) || strings.Contains(err.Error(), "dial") {
			t.Errorf("%s: %v; want it refused before anything is sent", what, err)
		}
	}
	for _, f := range []piton.Fence{
		{Token: 1, Holder: "h"},
		{Lock: "a\xff", Token: 1, Holder: "h"},
		{Lock: "a", Holder: "h"},
		{Lock: "a", Token: piton.MaxToken + 1, Holder: "h"},
		{Lock: "a", Token: 1},
		{Lock: "a", Token: 1, Holder: "a\x00b"},
		{Lock: "a", Token: 1, Holder: strings.Repeat("h", redisguard.MaxHolderBytes+1)},
	} {
		_, err := g.Do(ctx, f)
		_, outcomeErr := g.Outcome(ctx, f, "id")
		wantRejected(fmt.Sprintf("seal of %#v", f), g.Seal(ctx, f))
		wantRejected(fmt.Sprintf("write of %#v", f), err)
		wantRejected(fmt.Sprintf("outcome of %#v", f), outcomeErr)
	}
	for _, id := range []string{"", strings.Repeat("i", redisguard.MaxOperationBytes+1)} {
		_, err := g.DoOnce(ctx, good, id)
		wantRejected("an id", err)
		_, err = g.Script("return 1").RunOnce(ctx, good, id, nil)
		wantRejected("an id of a script", err)
		_, err = g.Outcome(ctx, good, id)
		wantRejected("an outcome", err)
	}
	_, _, err := g.Mark(ctx, "")
	wantRejected("mark", err)
	ended, cancel := context.WithCancelCause(ctx)
	cause := errors.New("the lease is lost")
	cancel(cause)
	_, err = g.Do(ended, good)
	wantRejected("an ended context", err)
	if !errors.Is(err, cause) {
		t.Errorf("got %v; want the cause", err)
	}
	g.Retention = time.Second
	wantRejected("a short retention", g.Seal(ctx, good))
	_, err = redisguard.New(nil)
	wantRejected("no client", err)
	_, err = redisguard.NewRueidis(nil)
	wantRejected("no client", err)
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": "127.0.0.1:1"}})
	t.Cleanup(func() { must(t, ring.Close()) })
	_, err = redisguard.New(ring)
	wantRejected("a ring", err)
}
