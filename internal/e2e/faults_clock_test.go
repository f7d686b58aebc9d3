package e2e

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqllock"
)

// clockedBackend is a coordinator on a server whose wall clock the test controls.
type clockedBackend struct {
	clock  servertest.WallClock
	now    func() string // the server's Unix time
	client func() coordinator
	immune bool // lease expiry does not depend on that clock
}

// set offsets the clock and checks that the server sees the change.
func (j clockedBackend) set(t *testing.T, ahead time.Duration) {
	t.Helper()
	j.clock.Set(t, ahead)
	seconds, err := strconv.ParseInt(strings.TrimSpace(j.now()), 10, 64)
	must(t, err)
	if off := time.Until(time.Unix(seconds, 0)) - ahead; off.Abs() > 20*time.Second { // a busy machine
		t.Fatalf("the server's clock was set by %v and is off by %v", ahead, off)
	}
}

func timeOf(t *testing.T, s *servertest.Redis) func() string {
	return func() string { return s.Command(t, "TIME").([]any)[0].(string) }
}

func clockedRedis(t *testing.T) clockedBackend {
	s := servertest.StartRedis(t)
	return clockedBackend{s.WallClock(t), timeOf(t, s), func() coordinator { return onRedis(t, s.Addr()) }, false}
}

// clockedRedlock controls the clock of one server out of three.
func clockedRedlock(t *testing.T) clockedBackend {
	servers, addrs := startRedlock(t, 3)
	return clockedBackend{servers[1].WallClock(t), timeOf(t, servers[1]), func() coordinator { return onRedlock(t, addrs) }, true}
}

func clockedPostgres(t *testing.T, strict ...sqllock.Option) clockedBackend {
	s := servertest.StartPostgres(t)
	clock, db := s.WallClock(t), s.NewDatabase(t)
	now := func() string { return db.Query(t, "SELECT floor(extract(epoch FROM clock_timestamp()))::bigint") }
	return clockedBackend{clock, now, sqlClients(t, "postgres-pgx", db.DSN(), strict...), len(strict) > 0}
}

func clockedMariaDB(t *testing.T, strict ...sqllock.Option) clockedBackend {
	s := servertest.StartMariaDB(t)
	clock, db := s.WallClock(t), s.NewDatabase(t)
	now := func() string { return db.Query(t, "SELECT UNIX_TIMESTAMP()") }
	return clockedBackend{clock, now, sqlClients(t, "mariadb-found-rows", db.DSN(), strict...), len(strict) > 0}
}

var clockedBackends = map[string]func(t *testing.T) clockedBackend{
	"redislock":         clockedRedis,
	"redlock":           clockedRedlock,
	"PostgreSQL":        func(t *testing.T) clockedBackend { return clockedPostgres(t) },
	"PostgreSQL strict": func(t *testing.T) clockedBackend { return clockedPostgres(t, sqllock.WithStrictExpiry()) },
	"MariaDB":           func(t *testing.T) clockedBackend { return clockedMariaDB(t) },
	"MariaDB strict":    func(t *testing.T) clockedBackend { return clockedMariaDB(t, sqllock.WithStrictExpiry()) },
}

func eachClockedBackend(t *testing.T, test func(t *testing.T, j clockedBackend)) {
	names := slices.Sorted(maps.Keys(clockedBackends))
	several(t, names, func(t *testing.T, n int) { test(t, clockedBackends[names[n]](t)) })
}

const jumpTTL = 6 * time.Second

// The server's clock jumps a minute ahead while a lock is held. Where expiry depends on that clock,
// the waiter gets the lock, the holder finds out at its next renewal, and its writes are rejected.
func TestLongClockJumpsForward(t *testing.T) {
	t.Parallel()
	eachClockedBackend(t, func(t *testing.T, j clockedBackend) {
		store := newLedger(t)
		locker := func() *piton.Locker {
			return newLocker(t, j.client(), piton.WithTTL(jumpTTL), piton.WithGuards(store))
		}
		holder := acquire(t, locker(), "a")
		must(t, store.write(t.Context(), holder.Fence()))
		waiter := locker()
		next := make(chan *piton.Lease, 1)
		go func() {
			lease, err := waiter.Acquire(context.Background(), "a")
			if err != nil {
				t.Error(err)
			}
			next <- lease
		}()
		j.set(t, time.Minute)
		if j.immune {
			after(t, 2*jumpTTL) // long enough to lose it
			must(t, holder.Err(), store.write(t.Context(), holder.Fence()))
			release(t, holder)
		}
		lease := await(t, next, 2*jumpTTL, "lease for the waiter")
		if lease == nil {
			return
		}
		if lease.Token() <= holder.Token() {
			t.Errorf("token %d after %d", lease.Token(), holder.Token())
		}
		if !j.immune {
			if err := store.write(t.Context(), holder.Fence()); !errors.Is(err, piton.ErrStale) {
				t.Errorf("write by the stale holder: %v", err)
			}
			await(t, holder.Done(), jumpTTL, "loss of the stale lease")
			wantLost(t, holder.Err(), piton.ReasonTaken, piton.ReasonExpired)
		}
		must(t, store.write(t.Context(), lease.Fence()))
		release(t, lease)
		store.check(t)
	})
}

// A lease that looks expired when it is released must stay released once the clock is corrected.
func TestLongReleaseWhileClockIsAhead(t *testing.T) {
	t.Parallel()
	eachClockedBackend(t, func(t *testing.T, j clockedBackend) {
		c := j.client()
		g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: time.Minute})
		must(t, err)
		j.set(t, time.Hour)
		must(t, c.Release(t.Context(), g))
		j.set(t, 0)
		_, err = c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "next", TTL: time.Minute})
		must(t, err)
	})
}

// The clock jumps back an hour. A live holder keeps its lease and tokens keep growing. Where expiry
// depends on that clock, a crashed holder's lease lasts until the clock is corrected.
func TestLongClockJumpsBack(t *testing.T) {
	t.Parallel()
	eachClockedBackend(t, func(t *testing.T, j clockedBackend) {
		store := newLedger(t)
		locker := newLocker(t, j.client(), piton.WithTTL(jumpTTL), piton.WithGuards(store))
		other := newLocker(t, j.client(), piton.WithTTL(jumpTTL), piton.WithGuards(store))
		holder := acquire(t, locker, "living")
		_, err := j.client().Acquire(t.Context(), piton.Request{Lock: "crashed", Holder: "nobody", TTL: jumpTTL})
		must(t, err)
		j.set(t, -time.Hour)
		last := holder.Token()
		after(t, jumpTTL) // several renewals under the wrong clock
		must(t, holder.Err(), store.write(t.Context(), holder.Fence()))
		release(t, holder)
		for range 3 {
			lease := acquire(t, other, "living")
			if lease.Token() <= last {
				t.Errorf("token %d after %d", lease.Token(), last)
			}
			last = lease.Token()
			must(t, store.write(t.Context(), lease.Fence()))
			release(t, lease)
		}
		if !j.immune {
			if _, err := other.TryAcquire(t.Context(), "crashed"); !errors.Is(err, piton.ErrHeld) {
				t.Errorf("%v; want the crashed holder's lease to last as long as the clock is back", err)
			}
			j.set(t, 0)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*jumpTTL)
		defer cancel()
		lease, err := other.Acquire(ctx, "crashed")
		must(t, err)
		release(t, lease)
		store.check(t)
	})
}

// The server's clock is off by more than a TTL. A live holder keeps its lock, and a crashed
// holder's lease expires after one TTL.
func TestLongTakeoverWithClockSkew(t *testing.T) {
	t.Parallel()
	names := []string{"MariaDB", "PostgreSQL", "redislock"}
	several(t, names, func(t *testing.T, n int) {
		const ttl = jumpTTL
		backend := clockedBackends[names[n]](t)
		clock, client := backend.clock, backend.client
		last := piton.Token(0)
		for _, ahead := range []time.Duration{18 * time.Second, -18 * time.Second} {
			clock.Set(t, ahead)
			living := acquire(t, newLocker(t, client(), piton.WithTTL(ttl)), "living")
			sent := time.Now()
			g, err := client().Acquire(t.Context(), piton.Request{Lock: "crashed", Holder: "nobody", TTL: ttl})
			must(t, err)
			sinceGrant := startStopwatch(t)
			next := acquire(t, newLocker(t, client(), piton.WithTTL(ttl)), "crashed")
			if took := time.Since(sent); took < ttl || sinceGrant() > ttl+time.Second {
				t.Errorf("with a clock %v ahead the successor had the lock after %v; want %v", ahead, took, ttl)
			}
			if g.Token <= last || next.Token() <= g.Token {
				t.Errorf("with a clock %v ahead: token %d, then %d, then %d", ahead, last, g.Token, next.Token())
			}
			last = next.Token()
			expectHeld(t, newLocker(t, client()), "living")
			must(t, living.Err())
			release(t, living)
			release(t, next)
		}
	})
}
