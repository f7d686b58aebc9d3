package bench

import (
	"context"
	"errors"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/consul/consullock"
	"github.com/pitonlock/piton/internal/servertest"
)

func consulClient(t *testing.T, addr string) *api.Client {
	t.Helper()
	config := api.DefaultConfig()
	config.Address = addr
	c, err := api.NewClient(config)
	must(t, err)
	return c
}

// Measures uncontended locks and handoff between two clients on one Consul server.
func TestLongConsul(t *testing.T) {
	addr := servertest.StartConsul(t).Addr()
	c := consulClient(t, addr)
	co, err := consullock.New(c)
	must(t, err)
	l := locker(t, co)
	newSession := func() (string, error) { // the client's own method cannot disable lock-delay
		var answer struct{ ID string }
		_, err := c.Raw().Write("/v1/session/create", map[string]any{
			"TTL": "600s", "Behavior": "delete", "LockDelay": "0s", "NodeChecks": []string{}, "Checks": []string{},
		}, &answer, nil)
		return answer.ID, err
	}
	shared, err := newSession()
	must(t, err)
	acquire := func(lock, id string) error {
		ok, _, err := c.KV().Acquire(&api.KVPair{Key: lock, Value: []byte("me"), Session: id}, nil)
		if err == nil && !ok {
			err = errors.New("the lock is not free")
		}
		return err
	}
	lockOf := func(lock, id string) error {
		m, err := c.LockOpts(&api.LockOptions{Key: lock, Session: id, SessionTTL: "30s"})
		if err != nil {
			return err
		}
		if _, err := m.Lock(nil); err != nil {
			return err
		}
		return m.Unlock()
	}
	variants := []variant{
		{"baseline: a session, acquire, destroy", func(_ context.Context, w int) error {
			id, err := newSession()
			if err != nil {
				return err
			}
			if err := acquire(name("baseline", w), id); err != nil {
				return err
			}
			_, err = c.Session().Destroy(id, nil)
			return err
		}},
		{"acquire, release in an existing session", func(_ context.Context, w int) error {
			if err := acquire(name("kv", w), shared); err != nil {
				return err
			}
			_, _, err := c.KV().Release(&api.KVPair{Key: name("kv", w), Session: shared}, nil)
			return err
		}},
		{"**piton**, consullock", func(ctx context.Context, w int) error { return take(ctx, l, name("piton", w)) }},
		{"api.Lock, one session", func(_ context.Context, w int) error { return lockOf(name("lock", w), shared) }},
		{"api.Lock, a session for each lock", func(_ context.Context, w int) error { return lockOf(name("lock2", w), "") }},
	}
	report(t, "consul", freeLocks(t, variants))
	report(t, "consul-handoff", handOffs(t, []contenders{
		{"**piton**, consullock", func(t *testing.T, _ int) func(context.Context, string) (func() error, error) {
			co, err := consullock.New(consulClient(t, addr))
			must(t, err)
			return byPiton(locker(t, co))
		}},
		{"api.Lock", func(t *testing.T, _ int) func(context.Context, string) (func() error, error) {
			c := consulClient(t, addr)
			return func(ctx context.Context, lock string) (func() error, error) {
				m, err := c.LockOpts(&api.LockOptions{Key: lock, SessionTTL: "30s"})
				if err != nil {
					return nil, err
				}
				lost, err := m.Lock(ctx.Done())
				if err == nil && lost == nil {
					err = context.Cause(ctx)
				}
				return m.Unlock, err
			}
		}},
	}, contenderCounts()[:2], nil))
}
