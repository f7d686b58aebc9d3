package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/redis/go-redis/v9"
)

// waitForLeaseDeadline waits for the lease's context to be canceled by the Locker itself, without
// a call to Err, and checks that this happens by the lease deadline.
func waitForLeaseDeadline(t *testing.T, lease *piton.Lease) {
	t.Helper()
	<-lease.Done()
	if late := time.Since(lease.Until()); late > leaseSlack {
		t.Errorf("%v: canceled %v after the lease deadline", lease.Fence(), late)
	}
}

// LostBeforeExpired: the holder's packets are silently dropped.
func TestLongLeaseEndsBeforeTakeover(t *testing.T) {
	t.Parallel()
	const ttl = 9 * time.Second
	addr := servertest.StartRedis(t).Addr()
	var wg sync.WaitGroup
	defer wg.Wait()
	for n := range 50 {
		lock := fmt.Sprintf("partitioned %d", n)
		c, proxy := proxied(t, addr)
		contender := newLocker(t, onRedis(t, addr))
		start := time.Now()
		lease := acquire(t, newLocker(t, c, piton.WithTTL(ttl)), lock)
		proxy.Cut()
		cut := time.Now()
		wg.Go(func() {
			err := contender.Do(t.Context(), lock, func(context.Context, *piton.Lease) error {
				granted := time.Now()
				waitForLeaseDeadline(t, lease)
				deadline := lease.Until()
				if !deadline.Before(granted) || deadline.Sub(cut) >= ttl {
					t.Errorf("%s: lease deadline %v after the cut, takeover after %v", lock, deadline.Sub(cut), granted.Sub(cut))
				}
				if took := granted.Sub(start); took < ttl-50*time.Millisecond {
					t.Errorf("%s: taken over after %v; want at least %v", lock, took, ttl)
				}
				return nil
			})
			if err != nil || !errors.Is(lease.Err(), piton.ErrLost) {
				t.Errorf("%s: contender: %v; holder: %v", lock, err, lease.Err())
			}
		})
	}
}

// A Locker that lost a lock in an outage renews the same lock when it acquires it again.
func TestLongRenewalResumesAfterOutage(t *testing.T) {
	t.Parallel()
	const ttl = 9 * time.Second
	addr := servertest.StartRedis(t).Addr()
	c, proxy := proxied(t, addr)
	direct := onRedis(t, addr)
	l := newLocker(t, c, piton.WithTTL(ttl), piton.WithHeartbeat(2*time.Second))
	first := acquire(t, l, "a")
	proxy.Cut()
	waitForLeaseDeadline(t, first)
	servertest.Eventually(t, time.Minute, func() bool {
		_, held, err := direct.Get(t.Context(), "a")
		return err == nil && !held
	}, "the grant expires")
	proxy.Heal()
	proxy.ResetAll()
	second := acquire(t, l, "a")
	if second.Token() <= first.Token() {
		t.Errorf("token %d after %d", second.Token(), first.Token())
	}
	poller := newLocker(t, direct)
	for start := time.Now(); time.Since(start) < ttl*4/3; after(t, 100*time.Millisecond) {
		held, ok, err := direct.Get(t.Context(), "a")
		if err != nil || !ok || held.Token != second.Token() || held.Remaining < ttl/3 {
			t.Fatalf("%v into the second lease: %+v, held %v, %v", time.Since(start), held, ok, err)
		}
		if _, err := poller.TryAcquire(t.Context(), "a"); !errors.Is(err, piton.ErrHeld) {
			t.Fatalf("%v into the second lease: TryAcquire = %v", time.Since(start), err)
		}
	}
	release(t, second)
}

// A lease survives transient errors, but is lost by its deadline if every renewal fails.
func TestLongRenewalErrors(t *testing.T) {
	t.Parallel()
	const heartbeat = 3 * time.Second
	hold := func(t *testing.T, c piton.Coordinator) *piton.Lease {
		return acquire(t, newLocker(t, c, piton.WithHeartbeat(heartbeat)), "a")
	}
	wantRenewal := func(t *testing.T, lease *piton.Lease) {
		t.Helper()
		token, deadline := lease.Token(), lease.Until()
		servertest.Eventually(t, time.Minute, func() bool {
			return lease.Err() != nil || lease.Until().Sub(deadline) > heartbeat/2
		}, "a renewal")
		if lease.Err() != nil || lease.Token() != token {
			t.Fatalf("token %d, was %d: %v", lease.Token(), token, lease.Err())
		}
	}
	t.Run("reset connection", func(t *testing.T) {
		t.Parallel()
		c, proxy := proxied(t, servertest.StartRedis(t).Addr())
		lease := hold(t, c)
		for range 4 {
			proxy.ResetAll()
			wantRenewal(t, lease)
		}
		release(t, lease)
	})
	t.Run("server restarts", func(t *testing.T) {
		t.Parallel()
		server := servertest.StartRedis(t)
		lease := acquire(t, newLocker(t, onRedis(t, server.Addr())), "a")
		server.Restart(t)
		wantRenewal(t, lease)
		release(t, lease)
	})
	t.Run("busy file", func(t *testing.T) {
		t.Parallel()
		path := filepath.Join(t.TempDir(), "locks.db")
		lease := hold(t, openFile(t, path))
		tx, err := openSQLite(t, path).Begin()
		must(t, err)
		after(t, 2*heartbeat) // blocks the whole first heartbeat
		must(t, tx.Rollback())
		wantRenewal(t, lease)
		release(t, lease)
	})
	t.Run("every renewal", func(t *testing.T) {
		t.Parallel()
		c, proxy := proxied(t, servertest.StartRedis(t).Addr())
		lease := acquire(t, newLocker(t, c, piton.WithTTL(3*heartbeat)), "a")
		proxy.Set(faultproxy.ToServer, mode(t, "reset"))
		waitForLeaseDeadline(t, lease)
		// The client library's own retries may use up the rest of the lease.
		wantLost(t, lease.Err(), piton.ReasonRenewal, piton.ReasonExpired)
	})
}

func mode(tb testing.TB, text string) faultproxy.Mode {
	tb.Helper()
	m, err := faultproxy.ParseMode(text)
	must(tb, err)
	return m
}

// UnknownIsNotNo: Acquire times out before or after its request arrives, and never sees the grant.
func TestLongCanceledAcquireLeavesNoOrphan(t *testing.T) {
	t.Parallel()
	addr := servertest.StartRedis(t).Addr()
	other := newLocker(t, onRedis(t, addr))
	var wg sync.WaitGroup
	defer wg.Wait()
	for n := range 40 {
		lock := fmt.Sprintf("orphan %d", n)
		c, proxy := proxied(t, addr)
		l := newLocker(t, c, piton.WithTTL(time.Hour)) // too long to expire during the test
		release(t, acquire(t, l, lock))                // connect and load the scripts
		proxy.Set(faultproxy.ToServer, faultproxy.Delay(200*time.Millisecond))
		proxy.Set(faultproxy.ToClient, faultproxy.Hole)
		wg.Go(func() {
			deadline := time.Now().Add(100*time.Millisecond + rand.N(250*time.Millisecond))
			ctx, cancel := context.WithDeadline(t.Context(), deadline)
			defer cancel()
			_, err := l.Acquire(ctx, lock)
			if late := time.Since(deadline); late > leaseSlack || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Acquire = %v, %v after its deadline", err, late)
			}
			proxy.Set(faultproxy.ToClient, faultproxy.Pass)
			if err := l.Close(t.Context()); err != nil { // waits for the cleanup
				t.Error(err)
			}
			ctx, cancel = context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if err := other.Do(ctx, lock, func(context.Context, *piton.Lease) error { return nil }); err != nil {
				t.Errorf("after the cleanup: %v", err)
			}
		})
	}
}

// RenewOnlyOwn: a delayed renewal arrives after the lock has a new holder.
func TestLongLateRenewalLeavesSuccessorIntact(t *testing.T) {
	t.Parallel()
	addr := servertest.StartRedis(t).Addr()
	c, proxy := proxied(t, addr)
	direct := onRedis(t, addr)
	a := acquire(t, newLocker(t, c, piton.WithTTL(6*time.Second)), "a")
	proxy.Set(faultproxy.ToServer, faultproxy.Hole) // holds renewals until Heal
	b := acquire(t, newLocker(t, direct, piton.WithTTL(time.Hour)), "a")
	if b.Token() <= a.Token() || a.Err() == nil {
		t.Fatalf("B has token %d after %d, A is %v", b.Token(), a.Token(), a.Err())
	}
	before, _, err := direct.Get(t.Context(), "a")
	must(t, err)
	proxy.Heal()
	after(t, 300*time.Millisecond)
	held, _, err := direct.Get(t.Context(), "a")
	must(t, err)
	if held.Token != b.Token() || held.Remaining > before.Remaining || held.Remaining < time.Hour/2 {
		t.Errorf("before the late renewal %+v, after it %+v", before, held)
	}
	err = a.Release(t.Context())
	if lost := wantLost(t, err, piton.ReasonTaken, piton.ReasonExpired); lost.Token != a.Token() {
		t.Errorf("released: %v", lost)
	}
	if b.Err() != nil {
		t.Error(b.Err())
	}
	release(t, b)
}

// TokenHeals: the coordinator loses its data while a lease is held.
func TestTokenIsRepairedAfterDataLoss(t *testing.T) {
	server := servertest.StartRedis(t)
	db, err := sql.Open("pgx", postgresDSN(t))
	must(t, err)
	defer func() { must(t, db.Close()) }()
	guard, err := sqlguard.New(db, sqlguard.Postgres)
	must(t, err)
	must(t, guard.Migrate(t.Context()))
	_, err = db.Exec("CREATE TABLE t (v int)")
	must(t, err)
	high := piton.Fence{Lock: "a", Token: 1 << 50, Holder: "earlier"}
	must(t, guard.Seal(t.Context(), high)) // above any token that Redis derives from its clock

	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer func() { must(t, client.Close()) }()
	old := acquire(t, newLocker(t, onRedis(t, server.Addr()), piton.WithGuards(guard)), "a")
	if old.Token() <= high.Token {
		t.Fatalf("token %d; want above the storage's %d", old.Token(), high.Token)
	}
	must(t, client.FlushAll(t.Context()).Err())
	next := acquire(t, newLocker(t, onRedis(t, server.Addr()), piton.WithGuards(guard)), "a")
	if next.Token() <= old.Token() {
		t.Errorf("token %d after %d", next.Token(), old.Token())
	}
	write := func(f piton.Fence) error {
		return guard.Tx(t.Context(), f, func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO t VALUES (1)")
			return err
		})
	}
	var stale *piton.StaleError
	if err := write(old.Fence()); !errors.As(err, &stale) || stale.Fence != old.Fence() || stale.Mark != next.Fence() {
		t.Errorf("the old holder's write: %v", err)
	}
	must(t, write(next.Fence()))
	if lost := wantLost(t, old.Release(t.Context()), piton.ReasonTaken); lost.By != next.Token() {
		t.Errorf("the old holder's release: %v; want taken by %d", lost, next.Token())
	}
	release(t, next)
}

func TestLongReleaseRetryAfterConnectionReset(t *testing.T) {
	addr := servertest.StartRedis(t).Addr()
	c, proxy := proxied(t, addr)
	lease := acquire(t, newLocker(t, c, piton.WithTTL(20*time.Second)), "a")
	fence := lease.Fence()
	proxy.Set(faultproxy.ToServer, mode(t, "reset"))
	if err := lease.Release(t.Context()); !errors.Is(err, piton.ErrUnavailable) || errors.Is(err, piton.ErrLost) {
		t.Errorf("the first release: %v", err)
	}
	if _, held, err := onRedis(t, addr).Get(t.Context(), "a"); err != nil || !held || lease.Fence() != fence {
		t.Errorf("held %v, %v", held, err)
	}
	proxy.Heal()
	release(t, lease)
	if _, held, err := onRedis(t, addr).Get(t.Context(), "a"); err != nil || held {
		t.Errorf("after the second release held is %v, %v", held, err)
	}
}

// The coordinator stores the requested TTL, without unit errors or rounding to seconds.
func TestLongTTLUnitsAndRounding(t *testing.T) {
	const tolerance = 200 * time.Millisecond
	eachExact(t, func(t *testing.T, client func() coordinator) {
		c := client()
		// check allows for the time since the request was sent. A short grant may have expired.
		check := func(what string, g piton.Grant, ttl time.Duration, sent time.Time) {
			t.Helper()
			held, _, err := c.Get(t.Context(), g.Lock)
			must(t, err)
			atLeast := ttl - time.Since(sent) - tolerance
			if held.Remaining > ttl || held.Remaining < atLeast || g.TTL > ttl || g.TTL < ttl-tolerance {
				t.Errorf("%s for %v: %v left, granted %v", what, ttl, held.Remaining, g.TTL)
			}
		}
		for _, ttl := range []time.Duration{999 * time.Millisecond, 1500 * time.Millisecond, 2 * time.Second, 30500 * time.Millisecond} {
			start := time.Now()
			g, err := c.Acquire(t.Context(), piton.Request{Lock: ttl.String(), Holder: "h", TTL: ttl})
			must(t, err)
			check("acquired", g, ttl, start)
			for _, renewFor := range []time.Duration{ttl, ttl + time.Second} {
				sent := time.Now()
				g.TTL = renewFor
				g, err = c.Renew(t.Context(), g)
				if errors.Is(err, piton.ErrLost) && time.Since(start) > ttl-tolerance {
					break // expired on time
				}
				must(t, err)
				check("renewed", g, renewFor, sent)
			}
		}
	})
}

// Clients that share an owner label still exclude each other.
func TestLongSharedOwnerLabel(t *testing.T) {
	eachCoordinator(t, func(t *testing.T, client func() coordinator) {
		var inside, turns atomic.Int64
		var all sync.WaitGroup
		for range 3 {
			l := newLocker(t, client(), piton.WithOwner("host-1 pid 1"))
			all.Go(func() {
				for range 60 {
					err := l.Do(t.Context(), "a", func(_ context.Context, lease *piton.Lease) error {
						if inside.Add(1) > 1 {
							t.Error("two holders at once")
						}
						turns.Add(1)
						inside.Add(-1)
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		if turns.Load() != 180 {
			t.Errorf("%d of 180 turns", turns.Load())
		}
	})
}
