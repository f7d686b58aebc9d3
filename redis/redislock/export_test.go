package redislock

import (
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton/redis/internal/script"
)

const MigrationTimeout = migrationTimeout

// SetClaim overrides Claim in c's scripts. No other call may be in progress.
func (c *Coordinator) SetClaim(claim time.Duration) {
	patched := *serverScripts
	if c.isCluster {
		patched = *clusterScripts
	}
	for _, s := range []*script.Script{&patched.acquire, &patched.release, &patched.breakLock} {
		constants, body, _ := strings.Cut(s.Source, "\n")
		*s = script.New(fmt.Sprintf("%s claim = %d\n%s", constants, claim.Milliseconds(), body))
	}
	c.scripts = &patched
}
