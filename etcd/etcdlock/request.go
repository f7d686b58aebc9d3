package etcdlock

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// nextMember is how long a member may keep silent before the next one is asked, too.
const nextMember = 500 * time.Millisecond

// ask makes a request that does no harm when it is carried out twice. The client sends its
// requests to the members in turn, and takes 12 s or more to notice that one is frozen or cut off:
// an acquisition, which is three requests, meets it each time in a cluster of three. So when there is no
// answer the next member is asked beside it, and the first answer counts. A cluster that is
// only slow is not worse off by that.
func ask[T any](ctx context.Context, c *Coordinator, request func(ctx context.Context) (T, error)) (value T, err error) {
	if len(c.client.Endpoints()) == 1 {
		return request(ctx)
	}
	type answer struct {
		value T
		err   error
	}
	pause := nextMember
	if end, ok := ctx.Deadline(); ok {
		pause = max(min(pause, time.Until(end)/4), time.Millisecond)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // of those that are left
	answers := make(chan answer)
	next := time.NewTimer(pause)
	defer next.Stop()
	for {
		go func() {
			value, err := request(ctx)
			select {
			case answers <- answer{value, err}:
			case <-ctx.Done():
			}
		}()
		select {
		case a := <-answers:
			return a.value, a.err
		case <-ctx.Done():
			return value, ctx.Err()
		case <-next.C:
			pause *= 2 // a cluster without a leader is not to drown in what it cannot answer
			next.Reset(pause)
		}
	}
}

// commit makes a transaction that does no harm when it is made twice.
func (c *Coordinator) commit(ctx context.Context, conditions []clientv3.Cmp, then, otherwise []clientv3.Op) (*clientv3.TxnResponse, error) {
	return ask(ctx, c, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return c.client.Txn(ctx).If(conditions...).Then(then...).Else(otherwise...).Commit()
	})
}

// get reads keys.
func (c *Coordinator) get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	return ask(ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) { return c.client.Get(ctx, key, opts...) })
}
