package piton

import (
	"context"
	"time"
)

// FenceFromContext returns the fence of the lease that ctx belongs to and reports whether there
// is one. A context belongs to a lease if it derives from [Lease.Context] or from the context
// that [Locker.Do] passes to its function.
func FenceFromContext(ctx context.Context) (Fence, bool) {
	l, ok := ctx.Value(leaseKey{}).(*Lease)
	if !ok {
		return Fence{}, false
	}
	return l.Fence(), true
}

// TimeLeft returns the time until the deadline of the lease that ctx belongs to. The result is at
// most the TTL, and zero or negative once the deadline has passed. If ctx belongs to no lease
// (see [FenceFromContext]), ok is false.
func TimeLeft(ctx context.Context) (left time.Duration, ok bool) {
	l, ok := ctx.Value(leaseKey{}).(*Lease)
	if !ok {
		return 0, false
	}
	return l.timeLeft(), true
}

type leaseKey struct{}

// A leaseContext acts like context.WithValue(context.WithoutCancel(values), leaseKey{}, lease).
// It is stored inside the Lease, which saves two allocations per acquisition.
type leaseContext struct {
	values context.Context
	lease  *Lease
}

func (c *leaseContext) Deadline() (t time.Time, ok bool) { return }
func (c *leaseContext) Done() <-chan struct{}            { return nil }
func (c *leaseContext) Err() error                       { return nil }

func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{}) {
		return c.lease
	}
	return c.values.Value(key)
}

// mergeCancel returns a child of ctx that is also canceled, with other's cause, when other is done.
func mergeCancel(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
