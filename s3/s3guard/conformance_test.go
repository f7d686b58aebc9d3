package s3guard_test

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/guardtest"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/s3/s3guard"
)

func TestLongConformance(t *testing.T) {
	server := servertest.SharedS3(t)
	bucket := server.NewBucket(t)
	admin, _ := connect(server.Endpoint())
	guardtest.Run(t, guardtest.Harness{
		BlockedAfter: time.Second, // enough for a few requests on a busy machine
		Open: func(ctx context.Context) (guardtest.Store, error) {
			client, transport := connect(server.Endpoint())
			guard, err := s3guard.New(client, bucket, "")
			if err != nil {
				return nil, err
			}
			return &store{Guard: guard, transport: transport}, guard.Check(ctx)
		},
		Marks: func(ctx context.Context, prefix string) (int, error) {
			keys, err := list(ctx, admin, bucket, "manifest/"+s3guard.Encode(prefix))
			return len(keys), err
		},
		InUse: func(s guardtest.Store) int {
			store := s.(*store)
			return int(store.running.Load() + store.transport.open.Load())
		},
	})
	if left, err := list(t.Context(), admin, bucket, "probe/"); err != nil || len(left) > 0 {
		t.Errorf("objects of checks are left: %q (%v)", left, err)
	}
}

// store adapts a guard to guardtest, which begins and ends transactions with separate calls. Each
// Tx callback therefore runs in its own goroutine and waits for those calls.
type store struct {
	*s3guard.Guard
	transport *countingTransport
	running   atomic.Int64
}

func (s *store) Close() error {
	s.transport.RoundTripper.(*http.Transport).CloseIdleConnections()
	return nil
}

var (
	errRollback = errors.New("rolled back")
	errRerun    = errors.New("what was read has changed")
)

func (s *store) Begin(ctx context.Context, f piton.Fence) (guardtest.Tx, error) {
	t := &stepTx{commit: make(chan bool, 1), result: make(chan error, 1)}
	began := make(chan *s3guard.Tx)
	s.running.Add(1)
	go func() {
		defer s.running.Add(-1)
		runs := 0
		t.result <- s.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
			if runs++; runs > 1 {
				return errRerun
			}
			began <- tx
			select {
			case commit := <-t.commit:
				if !commit {
					return errRollback
				}
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	}()
	select {
	case t.tx = <-began:
		return t, nil
	case err := <-t.result:
		return nil, err
	}
}

type stepTx struct {
	tx     *s3guard.Tx
	commit chan bool
	result chan error
	ended  bool
}

func (t *stepTx) Read(ctx context.Context, key string) (int64, error) {
	n, err := number(t.tx.Get(ctx, key))
	return int64(n), err
}

func (t *stepTx) Write(ctx context.Context, key string, value int64) error {
	return t.tx.Put(ctx, key, text(strconv.FormatInt(value, 10)))
}

func (t *stepTx) Commit(context.Context) error { return t.end(true) }

func (t *stepTx) Rollback(context.Context) error {
	if err := t.end(false); !errors.Is(err, errRollback) {
		return err
	}
	return nil
}

func (t *stepTx) end(commit bool) error {
	if t.ended {
		return nil
	}
	t.ended = true
	t.commit <- commit
	return <-t.result
}
