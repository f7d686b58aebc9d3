package redisclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/pitonlock/piton/redis/internal/script"
	"github.com/redis/go-redis/v9"
)

// GoRedis implements [Client] with go-redis.
type GoRedis struct {
	redis.UniversalClient
	Cluster *redis.ClusterClient // nil unless the client is a Cluster client
}

// NewGoRedis wraps c. Errors are prefixed with pkg, the name of the calling package.
func NewGoRedis(pkg string, c redis.UniversalClient) (*GoRedis, error) {
	switch c := c.(type) {
	case nil:
		return nil, fmt.Errorf("%s: client is nil", pkg)
	case *redis.Ring:
		return nil, fmt.Errorf("%s: *redis.Ring may route one lock to different servers; use a Cluster or a single server", pkg)
	case *redis.ClusterClient:
		return &GoRedis{c, c}, nil
	}
	return &GoRedis{c, nil}, nil
}

// Run implements [Client].
func (c *GoRedis) Run(ctx context.Context, s script.Script, keys []string, args []any) ([]any, error) {
	if c.Cluster != nil {
		// Load the slot map first, so that NodeError does not have to wait for it.
		if _, err := c.Cluster.MasterForKey(ctx, keys[0]); err != nil {
			return nil, err
		}
	}
	reply, err := s.Run(ctx, c.UniversalClient, keys, args...)
	return reply, c.NodeError(ctx, keys[0], err)
}

// NodeError labels a transport error with the address of the Cluster node that owns key. It also
// reloads the slot map, because go-redis does that only once a minute and a failover is quicker.
// Other errors, and nil, are returned as is.
func (c *GoRedis) NodeError(ctx context.Context, key string, err error) error {
	if c.Cluster == nil || err == nil || c.IsServerError(err) {
		return err
	}
	if node, lookupErr := c.Cluster.MasterForKey(ctx, key); lookupErr == nil {
		err = withAddress(node.Options().Addr, err)
	}
	c.Cluster.ReloadState(ctx)
	return err
}

// IsServerError implements [Client].
func (c *GoRedis) IsServerError(err error) bool {
	var reply redis.Error
	return errors.As(err, &reply)
}

// EachPrimary implements [Client].
func (c *GoRedis) EachPrimary(ctx context.Context, f func(ctx context.Context, do DoFunc) error) error {
	if c.Cluster == nil {
		return f(ctx, DoWith(c.UniversalClient))
	}
	var failed nodeErrors
	err := c.Cluster.ForEachMaster(ctx, func(ctx context.Context, r *redis.Client) error {
		failed.add(r.Options().Addr, f(ctx, DoWith(r)))
		return nil
	})
	return errors.Join(err, failed.join())
}

// DoWith returns a DoFunc that sends commands through c.
func DoWith(c redis.UniversalClient) DoFunc {
	return func(ctx context.Context, args ...string) (any, error) {
		all := make([]any, len(args))
		for i, arg := range args {
			all[i] = arg
		}
		return c.Do(ctx, all...).Result()
	}
}
