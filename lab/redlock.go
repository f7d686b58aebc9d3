//go:build linux

package lab

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// redlockServer has the usual lock on each of several servers: Redlock, as its
// libraries have it.
type redlockServer []redis.UniversalClient

func (s redlockServer) prepare(context.Context) error { return nil }
func (s redlockServer) clean(context.Context) error   { return nil }

func (s redlockServer) close() error {
	var errs []error
	for _, client := range s {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

func (s redlockServer) lock(name string) usual {
	var l redlockLock
	for _, client := range s {
		l = append(l, redisLock{client, name})
	}
	return l
}

func (s redlockServer) forget(ctx context.Context, name string) error {
	_, err := s.lock(name).(redlockLock).most(func(l redisLock) (int64, error) {
		return 1, redisServer{l.client}.forget(ctx, name)
	})
	return err
}

type redlockLock []redisLock

// most calls f for every server at the same time. It returns the answers above 0, and
// an error when a majority failed.
func (l redlockLock) most(f func(redisLock) (int64, error)) (answers []int64, err error) {
	var mu sync.Mutex
	var group sync.WaitGroup
	var errs []error
	for _, one := range l {
		group.Go(func() {
			n, err := f(one)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else if n > 0 {
				answers = append(answers, n)
			}
		})
	}
	group.Wait()
	if len(errs) <= len(l)/2 {
		return answers, nil
	}
	return answers, errors.Join(errs...)
}

func (l redlockLock) majority(f func(redisLock) (bool, error)) (bool, error) {
	yes, err := l.most(func(one redisLock) (int64, error) {
		ok, err := f(one)
		if ok {
			return 1, err
		}
		return 0, err
	})
	return len(yes) > len(l)/2, err
}

func (l redlockLock) take(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	ok, err := l.majority(func(one redisLock) (bool, error) { return one.take(ctx, owner, ttl) })
	if !ok || err != nil {
		return false, errors.Join(err, l.release(ctx, owner))
	}
	return true, nil
}

// count is the greatest of the counters, which need not grow.
func (l redlockLock) count(ctx context.Context) (greatest int64, err error) {
	counts, err := l.most(func(one redisLock) (int64, error) { return one.count(ctx) })
	for _, n := range counts {
		greatest = max(greatest, n)
	}
	return greatest, err
}

func (l redlockLock) renew(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	return l.majority(func(one redisLock) (bool, error) { return one.renew(ctx, owner, ttl) })
}

func (l redlockLock) release(ctx context.Context, owner string) error {
	_, err := l.most(func(one redisLock) (int64, error) { return 1, one.release(ctx, owner) })
	return err
}
