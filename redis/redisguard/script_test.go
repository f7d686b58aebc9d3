package redisguard_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
)

func TestScripts(t *testing.T) { eachLibrary(t, testScripts) }

func testScripts(t *testing.T, g *redisguard.Guard, _ *servertest.Redis) {
	f, a, b := fence("a", 1), g.Key("a", "a"), g.Key("a", "b")
	must(t, g.Seal(t.Context(), f))
	run := func(source string, keys []string, args ...any) any {
		t.Helper()
		got, err := g.Script(source).Run(t.Context(), f, keys, args...)
		must(t, err)
		return got
	}
	for source, want := range map[string]any{
		"return {#KEYS, KEYS[1], KEYS[2], #ARGV, ARGV[1], ARGV[2], ARGV[3]}": []any{int64(2), a, b, int64(2), "x", "7"},
		"return {#_G.KEYS, loadstring('return #ARGV')()}":                    []any{int64(2), int64(2)},
		"local KEYS = 1; return KEYS -- a comment, and no line end":          int64(1),
		"redis.call('SET', KEYS[1], ARGV[2])":                                nil,
		"return redis.call('GET', KEYS[2])":                                  nil,
		"return redis.call('INCRBY', KEYS[1], ARGV[2])":                      int64(14),
		"return redis.status_reply('FINE')":                                  "FINE",
		"return {}":                                                          []any{},
		"return false":                                                       nil,
		"return true":                                                        int64(1),
		"return {1, {'a', {2}}}":                                             []any{int64(1), []any{"a", []any{int64(2)}}},
		"return select('#', ...)":                                            int64(0),
		"":                                                                   nil,
	} {
		if source == "return redis.call('INCRBY', KEYS[1], ARGV[2])" {
			do(t, g, f, cmd("SET", a, 7))
		}
		if got := run(source, []string{a, b}, "x", 7); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %#v; want %#v", source, got, want)
		}
	}
	if got := run("return #KEYS + #ARGV", nil); got != int64(0) {
		t.Errorf("without keys and arguments: %v", got)
	}
	many := make([]any, 20000)
	for i := range many {
		many[i] = i
	}
	if got := run("return {#ARGV, ARGV[#ARGV]}", nil, many...); !reflect.DeepEqual(got, []any{int64(20000), "19999"}) {
		t.Errorf("with many arguments: %v", got)
	}
}

func TestScriptsThatFail(t *testing.T) { eachLibrary(t, testScriptsThatFail) }

func testScriptsThatFail(t *testing.T, g *redisguard.Guard, _ *servertest.Redis) {
	f, key := fence("a", 1), g.Key("a", "x")
	must(t, g.Seal(t.Context(), f))
	for source, want := range map[string]string{
		"redis.call('SET', KEYS[1], 'x')\nredis.call('LPUSH', KEYS[1], 1)":    "WRONGTYPE",
		"redis.call('SET', KEYS[1], 'x')\nreturn redis.error_reply('MY OWN')": "MY OWN",
		"redis.call('SET', KEYS[1], 'x')\n\nerror('no')":                      "user_script:3: no",
	} {
		do(t, g, f, cmd("DEL", key))
		_, err := g.Script(source).Run(t.Context(), f, []string{key})
		var failed *redisguard.CommandError
		if !errors.As(err, &failed) || failed.At != -1 || !strings.HasPrefix(failed.Err.Error(), want) || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("%s: %v; want a CommandError with %q", source, err, want)
		}
		if got := do(t, g, f, cmd("GET", key))[0]; got != "x" {
			t.Errorf("%s: what it had written is %v", source, got)
		}
	}
	_, err := g.Script("redis.call('SET', KEYS[1], 'y')\nlocal = 1").Run(t.Context(), f, []string{key})
	if err == nil || !strings.Contains(err.Error(), "user_script:2:") || errors.Is(err, piton.ErrUnknown) {
		t.Errorf("a script that is no Lua: %v; want its second line named", err)
	}
	if _, err := g.Script("#!lua flags=no-writes\nreturn 1").Run(t.Context(), f, nil); err == nil || !strings.Contains(err.Error(), "#!") {
		t.Errorf("a script with flags: %v", err)
	}
	if _, err := g.Script("return 1").Run(t.Context(), f, nil, true); err == nil || !strings.Contains(err.Error(), "argument 1 is a") && !strings.Contains(err.Error(), "argument 1 of the script") {
		t.Errorf("an argument that is a bool: %v", err)
	}
	if _, err := g.Script("return 1").Run(t.Context(), f, []string{"piton:{a}:mark"}); err == nil {
		t.Error("a script may have the mark")
	}
}

func TestStaleScriptDoesNotRun(t *testing.T) {
	g := openGoRedis(t, servertest.SharedRedis(t).Addr())
	old, newer := fence("script of a stale holder", 1), fence("script of a stale holder", 2)
	key := g.Key(old.Lock, "x")
	for _, source := range []string{
		"return redis.call('SET', KEYS[1], 'wrong')",
		"end do return redis.call('SET', KEYS[1], 'wrong')", // escapes the wrapping function
	} {
		script := g.Script(source)
		_, err := script.Run(t.Context(), newer, []string{key})
		wantNotSealed(t, err)
		must(t, g.Seal(t.Context(), old), g.Seal(t.Context(), newer))
		_, err = script.Run(t.Context(), old, []string{key})
		wantStale(t, err, old, newer)
		if got := do(t, g, newer, cmd("EXISTS", key))[0]; got != int64(0) {
			t.Errorf("%s: the script of a stale holder has written", source)
		}
		old.Token, newer.Token = old.Token+2, newer.Token+2
	}
}

func TestScriptsAreReloaded(t *testing.T) { eachLibrary(t, testScriptsAreReloaded) }

func testScriptsAreReloaded(t *testing.T, g *redisguard.Guard, server *servertest.Redis) {
	f, key := fence("a", 1), g.Key("a", "n")
	for i := range int64(3) {
		server.Command(t, "SCRIPT", "FLUSH")
		must(t, g.Seal(t.Context(), f))
		if got := do(t, g, f, cmd("INCR", key))[0]; got != i+1 {
			t.Errorf("INCR number %d is %v", i+1, got)
		}
	}
	if err := g.Seal(t.Context(), piton.Fence{Lock: "a", Token: 1, Holder: "x"}); redis.HasErrorPrefix(err, "NOSCRIPT") {
		t.Error(err)
	}
}
