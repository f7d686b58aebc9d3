package redislock

import (
	"context"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/redisclient"
)

// Check returns a warning for each unsafe setting on the server, or on any primary of a Cluster:
// an eviction policy that can drop locks, or a user that cannot notify waiters. It needs
// permission to run INFO, and returns an error if a server cannot be reached.
func (c *Coordinator) Check(ctx context.Context) (warnings []string, err error) {
	policies, err := redisclient.InfoValues(ctx, c.client, "memory", "maxmemory_policy")
	if err != nil {
		return nil, fmt.Errorf("redislock: check: %w", err)
	}
	for _, policy := range policies {
		if policy != "noeviction" {
			warnings = append(warnings, lease.EvictionWarning(policy))
		}
	}
	err = c.client.EachPrimary(ctx, func(ctx context.Context, do redisclient.DoFunc) error {
		_, err := do(ctx, "PUBLISH", "piton:to:", "")
		return err
	})
	switch {
	case err == nil:
	case !c.client.IsServerError(err):
		return warnings, fmt.Errorf("redislock: check: %w", err)
	case strings.HasPrefix(err.Error(), "NOPERM"):
		denied, rule := "run PUBLISH", "+publish"
		if strings.Contains(err.Error(), "channel") {
			denied, rule = "use the channels piton:*", "&piton:*"
		}
		warnings = append(warnings, fmt.Sprintf("the user may not %s, so it cannot notify waiters; run ACL SETUSER NAME %s", denied, rule))
	}
	return warnings, nil
}
