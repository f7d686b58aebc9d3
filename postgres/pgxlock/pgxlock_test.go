package pgxlock_test

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/sqllock"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// client is a coordinator with its own pool, like a separate process.
type client struct {
	*pgxlock.Coordinator
	pool *pgxpool.Pool
}

func (c client) Close() error {
	err := c.Coordinator.Close()
	c.pool.Close()
	return err
}

func open(dsn string, opts ...pgxlock.Option) (client, error) {
	pool, err := pgxpool.New(context.Background(), dsn)
	if err != nil {
		return client{}, err
	}
	c, err := pgxlock.New(pool, opts...)
	return client{c, pool}, err
}

func newClient(t *testing.T) (c client, dsn string) {
	t.Helper()
	dsn = servertest.SharedPostgres(t).NewDatabase(t).DSN()
	c, err := open(dsn)
	if err == nil {
		err = c.Migrate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c, dsn
}

func wantHint(t *testing.T, hints <-chan struct{}) {
	t.Helper()
	select {
	case <-hints:
	case <-time.After(time.Minute):
		t.Error("no hint came")
	}
}

func grant(t *testing.T, c piton.Coordinator, lock, holder string) piton.Grant {
	t.Helper()
	g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: holder, TTL: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestConformance(t *testing.T) { runConformance(t, false) }

func TestLongStrictConformance(t *testing.T) {
	runConformance(t, true, pgxlock.WithLocks(sqllock.WithStrictExpiry()))
}

func runConformance(t *testing.T, doubleTTL bool, opts ...pgxlock.Option) {
	admin, dsn := newClient(t)
	locktest.Run(t, locktest.Harness{
		New:       func(context.Context) (piton.Coordinator, error) { return open(dsn, opts...) },
		DoubleTTL: doubleTTL,
		Wipe: func(ctx context.Context) error {
			_, err := admin.pool.Exec(ctx, "DELETE FROM piton_locks; UPDATE piton_floor SET token = 0")
			return err
		},
		Leftovers: func(context.Context, string) (int, error) { return 0, nil }, // see sqllock
	})
}

// One connection listens while there are watchers, and none afterwards.
func TestWatchersShareOneConnection(t *testing.T) {
	c, _ := newClient(t)
	listening := func() (n int) {
		err := c.pool.QueryRow(t.Context(), "SELECT count(*) FROM pg_stat_activity WHERE query = 'LISTEN "+sqllock.Channel+"' AND datname = current_database()").Scan(&n)
		if err != nil {
			t.Error(err)
		}
		return n
	}
	before := runtime.NumGoroutine()
	var stops []func()
	for _, lock := range []string{"a", "a", "b", "c 🧗'"} {
		hints, stop, err := c.Watch(t.Context(), lock)
		if err != nil {
			t.Fatal(err)
		}
		stops = append(stops, stop)
		if err := c.Release(t.Context(), grant(t, c, lock, "h")); err != nil {
			t.Fatal(err)
		}
		wantHint(t, hints)
	}
	if n := listening(); n != 1 {
		t.Errorf("%d connections listen", n)
	}
	for _, stop := range stops {
		stop()
		stop()
	}
	servertest.Eventually(t, time.Minute, func() bool { return listening() == 0 }, "end of the listening connection")
	servertest.Eventually(t, time.Minute, func() bool { return runtime.NumGoroutine() <= before+2 }, "end of the goroutines") // the pool may start its own
}

func TestListenerReconnects(t *testing.T) {
	c, _ := newClient(t)
	hints, stop, err := c.Watch(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	wantHint(t, hints) // sent on connect
	g := grant(t, c, "a", "h")
	_, err = c.pool.Exec(t.Context(), "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query = 'LISTEN "+sqllock.Channel+"' AND datname = current_database()")
	if err != nil {
		t.Fatal(err)
	}
	wantHint(t, hints) // sent on reconnect
	if ok, err := c.Break(t.Context(), "a", g.Token); !ok || err != nil {
		t.Fatal(ok, err)
	}
	wantHint(t, hints)
}

func TestWatchEnds(t *testing.T) {
	server := servertest.StartPostgres(t)
	c, err := open(server.NewDatabase(t).DSN())
	if err != nil {
		t.Fatal(err)
	}
	server.Pause(t)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	// The server stays paused, so these calls return only if they do not wait for it.
	if _, _, err := c.Watch(ctx, "a"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Watch on a paused server: %v", err)
	}
	waiting := make(chan error, 1)
	go func() {
		_, _, err := c.Watch(context.Background(), "b")
		waiting <- err
	}()
	if err := c.Close(); err != nil {
		t.Errorf("Close on a paused server: %v", err)
	}
	if err := <-waiting; !errors.Is(err, piton.ErrClosed) {
		t.Errorf("a pending Watch ends with %v", err)
	}
	if _, _, err := c.Watch(t.Context(), "a"); !errors.Is(err, piton.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	server.Resume(t)
	c.pool.Close()
}

// A waiter gets the lock after the release, long before the lease would have expired.
func TestWaitersAreWokenUp(t *testing.T) {
	c, dsn := newClient(t)
	other, err := open(dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	holder, err := piton.New(c, piton.WithTTL(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	waiting := make(chan struct{}, 100)
	waiter, err := piton.New(other, piton.WithObserver(func(e piton.Event) {
		if e.Kind == piton.EventWaiting {
			waiting <- struct{}{}
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	for range 5 {
		lease, err := holder.Acquire(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			done <- waiter.Do(ctx, "a", func(context.Context, *piton.Lease) error { return nil })
		}()
		<-waiting
		if err := lease.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(holder.Close(t.Context()), waiter.Close(t.Context())); err != nil {
		t.Error(err)
	}
}

func TestNewRejectsNilPool(t *testing.T) {
	if _, err := pgxlock.New(nil); err == nil || !strings.Contains(err.Error(), "nil pool") {
		t.Errorf("got %v", err)
	}
}

// A pooler would drop the subscription silently, so Watch must fail and let waiters poll.
func TestWatchDetectsPooler(t *testing.T) {
	postgres := servertest.SharedPostgres(t)
	direct := postgres.NewDatabase(t).DSN()
	c, err := open(servertest.StartPgBouncer(t, postgres).Through(t, direct) + "&default_query_exec_mode=exec")
	if err == nil {
		err = c.Migrate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	for range 2 {
		if _, _, err := c.Watch(t.Context(), "a"); err == nil || !strings.Contains(err.Error(), "through a connection pooler") {
			t.Fatalf("watch: %v; want the pooler named", err)
		}
	}
	config, err := pgx.ParseConfig(direct)
	if err != nil {
		t.Fatal(err)
	}
	pool, err := pgxpool.New(t.Context(), c.pool.Config().ConnString())
	if err != nil {
		t.Fatal(err)
	}
	listening, err := pgxlock.New(pool, pgxlock.WithListener(config))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := (client{listening, pool}).Close(); err != nil {
			t.Error(err)
		}
	})
	_, stop, err := listening.Watch(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	stop()
}
