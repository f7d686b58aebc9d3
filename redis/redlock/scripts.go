package redlock

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

// Idle is how long a server keeps a lock's token counter after its last grant or renewal.
const Idle = time.Hour

// maxClockLead is how far tokens may push a server's logical clock past its wall clock. Tokens
// further ahead are tracked per lock; see common.lua.
const maxClockLead = 24 * time.Hour

const (
	lockPrefix  = "piton:redlock:lock:"
	tokenPrefix = "piton:redlock:token:"
	masterKey   = "piton:redlock:master"
	aheadKey    = "piton:redlock:ahead"
)

// Reply codes in addition to lease.Refused and lease.Done.
const (
	codeUninitialized = -1 // the server is new or has lost its data
	codeCommitted     = 2  // an earlier attempt of this holder committed here
	codeFree          = 3  // a renewal found no lock; Token holds the server's time in ms
	codeDuplicate     = 4  // the server has already seen this attempt
)

//go:embed *.lua
var luaFiles embed.FS

var (
	acquireScript      = loadScript("acquire.lua")
	commitScript       = loadScript("commit.lua")
	renewScript        = loadScript("renew.lua")
	restoreScript      = loadScript("restore.lua")
	releaseScript      = loadScript("release.lua")
	breakScript        = loadScript("break.lua")
	repairBeginScript  = loadScript("repair_begin.lua")
	repairEpochScript  = loadScript("repair_epoch.lua")
	repairFinishScript = loadScript("repair_finish.lua")
)

func loadScript(name string) script.Script {
	constants := fmt.Sprintf("local max_token, idle, max_lead = %d, %d, %d\n",
		int64(piton.MaxToken), Idle.Milliseconds(), maxClockLead.Milliseconds())
	return script.New(constants + script.MustRead(luaFiles, "common.lua") + script.MustRead(luaFiles, name))
}

func keys(lock string) []string {
	return []string{lockPrefix + lock, tokenPrefix + lock, masterKey, aheadKey}
}

// scriptCall returns a call that runs s on the keys of lock and yields a lease.Reply.
func scriptCall(s script.Script, lock string, expires time.Time, args ...any) call {
	return call{lock, expires, func(ctx context.Context, client redis.UniversalClient) (any, error) {
		values, err := s.Run(ctx, client, keys(lock), args...)
		if err != nil {
			return nil, script.Explain(err)
		}
		return lease.ParseReply(values)
	}}
}
