package consullock

import (
	"context"
	"fmt"
)

// Check returns a warning for each agent setting that can lose locks. It returns an error if
// the agent is unreachable or the ACL token lacks read access to agent_prefix "".
func (c *Coordinator) Check(ctx context.Context) (warnings []string, err error) {
	var self struct{ DebugConfig struct{ DevMode bool } }
	if _, err := c.client.Raw().Query("/v1/agent/self", &self, consistent(ctx)); err != nil {
		return nil, fmt.Errorf("consullock: check: %w", err)
	}
	if self.DebugConfig.DevMode {
		warnings = append(warnings, "the agent runs with -dev and forgets every lock when it restarts; run it with -data-dir")
	}
	return warnings, nil
}
