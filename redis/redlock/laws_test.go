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

func TestLawsOnThreeServers(t *testing.T) {
	servers := start(t, 3)
	laws(t, servers, servers, "", "")
}

func TestLawsOnFiveServers(t *testing.T) {
	servers := start(t, 5)
	laws(t, servers, servers, "", "")
}

// The user has the rights that the documentation says, and no others.
func TestLawsWithFewRights(t *testing.T) {
	servers := start(t, 3)
	var user, password string
	for _, s := range servers {
		user, password = s.FewRights(t)
	}
	laws(t, servers, servers, user, password)
}

// Of five servers two may be dead, or frozen.
func TestLawsWithADeadAndAFrozenServer(t *testing.T) {
	servers := start(t, 5)
	c := open(t, servers)
	must(t, c.Release(t.Context(), grant(t, c, request("first", "h")))) // formatted while all were there
	servers[1].Kill(t)
	servers[3].Pause(t)
	t.Cleanup(func() { servers[3].Resume(t) })
	laws(t, servers, []*servertest.Redis{servers[0], servers[2], servers[4]}, "", "")
}

func laws(t *testing.T, servers, living []*servertest.Redis, user, password string) {
	admin := open(t, living)
	locktest.Run(t, locktest.Harness{
		New: func(context.Context) (piton.Coordinator, error) { return connectAs(servers, user, password) },
		Wipe: func(ctx context.Context) error {
			for _, client := range admin.clients {
				if len(living) == len(servers) {
					must(t, client.FlushAll(ctx).Err())
					continue
				}
				// Three of five that know nothing would need an operator.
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
