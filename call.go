package piton

import "context"

// A result holds the return values of a call to a coordinator or a guard.
type result[T any] struct {
	value T
	err   error
}

// callInterruptibly runs f in a new goroutine, because a driver may not honor cancellation.
// If ctx is done or closing is closed before f returns, it returns the cause and a channel that
// will receive f's result. Otherwise it returns f's result and a nil channel.
func callInterruptibly[T any](ctx context.Context, closing <-chan struct{}, f func(context.Context) (T, error)) (T, <-chan result[T], error) {
	pending := make(chan result[T], 1)
	go func() {
		growStack()
		value, err := f(ctx)
		pending <- result[T]{value, err}
	}()
	var zero T
	select {
	case r := <-pending:
		return r.value, nil, r.err
	case <-ctx.Done():
		return zero, pending, context.Cause(ctx)
	case <-closing:
		return zero, pending, ErrClosed
	}
}

// growStack grows a new goroutine's stack in one step, while it is nearly empty. Otherwise the
// runtime copies the stack repeatedly inside the client library, which took a seventh of the
// client's CPU time per Redis lock.
//
//go:noinline
func growStack() {
	var frame [8 << 10]byte
	touch(&frame)
}

// touch keeps the compiler from optimizing frame away.
//
//go:noinline
func touch(frame *[8 << 10]byte) { frame[0] = 0 }
