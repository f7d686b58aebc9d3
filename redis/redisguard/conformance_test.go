package redisguard_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redisguard"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

func TestConformance(t *testing.T) {
	runConformance(t, redis.UniversalOptions{Addrs: []string{servertest.StartRedis(t).Addr()}})
}

func TestConformanceWithDocumentedACL(t *testing.T) {
	server := servertest.StartRedis(t)
	o := redis.UniversalOptions{Addrs: []string{server.Addr()}}
	o.Username, o.Password = server.FewRights(t)
	runConformance(t, o)
}

// The Cluster is tested with the documented ACL rule, which has commands that only it needs.
func TestLongConformanceOnCluster(t *testing.T) {
	cluster := startCluster(t)
	o := redis.UniversalOptions{Addrs: cluster.Addrs()}
	for _, node := range cluster.Nodes() {
		o.Username, o.Password = node.FewRights(t)
	}
	runConformance(t, o)
}

// runConformance runs the suite with each client library.
func runConformance(t *testing.T, o redis.UniversalOptions) {
	o.ContextTimeoutEnabled = true
	option := rueidis.ClientOption{InitAddress: o.Addrs, Username: o.Username, Password: o.Password}
	admin := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: o.Addrs})
	t.Cleanup(func() { must(t, admin.Close()) })
	for name, connect := range map[string]func() (*store, error){
		"go-redis": func() (*store, error) {
			c := redis.NewUniversalClient(&o)
			guard, err := redisguard.New(c)
			inUse := func() int { stats := c.PoolStats(); return int(stats.TotalConns - stats.IdleConns) }
			return &store{Guard: guard, close: c.Close, inUse: inUse}, err
		},
		"rueidis": func() (*store, error) {
			c, err := rueidis.NewClient(option)
			if err != nil {
				return nil, err
			}
			guard, err := redisguard.NewRueidis(c)
			return &store{Guard: guard, close: func() error { c.Close(); return nil }, inUse: func() int { return 0 }}, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			guardtest.Run(t, guardtest.Harness{
				Open:  func(context.Context) (guardtest.Store, error) { return connect() },
				Marks: func(ctx context.Context, prefix string) (int, error) { return marks(ctx, admin, prefix) },
				InUse: func(s guardtest.Store) int { return s.(*store).inUse() },
			})
		})
	}
}

// marks counts the high-water marks of locks that start with prefix.
func marks(ctx context.Context, admin redis.UniversalClient, prefix string) (int, error) {
	var n atomic.Int64
	count := func(ctx context.Context, r *redis.Client) error {
		keys := r.Scan(ctx, 0, "piton:{*", 1000).Iterator()
		for keys.Next(ctx) {
			if strings.HasPrefix(keys.Val(), "piton:{"+prefix) {
				n.Add(1)
			}
		}
		return keys.Err()
	}
	var err error
	switch c := admin.(type) {
	case *redis.ClusterClient:
		err = c.ForEachMaster(ctx, count)
	case *redis.Client:
		err = count(ctx, c)
	}
	return int(n.Load()), err
}

// store adapts a Guard to guardtest.Store. Its transactions buffer writes until Commit.
type store struct {
	*redisguard.Guard
	close func() error
	inUse func() int
}

func (s *store) Close() error { return s.close() }

func (s *store) Begin(ctx context.Context, f piton.Fence) (guardtest.Tx, error) {
	if _, err := s.Do(ctx, f); err != nil {
		return nil, err
	}
	return &bufferedTx{store: s, fence: f, writes: map[string]int64{}}, nil
}

type bufferedTx struct {
	store *store
	fence piton.Fence

	mu     sync.Mutex
	writes map[string]int64
	ended  bool
}

func (t *bufferedTx) key(key string) string { return t.store.Key(t.fence.Lock, key) }

func (t *bufferedTx) Read(ctx context.Context, key string) (int64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if value, ok := t.writes[key]; ok {
		return value, nil
	}
	replies, err := t.store.Do(ctx, t.fence, redisguard.Cmd("GET", t.key(key)))
	if err != nil || replies[0] == nil {
		return 0, err
	}
	return strconv.ParseInt(replies[0].(string), 10, 64)
}

func (t *bufferedTx) Write(_ context.Context, key string, value int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writes[key] = value
	return nil
}

func (t *bufferedTx) Commit(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return fmt.Errorf("the transaction has ended")
	}
	t.ended = true
	var sets []redisguard.Command
	for key, value := range t.writes {
		sets = append(sets, redisguard.Cmd("SET", t.key(key), value))
	}
	_, err := t.store.Do(ctx, t.fence, sets...)
	return err
}

func (t *bufferedTx) Rollback(context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	return nil
}
