package etcdlock

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

const (
	hedgeDelay            = 500 * time.Millisecond // before a request also goes to the next member
	maxDiagnosisTime      = 100 * time.Millisecond // reserved by withDialDiagnosis
	maxConcurrentRequests = 64                     // per call of List or RenewBatch
)

// hedge sends an idempotent request, repeats it while there is no response, and returns the
// first result.
//
// The client picks members round-robin and needs 12 s or more to notice a frozen one. An
// acquisition takes three requests, so in a three-member cluster each one would hit it.
func hedge[T any](ctx context.Context, c *Coordinator, request func(context.Context) (T, error)) (resp T, err error) {
	if len(c.client.Endpoints()) == 1 {
		return request(ctx)
	}
	delay := hedgeDelay
	if deadline, ok := ctx.Deadline(); ok {
		delay = max(min(delay, time.Until(deadline)/4), time.Millisecond)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // abandons the slower copies

	type result struct {
		resp T
		err  error
	}
	results := make(chan result)
	for {
		go func() {
			resp, err := request(ctx)
			select {
			case results <- result{resp, err}:
			case <-ctx.Done():
			}
		}()
		select {
		case r := <-results:
			return r.resp, r.err
		case <-ctx.Done():
			return resp, ctx.Err()
		case <-time.After(delay):
			delay *= 2 // do not flood a cluster that has no leader
		}
	}
}

// commit runs an idempotent transaction.
func (c *Coordinator) commit(ctx context.Context, conditions []clientv3.Cmp, then, otherwise []clientv3.Op) (*clientv3.TxnResponse, error) {
	return hedge(ctx, c, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		return c.client.Txn(ctx).If(conditions...).Then(then...).Else(otherwise...).Commit()
	})
}

// get performs a linearizable read.
func (c *Coordinator) get(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, explain := c.withDialDiagnosis(ctx)
	resp, err := hedge(ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.client.Get(ctx, key, opts...)
	})
	return resp, explain(err)
}

// withDialDiagnosis improves the error of a call that cannot connect. The client redials until
// the deadline and then reports only "deadline exceeded". The returned context expires slightly
// early, and explain uses the remaining time to add the dial error. Call explain exactly once.
func (c *Coordinator) withDialDiagnosis(ctx context.Context) (_ context.Context, explain func(error) error) {
	conn := c.client.ActiveConnection()
	deadline, ok := ctx.Deadline()
	if !ok || conn.GetState() == connectivity.Ready {
		return ctx, func(err error) error { return err }
	}
	reserve := min(time.Until(deadline)/10, maxDiagnosisTime)
	shortened, cancel := context.WithDeadline(ctx, deadline.Add(-reserve))
	return shortened, func(err error) error {
		cancel()
		timedOutDialing := errors.Is(err, context.DeadlineExceeded) &&
			conn.GetState() == connectivity.TransientFailure
		if !timedOutDialing || ctx.Err() != nil {
			return err
		}
		// Without the client's wait-for-ready option, gRPC fails at once with the dial error.
		_, dialErr := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if status.Code(dialErr) != codes.Unavailable {
			return err
		}
		cause := strings.TrimPrefix(status.Convert(dialErr).Message(), "connection error: desc = ")
		if unquoted, err := strconv.Unquote(cause); err == nil {
			cause = unquoted
		}
		return fmt.Errorf("no connection (%s): %w", cause, err)
	}
}

// forEachConcurrently calls f for 0 through n-1 and waits for all calls to return.
func forEachConcurrently(n int, f func(i int)) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentRequests)
	for i := range n {
		slots <- struct{}{}
		wg.Go(func() {
			f(i)
			<-slots
		})
	}
	wg.Wait()
}
