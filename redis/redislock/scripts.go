package redislock

import (
	"embed"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/script"
)

//go:embed *.lua
var luaFiles embed.FS

var (
	serverScripts = newScripts("PUBLISH", "'piton:to:' .. inbox")

	// On a Cluster, PUBLISH does not count subscribers on other nodes, so it cannot detect a dead
	// waiter. A sharded channel in the lock's slot can.
	clusterScripts = newScripts("SPUBLISH", "string.sub(KEYS[1], 1, -5) .. 'to:' .. inbox")
)

type scripts struct {
	acquire, renew, release, breakLock script.Script
}

// newScripts assembles the scripts, given the publish command and the Lua expression for an
// inbox's channel. Lua recreates functions on every call, so each script places its "--#include"
// lines after its fast path.
func newScripts(publish, channel string) *scripts {
	constants := fmt.Sprintf("local max_token, idle, claim, linger = %d, %d, %d, %d\n",
		int64(piton.MaxToken), Idle.Milliseconds(), Claim.Milliseconds(), queueLinger.Milliseconds())
	pubsub := fmt.Sprintf("local publish = '%s'\nlocal function channel(inbox) return %s end\n", publish, channel)
	includes := strings.NewReplacer(
		"--#include tokens.lua\n", script.MustRead(luaFiles, "tokens.lua"),
		"--#include queue.lua\n", pubsub+script.MustRead(luaFiles, "queue.lua"))
	load := func(name string) script.Script {
		return script.New(constants + includes.Replace(script.MustRead(luaFiles, name)))
	}
	return &scripts{
		acquire:   load("acquire.lua"),
		renew:     load("renew.lua"),
		release:   load("release.lua"),
		breakLock: load("break.lua"),
	}
}
