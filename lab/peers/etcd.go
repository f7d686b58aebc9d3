package peers

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/pitonlock/piton/lab"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// openEtcd uses concurrency.Mutex with one session per acquisition. The token is the revision of
// the Lock response.
func openEtcd(raw, lock string, ttl time.Duration) (func(context.Context) (*lab.PeerLease, error), error) {
	u, err := url.Parse(raw)
	if err != nil {
		return nil, err
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{u.Host}, DialTimeout: 5 * time.Second})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (*lab.PeerLease, error) {
		granting, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		granted, err := client.Grant(granting, int64((ttl+time.Second-1)/time.Second))
		if err != nil {
			return nil, err
		}
		session, err := concurrency.NewSession(client, concurrency.WithLease(granted.ID))
		if err != nil {
			return nil, err
		}
		m := concurrency.NewMutex(session, lock)
		if err := m.Lock(ctx); err != nil {
			return nil, errors.Join(err, session.Close())
		}
		return &lab.PeerLease{
			Token: m.Header().Revision,
			Held: func(context.Context) bool {
				select {
				case <-session.Done():
					return false
				default:
					return true
				}
			},
			Release: func(ctx context.Context) error { return errors.Join(m.Unlock(ctx), session.Close()) },
		}, nil
	}, nil
}
