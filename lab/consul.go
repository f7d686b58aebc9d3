//go:build linux

package lab

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/hashicorp/consul/api"
)

type consulServer struct{ client *api.Client }

func (s consulServer) prepare(context.Context) error { return nil }
func (s consulServer) clean(context.Context) error   { return nil }
func (s consulServer) close() error                  { return nil }

func (s consulServer) lock(name string) usual {
	return &consulLock{client: s.client, name: usualFolder + name}
}

func (s consulServer) forget(ctx context.Context, name string) error {
	l := consulLock{client: s.client, name: usualFolder + name}
	pair, _, err := s.client.KV().Get(l.key(), consulRead(ctx))
	if err == nil && pair != nil && pair.Session != "" {
		_, err = s.client.Session().Destroy(pair.Session, consulWrite(ctx))
	}
	if err == nil {
		_, err = s.client.KV().DeleteTree(l.name+"/", consulWrite(ctx))
	}
	return err
}

// consulLock is a key that is acquired under a session. The counter beside it is of
// the lock's own, as programs have it that do not know of indexes.
type consulLock struct {
	client  *api.Client
	name    string
	session string // of the last take that succeeded
}

func (l *consulLock) key() string     { return l.name + "/lock" }
func (l *consulLock) counter() string { return l.name + "/counter" }

// take looks before it makes a session, since it is called again and again. The
// shortest lock-delay that the client can ask for spares the proof a wait of 15 s
// each time.
func (l *consulLock) take(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	there, _, err := l.client.KV().Get(l.key(), consulRead(ctx))
	if err != nil || there != nil && there.Session != "" {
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
	_, endErr := l.client.Session().Destroy(session, consulWrite(ctx))
	return false, errors.Join(err, endErr)
}

func (l *consulLock) count(ctx context.Context) (int64, error) {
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

func (l *consulLock) renew(ctx context.Context, _ string, _ time.Duration) (bool, error) {
	entry, _, err := l.client.Session().Renew(l.session, consulWrite(ctx))
	return entry != nil, err
}

func (l *consulLock) release(ctx context.Context, _ string) error {
	_, err := l.client.Session().Destroy(l.session, consulWrite(ctx))
	return err
}

func consulRead(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

func consulWrite(ctx context.Context) *api.WriteOptions {
	return new(api.WriteOptions).WithContext(ctx)
}
