package redlock_test

import (
	"context"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/redis/redlock"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	runConformance(t, servers, servers, "", "")
}

func TestLongConformanceOnFiveServers(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	runConformance(t, servers, servers, "", "")
}

func TestLongConformanceWithDocumentedACL(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	var user, password string
	for _, s := range servers {
		user, password = s.FewRights(t)
	}
	runConformance(t, servers, servers, user, password)
}

func TestLongConformanceWithMinorityDown(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c := open(t, servers)
	must(t, c.Release(t.Context(), grant(t, c, request("first", "h")))) // the first use needs all servers
	servers[1].Kill(t)
	servers[3].Pause(t)
	t.Cleanup(func() { servers[3].Resume(t) })
	runConformance(t, servers, []*servertest.Redis{servers[0], servers[2], servers[4]}, "", "")
}

func runConformance(t *testing.T, servers, healthy []*servertest.Redis, user, password string) {
	admin := open(t, healthy)
	if len(healthy) == len(servers) {
		// Clients that initialize new servers concurrently abort each other's repairs.
		must(t, admin.Release(t.Context(), grant(t, admin, request("first", "h"))))
	}
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) {
			p, err := connectAs(servers, user, password)
			if err == nil && len(healthy) == len(servers) {
				// The suite expects other clients to see each result at once, which a server that
				// the scheduler delays past the grace period would prevent.
				p.WaitForAll()
			}
			return p, err
		},
		Wipe: func(ctx context.Context) error {
			for _, client := range admin.clients {
				if len(healthy) == len(servers) {
					must(t, client.FlushAll(ctx).Err())
					continue
				}
				// Keep the master keys: without them, recovery would need an operator.
				for keys := client.Scan(ctx, 0, "piton:redlock:*:*", 1000).Iterator(); keys.Next(ctx); {
					must(t, client.Del(ctx, keys.Val()).Err())
				}
			}
			return nil
		},
		Leftovers: func(ctx context.Context, prefix string) (left int, err error) {
			for _, client := range admin.clients {
				for keys := client.Scan(ctx, 0, "piton:*", 1000).Iterator(); keys.Next(ctx); {
					ttl, err := client.PTTL(ctx, keys.Val()).Result()
					must(t, err)
					if strings.Contains(keys.Val(), prefix) && (ttl == -1 || ttl > redlock.Idle) {
						left++
					}
				}
			}
			return left, nil
		},
	})
}
