package baseline

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// A redlockServer implements classic Redlock: a redisLock on a majority of independent nodes.
type redlockServer []redis.UniversalClient

func (s redlockServer) Close() error {
	var errs []error
	for _, client := range s {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}

func (s redlockServer) Lock(name string) Lock {
	var l redlockLock
	for _, client := range s {
		l = append(l, redisLock{client, name})
	}
	return l
}

func (s redlockServer) Delete(ctx context.Context, name string) error {
	_, err := s.Lock(name).(redlockLock).onAll(func(l redisLock) (int64, error) {
		return 1, redisServer{l.client}.Delete(ctx, name)
	})
	return err
}

type redlockLock []redisLock

// onAll calls f on all nodes concurrently. It returns the positive results, and an error only if
// a majority failed.
func (l redlockLock) onAll(f func(redisLock) (int64, error)) (results []int64, err error) {
	var mu sync.Mutex
	var group sync.WaitGroup
	var errs []error
	for _, node := range l {
		group.Go(func() {
			n, err := f(node)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else if n > 0 {
				results = append(results, n)
			}
		})
	}
	group.Wait()
	if len(errs) <= len(l)/2 {
		return results, nil
	}
	return results, errors.Join(errs...)
}

func (l redlockLock) majority(f func(redisLock) (bool, error)) (bool, error) {
	votes, err := l.onAll(func(node redisLock) (int64, error) {
		ok, err := f(node)
		if ok {
			return 1, err
		}
		return 0, err
	})
	return len(votes) > len(l)/2, err
}

func (l redlockLock) TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	ok, err := l.majority(func(node redisLock) (bool, error) { return node.TryAcquire(ctx, owner, ttl) })
	if !ok || err != nil {
		return false, errors.Join(err, l.Release(ctx, owner))
	}
	return true, nil
}

// NextToken returns the highest of the nodes' counters, which is not guaranteed to increase.
func (l redlockLock) NextToken(ctx context.Context) (greatest int64, err error) {
	counts, err := l.onAll(func(node redisLock) (int64, error) { return node.NextToken(ctx) })
	for _, n := range counts {
		greatest = max(greatest, n)
	}
	return greatest, err
}

func (l redlockLock) Renew(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	return l.majority(func(node redisLock) (bool, error) { return node.Renew(ctx, owner, ttl) })
}

func (l redlockLock) Release(ctx context.Context, owner string) error {
	_, err := l.onAll(func(node redisLock) (int64, error) { return 1, node.Release(ctx, owner) })
	return err
}
