// Package pgxlock implements a [piton.Coordinator] on a pgx connection pool. It shares the tables
// and guarantees of package sqllock, and wakes waiters with LISTEN/NOTIFY instead of polling.
//
// While there are waiters, it keeps one extra connection outside the pool for LISTEN. That does not
// work through a transaction pooler such as PgBouncer: waiters fall back to polling unless
// [WithListener] points at the server itself.
package pgxlock

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqllock"
)

var (
	_ piton.Coordinator  = (*Coordinator)(nil)
	_ piton.Waiter       = (*Coordinator)(nil)
	_ piton.BatchRenewer = (*Coordinator)(nil)
	_ piton.Inspector    = (*Coordinator)(nil)
	_ piton.Breaker      = (*Coordinator)(nil)
)

const (
	dialTimeout       = 5 * time.Second
	pingInterval      = 10 * time.Second // on an idle listening connection
	minReconnectDelay = 50 * time.Millisecond
	maxReconnectDelay = 2 * time.Second
)

var errPooler = errors.New("cannot LISTEN through a connection pooler; point WithListener at the server")

// Coordinator is a [sqllock.Coordinator] that also implements [piton.Waiter]. It is safe for
// concurrent use.
type Coordinator struct {
	*sqllock.Coordinator
	db           *sql.DB
	listenConfig *pgx.ConnConfig
	options      []sqllock.Option

	mu       sync.Mutex
	watchers map[string]map[chan struct{}]struct{} // by lock
	closed   bool
	session  *session // nil while there are no watchers
	running  sync.WaitGroup
}

// A session lasts from the first watcher's arrival until the last one leaves, across reconnects.
type session struct {
	ctx    context.Context // canceled when the session ends, or by Close
	cancel context.CancelFunc
	ready  chan struct{} // closed after the first LISTEN succeeds or err is set
	err    error         // a permanent failure
	once   sync.Once     // closes ready
}

// Option configures a [Coordinator].
type Option func(*Coordinator)

// WithListener configures the LISTEN connection. The default is the pool's configuration.
func WithListener(config *pgx.ConnConfig) Option {
	return func(c *Coordinator) { c.listenConfig = config }
}

// WithLocks passes options on to [sqllock.New], such as [sqllock.WithStrictExpiry].
func WithLocks(opts ...sqllock.Option) Option {
	return func(c *Coordinator) { c.options = append(c.options, opts...) }
}

// New returns a coordinator that uses pool. It does not contact the database. The caller closes the
// coordinator first and then the pool.
func New(pool *pgxpool.Pool, opts ...Option) (*Coordinator, error) {
	if pool == nil {
		return nil, errors.New("pgxlock: New was given a nil pool")
	}
	c := &Coordinator{listenConfig: pool.Config().ConnConfig, watchers: map[string]map[chan struct{}]struct{}{}}
	for _, o := range opts {
		o(c)
	}
	c.db = stdlib.OpenDBFromPool(pool)
	var err error
	if c.Coordinator, err = sqllock.New(c.db, sqllock.Postgres, c.options...); err != nil {
		return nil, errors.Join(err, c.db.Close())
	}
	if c.listenConfig == nil {
		return nil, errors.Join(errors.New("pgxlock: WithListener was given a nil configuration"), c.db.Close())
	}
	return c, nil
}

// Close stops listening. It does not release leases or close the pool. It is idempotent.
func (c *Coordinator) Close() error {
	c.mu.Lock()
	c.closed = true
	if c.session != nil {
		c.session.cancel()
	}
	c.mu.Unlock()
	c.running.Wait()
	return c.db.Close()
}

// Watch implements [piton.Waiter]. It blocks until the server confirms the subscription, ctx ends
// or the coordinator is closed ([piton.ErrClosed]). It fails if it detects a connection pooler.
func (c *Coordinator) Watch(ctx context.Context, lock string) (<-chan struct{}, func(), error) {
	if err := piton.ValidateLock(lock); err != nil {
		return nil, nil, err
	}
	hint := make(chan struct{}, 1)
	s, err := c.addWatcher(lock, hint)
	if err != nil {
		return nil, nil, err
	}
	stop := sync.OnceFunc(func() { c.removeWatcher(lock, hint) })
	select {
	case <-s.ready:
		if s.err != nil {
			stop()
			return nil, nil, fmt.Errorf("pgxlock: watch %q: %w", lock, s.err)
		}
		return hint, stop, nil
	case <-s.ctx.Done():
		return nil, nil, piton.ErrClosed
	case <-ctx.Done():
		stop()
		return nil, nil, fmt.Errorf("pgxlock: watch %q: %w", lock, context.Cause(ctx))
	}
}

func (c *Coordinator) addWatcher(lock string, hint chan struct{}) (*session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, piton.ErrClosed
	}
	if c.watchers[lock] == nil {
		c.watchers[lock] = map[chan struct{}]struct{}{}
	}
	c.watchers[lock][hint] = struct{}{}
	if c.session == nil {
		s := &session{ready: make(chan struct{})}
		s.ctx, s.cancel = context.WithCancel(context.Background())
		c.session = s
		c.running.Go(func() { c.listenLoop(s) })
	}
	return c.session, nil
}

func (c *Coordinator) removeWatcher(lock string, hint chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.watchers[lock], hint)
	if len(c.watchers[lock]) == 0 {
		delete(c.watchers, lock)
	}
	if len(c.watchers) == 0 && c.session != nil {
		c.session.cancel()
		c.session = nil
	}
}

// listenLoop reconnects with backoff until the session ends. Waiters poll in the meantime.
func (c *Coordinator) listenLoop(s *session) {
	delay := minReconnectDelay
	for s.ctx.Err() == nil && s.err == nil {
		if c.listenOnce(s.ctx, s) {
			delay = minReconnectDelay
		}
		select {
		case <-time.After(delay):
			delay = min(2*delay, maxReconnectDelay)
		case <-s.ctx.Done():
		}
	}
}

// listenOnce connects and forwards notifications until the connection fails. It reports whether
// LISTEN succeeded.
func (c *Coordinator) listenOnce(ctx context.Context, s *session) (listened bool) {
	dial, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(dial, c.listenConfig)
	if err != nil {
		return false
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = conn.Close(closing) // it may be broken
	}()
	// A pooler announces a made-up process ID at startup, which differs from the backend's.
	var pid uint32
	switch err := conn.QueryRow(dial, "SELECT pg_backend_pid()", pgx.QueryExecModeSimpleProtocol).Scan(&pid); {
	case err != nil:
		return false
	case pid != conn.PgConn().PID():
		s.once.Do(func() {
			s.err = errPooler
			close(s.ready)
		})
		return false
	}
	if _, err := conn.Exec(dial, "LISTEN "+sqllock.Channel); err != nil {
		return false
	}
	s.once.Do(func() { close(s.ready) })
	c.notifyAll() // releases may have been missed while disconnected
	for {
		wait, cancel := context.WithTimeout(ctx, pingInterval)
		n, err := conn.WaitForNotification(wait)
		cancel()
		switch {
		case err == nil:
			c.notify(n.Payload)
		case ctx.Err() != nil:
			return true
		case errors.Is(err, context.DeadlineExceeded):
			// Detect a connection that died silently.
			check, cancel := context.WithTimeout(ctx, dialTimeout)
			err := conn.Ping(check)
			cancel()
			if err != nil {
				return true
			}
		default:
			return true
		}
	}
}

func (c *Coordinator) notify(lock string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for w := range c.watchers[lock] {
		trySend(w)
	}
}

func (c *Coordinator) notifyAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, watchers := range c.watchers {
		for w := range watchers {
			trySend(w)
		}
	}
}

func trySend(w chan struct{}) {
	select {
	case w <- struct{}{}:
	default:
	}
}
