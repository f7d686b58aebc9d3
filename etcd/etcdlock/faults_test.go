package etcdlock_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

// softDeadline announces a deadline but never expires, so the time that the driver reserves for
// its diagnosis cannot run out on a busy machine.
type softDeadline struct{ context.Context }

func (softDeadline) Deadline() (time.Time, bool) { return time.Now().Add(100 * time.Millisecond), true }

func TestTimeoutExplainsDialError(t *testing.T) {
	t.Parallel()
	c := open(t, "127.0.0.1:1")
	conn := c.etcd.ActiveConnection()
	conn.Connect()
	servertest.Eventually(t, Timeout, func() bool { return conn.GetState() == connectivity.TransientFailure }, "dial failure")

	ctx := softDeadline{t.Context()}
	g := piton.Grant{Fence: piton.Fence{Lock: "a", Holder: "h"}}
	errs := map[string]error{}
	_, errs["Acquire"] = c.Acquire(ctx, Request("a", "h"))
	_, errs["Renew"] = c.Renew(ctx, g)
	_, errs["List"] = c.List(ctx, "", 0)
	errs["Release"] = c.Release(ctx, g)
	locker, err := piton.New(c)
	Must(t, err)
	t.Cleanup(func() { _ = locker.Close(t.Context()) }) // canceled: do not wait for the cleanup
	_, errs["Locker.Acquire"] = locker.Acquire(ctx, "a")
	for method, err := range errs {
		WantFailure(t, err, "127.0.0.1:1: connect: connection refused")
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: got %v, want a timeout", method, err)
		}
	}
}

// tamperedStream modifies the responses to keep-alive requests.
type tamperedStream struct {
	grpc.ClientStream
	tamper func(*pb.LeaseKeepAliveResponse)
}

func (s tamperedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if resp, ok := m.(*pb.LeaseKeepAliveResponse); ok && err == nil {
		s.tamper(resp)
	}
	return err
}

// A deposed leader acknowledges renewals that its successor never sees, and does not know newer
// leases. Neither response proves anything.
func TestRenewalByDeposedLeaderIsUnknown(t *testing.T) {
	direct, server := startParallel(t)
	for want, tamper := range map[string]func(*pb.LeaseKeepAliveResponse){
		"stale member":            func(resp *pb.LeaseKeepAliveResponse) { resp.Header.RaftTerm-- },
		"does not know the lease": func(resp *pb.LeaseKeepAliveResponse) { resp.TTL = 0 },
	} {
		c := open(t, server.Addr(), wrapStreams(func(s grpc.ClientStream) grpc.ClientStream {
			return tamperedStream{s, tamper}
		}))
		g := Acquire(t, c, "a", "h")
		_, err := c.Renew(t.Context(), g)
		WantFailure(t, err, want)
		WantFailure(t, c.RenewBatch(t.Context(), []piton.Grant{g})[0].Err, want)
		_, err = c.Acquire(t.Context(), Request("a", "h"))
		WantFailure(t, err, want)
		WantRenewed(t, direct, g)

		Enqueue(t, c, "a", "next")
		Release(t, c, g)
		_, err = c.Queue(t.Context(), Request("a", "next"))
		WantFailure(t, err, want)
		Abandon(t, c, "a", "next")
		_, err = c.Renew(t.Context(), g)
		WantLost(t, err, piton.ReasonExpired, 0)
	}
}

// Without keep-alives the client never notices the frozen member, so progress depends on hedging.
func TestLongFrozenLeader(t *testing.T) {
	t.Parallel()
	const ttl = 30 * time.Second
	cluster := servertest.StartEtcdCluster(t)
	c := open(t, cluster.Endpoints()[0])
	c.etcd.SetEndpoints(cluster.Endpoints()...)
	locker := NewLocker(t, c, ttl)
	held, err := locker.Acquire(t.Context(), "held")
	Must(t, err)
	leader := cluster.Leader(t)
	leader.Pause(t)
	defer leader.Resume(t)

	ctx, cancel := context.WithTimeout(t.Context(), 2*ttl)
	defer cancel()
	for range cluster.Members { // whichever member gets the first request
		lease, err := locker.Acquire(ctx, "a")
		Must(t, err)
		Must(t, lease.Release(ctx))
	}
	Must(t, held.Confirm(ctx), held.Release(ctx))

	_, err = c.Check(ctx)
	Must(t, err, ctx.Err()) // Check must not wait for the frozen member either
}
