package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/pitonlock/piton/redis/internal/redisclient"
	"github.com/redis/go-redis/v9"
)

// checkGrace is how long Check waits for the remaining servers once a majority has responded.
const checkGrace = 250 * time.Millisecond

// Check returns a warning for each server that may evict locks, is a replica, Sentinel or Cluster
// node, is listed twice, or does not respond. It returns an error if fewer than a majority respond.
// It needs permission to run INFO.
func (c *Coordinator) Check(ctx context.Context) (warnings []string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	responded, errs := 0, []error(nil)
	namesByRunID := map[string]string{}
	ctxErr := c.gather(ctx, c.toAll(call{do: readInfo}), func(r response) bool {
		if r.err != nil {
			errs = append(errs, r.err)
			return false
		}
		if responded++; responded == c.majority {
			time.AfterFunc(checkGrace+c.grace, func() { cancel(errors.New("timed out")) })
		}
		info, name := r.value.(map[string]string), c.servers[r.from].name
		warnings = append(warnings, serverWarnings(info, name)...)
		id := info["run_id"]
		if other, seen := namesByRunID[id]; seen && id != "" {
			warnings = append(warnings, fmt.Sprintf("%s and %s are the same server; list each server once", min(name, other), max(name, other)))
		}
		namesByRunID[id] = name
		return false
	})
	if ctxErr != nil {
		errs = append(errs, ctxErr)
	}
	if responded < c.majority {
		return nil, fmt.Errorf("redlock: check: %w", c.noQuorumError(responded, errs))
	}
	for _, err := range errs {
		warnings = append(warnings, err.Error())
	}
	slices.Sort(warnings)
	return warnings, nil
}

// serverWarnings checks the INFO fields of one server.
func serverWarnings(info map[string]string, name string) (warnings []string) {
	if policy := info["maxmemory_policy"]; policy != "" && policy != "noeviction" {
		warnings = append(warnings, name+": "+lease.EvictionWarning(policy))
	}
	if info["role"] == "slave" {
		warnings = append(warnings, name+" is a replica and cannot vote; use independent servers")
	}
	if mode := info["redis_mode"]; mode != "" && mode != "standalone" {
		warnings = append(warnings, fmt.Sprintf("%s runs in %s mode; use independent servers", name, mode))
	}
	return warnings
}

func readInfo(ctx context.Context, client redis.UniversalClient) (any, error) {
	return redisclient.Info(ctx, redisclient.DoWith(client), "server", "replication", "memory")
}
