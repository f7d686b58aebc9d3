package etcdlock

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/raftkv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// leaseID derives an acquisition's etcd lease ID from its lock and holder. A retried request
// therefore cannot create a second lease, and cleanup need not know which requests arrived.
func leaseID(lock, holder string) clientv3.LeaseID {
	sum := sha256.Sum256([]byte(holder + "\x00" + lock))
	return clientv3.LeaseID(binary.BigEndian.Uint64(sum[:])>>1 | 1) // positive and nonzero
}

// lease tracks an acquisition's etcd lease during one call of Acquire or Queue. The call must
// create or renew the lease once before it returns a grant.
type lease struct {
	c         *Coordinator
	id        clientv3.LeaseID
	requested time.Duration
	ttl       time.Duration // as granted by etcd; 0 until this call has created or renewed it
	inFlight  chan renewal  // set by startRefresh
}

func (c *Coordinator) newLease(r piton.Request) *lease {
	return &lease{c: c, id: leaseID(r.Lock, r.Holder), requested: r.TTL}
}

// startRefresh sends the renewal in the background, which saves refresh a round trip.
func (l *lease) startRefresh(ctx context.Context) {
	result := make(chan renewal, 1)
	l.inFlight = result
	go func() { result <- l.c.keepAlive(ctx, l.id) }()
}

// refresh renews the lease unless this call has already done so. See renewal.verify for term.
func (l *lease) refresh(ctx context.Context, term uint64) (err error) {
	switch {
	case l.inFlight != nil:
		l.ttl, err = (<-l.inFlight).verify(term)
		l.inFlight = nil
	case l.ttl == 0:
		l.ttl, err = l.c.keepAlive(ctx, l.id).verify(term)
	}
	return err
}

// createOrRefresh is like refresh, but creates the lease if it does not exist.
func (l *lease) createOrRefresh(ctx context.Context, term uint64) error {
	if l.ttl != 0 || l.inFlight != nil {
		if err := l.refresh(ctx, term); !errors.Is(err, raftkv.ErrLeaseNotFound) {
			return err
		}
	}
	seconds := int64((l.requested + time.Second - 1) / time.Second)
	resp, err := hedge(ctx, l.c, func(ctx context.Context) (*pb.LeaseGrantResponse, error) {
		return l.c.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(l.id), TTL: seconds})
	})
	switch err = clientv3.ContextError(ctx, err); {
	case errors.Is(err, rpctypes.ErrLeaseExist):
		return l.refresh(ctx, term)
	case err != nil:
		return err
	}
	l.ttl = time.Duration(resp.TTL) * time.Second
	return nil
}

// discard revokes the lease if this call has created or renewed it.
func (l *lease) discard(ctx context.Context) error {
	if l.ttl == 0 {
		return nil
	}
	return l.c.revoke(ctx, l.id)
}

// renewal is one member's response to a keep-alive request.
type renewal struct {
	ttl  time.Duration
	term uint64
	err  error
}

// verify returns the renewed TTL if the renewal can be trusted. term must come from a
// linearizable request made during the same call, before or after the renewal.
//
// Keep-alives bypass Raft, so a deposed leader can acknowledge one that its successor never
// sees. A leader of term or later was in office after the call began, and any successor
// restarts all TTLs when it is elected.
func (r renewal) verify(term uint64) (time.Duration, error) {
	if r.err == nil && r.term < term {
		return 0, fmt.Errorf("renewed by a stale member in Raft term %d, want term %d", r.term, term)
	}
	return r.ttl, r.err
}

// keepAlive restarts the TTL of a lease. Each request has its own stream, because a lease that
// has just expired would block the responses behind it.
func (c *Coordinator) keepAlive(ctx context.Context, id clientv3.LeaseID) renewal {
	resp, err := hedge(ctx, c, func(ctx context.Context) (*pb.LeaseKeepAliveResponse, error) {
		ctx, closeStream := context.WithCancel(ctx)
		defer closeStream()
		stream, err := c.leases.LeaseKeepAlive(ctx)
		if err != nil {
			return nil, err
		}
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil {
			return nil, err
		}
		return stream.Recv()
	})
	switch {
	case err != nil:
		return renewal{err: clientv3.ContextError(ctx, err)}
	case resp.TTL <= 0:
		return renewal{err: raftkv.ErrLeaseNotFound}
	}
	return renewal{ttl: time.Duration(resp.TTL) * time.Second, term: resp.Header.GetRaftTerm()}
}

// revoke deletes a lease and its keys. Delayed writes that refer to the lease then fail.
func (c *Coordinator) revoke(ctx context.Context, id clientv3.LeaseID) error {
	_, err := hedge(ctx, c, func(ctx context.Context) (*clientv3.LeaseRevokeResponse, error) {
		return c.client.Revoke(ctx, id)
	})
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return err
}
