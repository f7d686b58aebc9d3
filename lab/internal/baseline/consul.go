package baseline

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"
)

type consulServer struct{ client *api.Client }

func (s consulServer) Close() error { return nil }

func (s consulServer) Lock(name string) Lock {
	return &consulLock{client: s.client, name: keyPrefix + name}
}

func (s consulServer) Delete(ctx context.Context, name string) error {
	l := consulLock{client: s.client, name: keyPrefix + name}
	pair, _, err := s.client.KV().Get(l.key(), consulRead(ctx))
	if err == nil && pair != nil && pair.Session != "" {
		_, err = s.client.Session().Destroy(pair.Session, consulWrite(ctx))
	}
	if err == nil {
		_, err = s.client.KV().DeleteTree(l.name+"/", consulWrite(ctx))
	}
	return err
}

// A consulLock is a key acquired under a session. Its tokens come from a separate counter key
// rather than from Consul's indexes.
type consulLock struct {
	client  *api.Client
	name    string
	session string // set by a successful TryAcquire
}

func (l *consulLock) key() string     { return l.name + "/lock" }
func (l *consulLock) counter() string { return l.name + "/counter" }

// TryAcquire reads the key first so that polling does not create a session each time. It uses the
// minimum lock-delay because the default would add 15 s to each takeover.
func (l *consulLock) TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	current, _, err := l.client.KV().Get(l.key(), consulRead(ctx))
	if err != nil || current != nil && current.Session != "" {
		return false, err
	}
	session, _, err := l.client.Session().CreateNoChecks(&api.SessionEntry{
		TTL: ttl.String(), Behavior: api.SessionBehaviorDelete, LockDelay: time.Millisecond,
	}, consulWrite(ctx))
	if err != nil {
		return false, err
	}
	ok, _, err := l.client.KV().Acquire(&api.KVPair{Key: l.key(), Value: []byte(owner), Session: session}, consulWrite(ctx))
	if ok {
		l.session = session
		return true, nil
	}
	_, destroyErr := l.client.Session().Destroy(session, consulWrite(ctx))
	return false, errors.Join(err, destroyErr)
}

func (l *consulLock) NextToken(ctx context.Context) (int64, error) {
	for {
		pair, _, err := l.client.KV().Get(l.counter(), consulRead(ctx))
		if err != nil {
			return 0, err
		}
		if pair == nil {
			pair = &api.KVPair{Key: l.counter(), Value: []byte("0")}
		}
		n, err := strconv.ParseInt(string(pair.Value), 10, 64)
		if err != nil {
			return 0, err
		}
		pair.Value = []byte(strconv.FormatInt(n+1, 10))
		ok, _, err := l.client.KV().CAS(pair, consulWrite(ctx))
		if err != nil || ok {
			return n + 1, err
		}
	}
}

func (l *consulLock) Renew(ctx context.Context, _ string, _ time.Duration) (bool, error) {
	entry, _, err := l.client.Session().Renew(l.session, consulWrite(ctx))
	return entry != nil, err
}

func (l *consulLock) Release(ctx context.Context, _ string) error {
	_, err := l.client.Session().Destroy(l.session, consulWrite(ctx))
	return err
}

func consulRead(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

func consulWrite(ctx context.Context) *api.WriteOptions {
	return new(api.WriteOptions).WithContext(ctx)
}
