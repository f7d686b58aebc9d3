package peers

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/lab"
)

// openConsul uses api.Lock with its defaults, except for the session TTL. The token is LockIndex.
func openConsul(raw, lock string, ttl time.Duration) (func(context.Context) (*lab.PeerLease, error), error) {
	u, err := url.Parse(raw)
	if err != nil {
		return nil, err
	}
	client, err := api.NewClient(&api.Config{Address: u.Host})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (*lab.PeerLease, error) {
		l, err := client.LockOpts(&api.LockOptions{Key: lock, SessionTTL: ttl.String()})
		if err != nil {
			return nil, err
		}
		lost, err := l.Lock(ctx.Done())
		if err != nil {
			return nil, err
		}
		if lost == nil {
			return nil, context.Cause(ctx)
		}
		pair, _, err := client.KV().Get(lock, (&api.QueryOptions{}).WithContext(ctx))
		if err != nil || pair == nil {
			return nil, errors.Join(fmt.Errorf("cannot read the key of lock %s", lock), err, l.Unlock())
		}
		return &lab.PeerLease{
			Token: int64(pair.LockIndex), //piton:ignore 4d this measures the token Consul documents
			Held: func(context.Context) bool {
				select {
				case <-lost:
					return false
				default:
					return true
				}
			},
			Release: func(context.Context) error { return l.Unlock() },
		}, nil
	}, nil
}
