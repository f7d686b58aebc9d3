package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqllock"
	"github.com/redis/go-redis/v9"
)

func TestLongSentinelFailoverLosesGrant(t *testing.T) {
	t.Parallel()
	several(t, redisLibraries, func(t *testing.T, n int) {
		s := servertest.StartRedisSentinel(t)
		client := redisClients(t, redisLibraries[n], failoverOptions(s.Name, s.Addrs()))
		testFailover(t, "a", "b", client, func(write func()) { s.LoseWrites(t, write) })
	})
}

func TestLongPostgresFailoverLosesGrant(t *testing.T) {
	t.Parallel()
	opts := [][]sqllock.Option{nil, {sqllock.WithStrictExpiry()}}
	several(t, []string{"default", "strict"}, func(t *testing.T, n int) {
		pair, name := servertest.StartPostgresPair(t)
		client := sqlClients(t, "postgres-pgx", pair.DSN(name), opts[n]...)
		testFailover(t, "a", "b", client, func(write func()) { pair.LoseWrites(t, write) })
	})
}

func TestLongClusterFailoverLosesGrant(t *testing.T) {
	t.Parallel()
	several(t, redisLibraries, func(t *testing.T, n int) {
		c := servertest.StartRedisCluster(t)
		primary := func(lock string) int { return c.PrimaryOf(t, "{"+lock+"}") }
		other := "b"
		for i := 0; primary(other) != primary("a"); i++ { // both locks must be on the failing node
			other = fmt.Sprint("b", i)
		}
		client := redisClients(t, redisLibraries[n], failoverOptions("", c.Addrs()))
		testFailover(t, "a", other, client, func(write func()) { c.LoseWrites(t, primary("a"), write) })
	})
}

// failoverOptions has short timeouts, because go-redis may send a request to the frozen replica.
func failoverOptions(masterName string, addrs []string) redis.UniversalOptions {
	return redis.UniversalOptions{MasterName: masterName, Addrs: addrs, DialTimeout: time.Second, ReadTimeout: time.Second}
}

// testFailover loses an acknowledged grant of lock in a failover. Storage must reject that holder
// even though the counter issues its token again. The holder and waiter of other are unaffected.
func testFailover(t *testing.T, lock, other string, client func() coordinator, lose func(write func())) {
	const ttl = 45 * time.Second
	guard := newLedger(t)
	guard.db.SetMaxOpenConns(1)
	write := func(f piton.Fence) error { return guard.write(t.Context(), f) }
	holder := func() *piton.Locker { return newLocker(t, client(), piton.WithTTL(ttl), piton.WithGuards(guard)) }
	// Tokens ahead of the clock depend on the counter alone, which the failover rolls back.
	must(t, guard.Seal(t.Context(), piton.Fence{Lock: lock, Token: 1 << 50, Holder: "a holder of the far future"}))
	release(t, acquire(t, holder(), lock))
	kept := acquire(t, holder(), other)
	waited, waits := make(chan error, 1), make(chan piton.Event, 1)
	waiter := newLocker(t, client(), piton.WithTTL(ttl), piton.WithGuards(guard), piton.WithObserver(func(e piton.Event) {
		if e.Kind == piton.EventWaiting {
			waits <- e
		}
	}))
	go func() {
		waited <- waiter.Do(context.Background(), other, func(_ context.Context, l *piton.Lease) error {
			if l.Token() <= kept.Token() {
				return fmt.Errorf("token %d after %d", l.Token(), kept.Token())
			}
			return nil
		})
	}()
	<-waits // a waiter rides out an outage only after its first response
	inspector := client()

	var forgotten *piton.Lease
	lose(func() {
		forgotten = acquire(t, holder(), lock)
		must(t, write(forgotten.Fence()))
	})
	sinceFailover := startStopwatch(t)
	var held piton.Held
	must(t, until(t, ttl, func() error { // the first request may use a dead connection
		var err error
		held, _, err = inspector.Get(t.Context(), lock)
		return err
	}))
	if held.Token == forgotten.Token() {
		t.Fatalf("the failover kept the grant: %+v", held)
	}
	next := acquire(t, holder(), lock)
	if next.Token() <= forgotten.Token() {
		t.Errorf("token %d after %d", next.Token(), forgotten.Token())
	}
	var stale *piton.StaleError
	if err := write(forgotten.Fence()); !errors.As(err, &stale) || stale.Mark != next.Fence() {
		t.Errorf("write by the stale holder: %v", err)
	}
	must(t, write(next.Fence()))
	await(t, forgotten.Done(), ttl, "loss of the stale lease")
	wantLost(t, forgotten.Err(), piton.ReasonTaken)
	if err := kept.Err(); err != nil {
		t.Errorf("the holder of the other lock has lost it: %v", err)
	}
	must(t, write(kept.Fence()))
	must(t, until(t, ttl, func() error { return kept.Release(context.Background()) }), <-waited)
	if took := sinceFailover(); took > 2*ttl {
		t.Errorf("recovery took %v", took)
	}
	release(t, next)
}

// A durable server crashes and restarts. The holder keeps its lease and the waiter follows it.
func TestLongLeaseSurvivesServerRestart(t *testing.T) {
	t.Parallel()
	const ttl = 45 * time.Second
	for name, start := range map[string]func(t *testing.T) (*servertest.Server, func() coordinator){
		"PostgreSQL": func(t *testing.T) (*servertest.Server, func() coordinator) {
			s := servertest.StartPostgres(t, "-c", "fsync=on")
			return s.Server, sqlClients(t, "postgres-pgx", s.NewDatabase(t).DSN())
		},
		"MariaDB": func(t *testing.T) (*servertest.Server, func() coordinator) {
			s := servertest.StartMariaDB(t, "--innodb-flush-log-at-trx-commit=1")
			return s.Server, sqlClients(t, "mariadb-found-rows", s.NewDatabase(t).DSN())
		},
		"Redis": func(t *testing.T) (*servertest.Server, func() coordinator) {
			s := servertest.StartRedis(t, "--appendfsync", "always")
			return s.Server, func() coordinator { return onRedis(t, s.Addr()) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, client := start(t)
			store := newLedger(t)
			holder := acquire(t, newLocker(t, client(), piton.WithTTL(ttl), piton.WithGuards(store)), "a")
			waits := make(chan piton.Event, 1)
			waiter := newLocker(t, client(), piton.WithTTL(ttl), piton.WithGuards(store), piton.WithObserver(func(e piton.Event) {
				if e.Kind == piton.EventWaiting {
					waits <- e
				}
			}))
			followed := make(chan error, 1)
			go func() {
				followed <- waiter.Do(context.Background(), "a", func(ctx context.Context, l *piton.Lease) error {
					if l.Token() <= holder.Token() {
						t.Errorf("token %d after %d", l.Token(), holder.Token())
					}
					return store.write(ctx, l.Fence())
				})
			}()
			<-waits // a waiter rides out an outage only after its first response
			server.Kill(t)
			server.Restart(t)
			awaitRenewal(t, holder, holder.Until().Add(ttl/10))
			must(t, holder.Err(), store.write(t.Context(), holder.Fence()))
			release(t, holder)
			must(t, await(t, followed, 30*time.Second, "lease for the waiter"))
			store.check(t)
		})
	}
}
