package pgxguard

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton/internal/guardsql"
)

// closeOnCancel closes conn if ctx ends, which rolls back its transaction even if the callback
// ignores ctx. Calling detach breaks that link and reports whether it did so in time. It may be
// called more than once.
func (g *Guard) closeOnCancel(ctx context.Context, conn *pgxpool.Conn) (detach func() bool) {
	socket, done := conn.Conn().PgConn().Conn(), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(done)
		_ = socket.Close() // unlike pgx.Conn, the socket is safe for concurrent use
	})
	return sync.OnceValue(func() bool {
		if stop() {
			return true
		}
		<-done
		g.discard(ctx, conn)
		return false
	})
}

// forwardCancel asks the server to cancel the statement on conn if ctx ends, and allows
// CommitTimeout for the response. Call finish once the statement has returned.
//
// The statement must run without cancellation. Otherwise pgx would close the connection at once,
// and the outcome would be unknown.
func (g *Guard) forwardCancel(ctx context.Context, conn *pgxpool.Conn) (finish func()) {
	finished := make(chan struct{})
	pgConn := conn.Conn().PgConn()
	stop := context.AfterFunc(ctx, func() {
		_ = pgConn.Conn().SetDeadline(time.Now().Add(g.commitTimeout()))
		ctx, cancel := g.cleanupContext(ctx)
		defer cancel()
		// A cancel request has no effect if it arrives before the statement runs, so repeat it.
		retry := time.NewTicker(g.commitTimeout() / 50)
		defer retry.Stop()
		for {
			// Always let the request complete: PgBouncer 1.18 crashes if it is abandoned.
			_ = pgConn.CancelRequest(ctx)
			select {
			case <-finished:
				return
			case <-retry.C:
			}
		}
	})
	return func() {
		if stop() {
			return
		}
		finished <- struct{}{}
		g.discard(ctx, conn) // a late cancel request could hit the connection's next user
	}
}

// discard closes conn so that the pool does not reuse it.
func (g *Guard) discard(ctx context.Context, conn *pgxpool.Conn) {
	ctx, cancel := g.cleanupContext(ctx)
	defer cancel()
	_ = conn.Conn().Close(ctx)
}

func (g *Guard) commitTimeout() time.Duration { return guardsql.CommitTimeout(g.CommitTimeout) }

// cleanupContext returns a context that outlives ctx and expires after CommitTimeout.
func (g *Guard) cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), g.commitTimeout())
}

// commitContext is a cheaper cleanupContext whose deadline may be up to 25% later.
func (g *Guard) commitContext(ctx context.Context) context.Context {
	return timedContext{context.WithoutCancel(ctx), g.timer.after(g.commitTimeout())}
}

// sharedTimer lets calls that start at about the same time share one timer. A timer per call would
// cost the client as much as the rest of a COMMIT.
type sharedTimer struct {
	mu       sync.Mutex
	ctx      context.Context
	deadline time.Time
}

// after returns a context that expires between d and 1.25*d from now.
func (s *sharedTimer) after(d time.Duration) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.ctx == nil || s.deadline.Sub(now) < d {
		s.deadline = now.Add(d + d/4)
		ctx, cancel := context.WithDeadline(context.Background(), s.deadline)
		context.AfterFunc(ctx, cancel)
		s.ctx = ctx
	}
	return s.ctx
}

// timedContext combines the values of one context with the deadline of another.
type timedContext struct {
	values context.Context
	context.Context
}

func (c timedContext) Value(key any) any {
	if v := c.values.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}
