package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/internal/lease"
	"github.com/redis/go-redis/v9"
)

const (
	callTimeout    = 5 * time.Second
	stragglerGrace = 2 * time.Millisecond // see gather
)

var (
	errBacklog = errors.New("too many requests are queued for this server")
	errExpired = errors.New("the request expired in the queue for this server")
)

// call is a request to one server.
type call struct {
	lock    string    // selects the lane
	expires time.Time // dropped if still queued then; if zero, when the caller's context ends
	do      callFunc
}

type callFunc func(ctx context.Context, client redis.UniversalClient) (any, error)

// response is the result of a call.
type response struct {
	from  int // server index
	value any
	err   error
}

// reply returns the value of a scriptCall, or the zero Reply if it failed.
func (r response) reply() lease.Reply {
	reply, _ := r.value.(lease.Reply)
	return reply
}

// toAll addresses a call to every server.
func (c *Coordinator) toAll(one call) []*call {
	return slices.Repeat([]*call{&one}, len(c.servers))
}

// toSome addresses a call to the servers with the given indexes.
func (c *Coordinator) toSome(one call, servers ...int) []*call {
	calls := make([]*call, len(c.servers))
	for _, i := range servers {
		calls[i] = &one
	}
	return calls
}

// send queues calls[i] for server i, skipping nil entries. The returned channel receives one
// response per call and need not be drained.
func (c *Coordinator) send(ctx context.Context, calls []*call) <-chan response {
	responses := make(chan response, len(calls))
	for i, one := range calls {
		if one == nil {
			continue
		}
		s := c.servers[i]
		c.inFlight.add(1)
		// A lane is one of the server's FIFO queues. It keeps the calls for a lock in order.
		queued := s.lanes[laneOf(one.lock)].enqueue(func() {
			defer c.inFlight.add(-1)
			value, err := c.execute(ctx, s, one)
			responses <- response{i, value, s.wrap(err)}
		})
		if !queued {
			c.inFlight.add(-1)
			responses <- response{i, nil, s.wrap(errBacklog)}
		}
	}
	return responses
}

// execute runs a call that has reached the front of its lane, unless it is no longer needed.
func (c *Coordinator) execute(ctx context.Context, s *server, one *call) (any, error) {
	switch {
	case c.closed.Load():
		return nil, piton.ErrClosed
	case one.expires.IsZero() && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !one.expires.IsZero() && time.Now().After(one.expires):
		return nil, errExpired
	}
	// Canceling a request in flight would cost a connection and might not stop the request.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	defer s.late.Store(false)
	return one.do(ctx, s.client)
}

// gather sends the calls and passes each response to handle, which reports whether it has seen
// enough. The remaining servers then get as much time again plus stragglerGrace, because each
// extra response makes a lease more robust. Servers already marked late are not waited for.
//
// gather returns an error only if ctx ends before handle has seen enough.
func (c *Coordinator) gather(ctx context.Context, calls []*call, handle func(response) (enough bool)) error {
	start := time.Now()
	responses := c.send(ctx, calls)
	pending := make([]*server, 0, len(calls))
	for i, s := range c.servers {
		if calls[i] != nil {
			pending = append(pending, s)
		}
	}
	var graceOver <-chan time.Time // nil until handle has seen enough
	for len(pending) > 0 {
		select {
		case r := <-responses:
			pending = slices.DeleteFunc(pending, func(s *server) bool { return s == c.servers[r.from] })
			if !handle(r) {
				continue
			}
			if allLate(pending) {
				return nil
			}
			if graceOver == nil {
				graceOver = time.After(time.Since(start) + c.grace)
			}
		case <-graceOver:
			markLate(pending)
			return nil
		case <-ctx.Done():
			markLate(pending)
			if graceOver != nil {
				return nil
			}
			return noResponseError(pending, context.Cause(ctx))
		}
	}
	return nil
}

func allLate(servers []*server) bool {
	return !slices.ContainsFunc(servers, func(s *server) bool { return !s.late.Load() })
}

func markLate(servers []*server) {
	for _, s := range servers {
		s.late.Store(true)
	}
}

func noResponseError(servers []*server, cause error) error {
	var names []string
	for _, s := range servers {
		names = append(names, s.name)
	}
	return fmt.Errorf("no response from %s: %w", strings.Join(names, ", "), cause)
}

// noQuorumError reports that too few servers responded. Nil entries in errs are ignored.
func (c *Coordinator) noQuorumError(responded int, errs []error) error {
	summary := fmt.Errorf("%d of %d servers answered, want %d", responded, len(c.servers), c.majority)
	return errors.Join(append([]error{summary}, errs...)...)
}

// tally counts the servers' replies to a renewal, release or break.
type tally struct {
	done, free, conflicts int
	newest                lease.Reply // the conflicting grant with the highest token
	sameHolder            bool        // some conflicting grant belongs to the caller
	errs                  []error
}

func (t *tally) count(reply lease.Reply, err error) {
	switch {
	case err != nil:
		t.errs = append(t.errs, err)
	case reply.Code == lease.Done:
		t.done++
	case !reply.Conflict:
		t.free++
	default:
		t.conflicts++
		t.sameHolder = t.sameHolder || reply.SameHolder
		if reply.Token > t.newest.Token {
			t.newest = reply
		}
	}
}

func (t *tally) responded() int { return t.done + t.free + t.conflicts }

func (t *tally) lostError(g piton.Grant) error {
	return lease.Reply{Token: t.newest.Token, SameHolder: t.sameHolder}.LostError(g)
}
