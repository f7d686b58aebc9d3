package e2e

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/redis/go-redis/v9"
)

const networkTTL = 9 * time.Second

// outages are faults on all connections of one client.
var outages = []struct {
	name       string
	begin, end func(w *network)
}{
	{"a black hole", func(w *network) { w.set(faultproxy.Drop, faultproxy.Drop) }, func(w *network) {
		w.resetAll() // the streams have gaps
		w.heal()
	}},
	{"no responses", func(w *network) { w.set(faultproxy.Pass, faultproxy.Drop) }, func(w *network) {
		w.resetAll()
		w.heal()
	}},
	{"resets", func(w *network) { w.set(faultproxy.Reset, faultproxy.Reset) }, (*network).heal},
	{"late delivery", func(w *network) { w.set(faultproxy.Hole, faultproxy.Hole) }, (*network).heal},
}

// redisGroups lists the multi-server deployments of redislock.
var redisGroups = []startRemote{
	{"redislock on a Cluster", func(t *testing.T) remote {
		return redisRemote(redis.UniversalOptions{Addrs: startStableCluster(t).Addrs()})
	}},
	{"redislock behind Sentinel", func(t *testing.T) remote {
		s := servertest.StartRedisSentinel(t)
		for _, sentinel := range s.Sentinels { // a slow primary must not cause a failover
			sentinel.Command(t, "SENTINEL", "SET", s.Name, "down-after-milliseconds", "600000")
		}
		return redisRemote(redis.UniversalOptions{MasterName: s.Name, Addrs: s.Addrs()})
	}},
}

// A holder that is partitioned for longer than its TTL stops before its successor starts, and its
// delayed requests change nothing. A fault shorter than a heartbeat does not cost a lease.
func TestLongHolderNetworkFaults(t *testing.T) {
	t.Parallel()
	eachRemote(t, func(t *testing.T, r remote) {
		var all sync.WaitGroup
		var stores []ledger
		for _, o := range outages {
			store := newLedger(t)
			store.db.SetMaxOpenConns(1)
			stores = append(stores, store)
			w := newNetwork(t)
			holder := newLocker(t, connected(t, r.behind(t, w)), piton.WithTTL(networkTTL), piton.WithGuards(store))
			next := newLocker(t, connected(t, r.direct(t)), piton.WithTTL(networkTTL), piton.WithGuards(store))
			inspector := r.direct(t)
			all.Go(func() {
				testOutage(labeledTB{t, o.name}, r, w, o.begin, o.end, t.Name()+": "+o.name, store, holder, next, inspector)
			})
		}
		other := newLocker(t, connected(t, r.direct(t)), piton.WithTTL(networkTTL))
		for _, d := range disturbances {
			w := newNetwork(t)
			holder := newLocker(t, connected(t, r.behind(t, w)), piton.WithTTL(networkTTL))
			all.Go(func() { testDisturbance(labeledTB{t, d.name}, w, d, t.Name()+": "+d.name, holder, other) })
		}
		all.Wait()
		for _, store := range stores {
			if rows := store.check(t); rows != 3 {
				t.Errorf("%d writes were accepted; want one of each lease", rows)
			}
		}
	}, redisGroups...)
}

// connected waits until c has reached its servers, so that connection setup and Cluster discovery
// do not count against the timeout of its first acquisition.
func connected(t *testing.T, c coordinator) coordinator {
	t.Helper()
	servertest.Eventually(t, time.Minute, func() bool {
		_, _, err := c.Get(t.Context(), "any")
		return err == nil
	}, "a connection")
	return c
}

func testOutage(t labeledTB, r remote, w *network, begin, end func(*network), lock string, store ledger, holder, next *piton.Locker, inspector coordinator) {
	lease := acquire(t, holder, lock)
	must(t, store.write(t.Context(), lease.Fence()))
	var toServer atomic.Int64
	w.watch(func(dir faultproxy.Direction) {
		if dir == faultproxy.ToServer {
			toServer.Add(1)
		}
	})
	begin(w)
	sinceCut := startStopwatch(t)
	// This control timer fires just after the lease deadline. If it is late, the machine is too
	// busy to expect the lease's own timer to have fired.
	var timely atomic.Bool
	until := lease.Until()
	control := time.AfterFunc(time.Until(until)+networkTTL/200, func() { timely.Store(true) })
	defer control.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 2*r.maxLifetime(networkTTL))
	defer cancel()
	successor, err := next.Acquire(ctx, lock)
	ended, inTime := lease.Context().Err() != nil, timely.Load()
	must(t, err)
	granted := sinceCut()
	if !ended && inTime || lease.Err() == nil {
		t.Errorf("the successor got the lock before the holder's context was canceled")
	}
	wantLost(t, lease.Err(), piton.ReasonExpired, piton.ReasonRenewal)
	if granted > r.maxLifetime(networkTTL)+networkTTL {
		t.Errorf("the successor was granted the lock %v after the cut", granted)
	}
	if toServer.Load() == 0 {
		t.Errorf("no request was sent during the outage")
	}
	if successor.Token() <= lease.Token() {
		t.Errorf("token %d after %d", successor.Token(), lease.Token())
	}
	var stale *piton.StaleError
	if err := store.write(t.Context(), lease.Fence()); !errors.As(err, &stale) || stale.Mark != successor.Fence() {
		t.Errorf("write by the stale holder: %v", err)
	}

	end(w)
	sinceHeal := startStopwatch(t)
	again := make(chan *piton.Lease, 1)
	go func() {
		lease, err := holder.Acquire(t.Context(), lock)
		if err != nil {
			t.Errorf("the lock again: %v", err)
		}
		again <- lease
	}()
	after(t, networkTTL/2) // delayed requests arrive, and the successor renews
	if held, ok, err := inspector.Get(t.Context(), lock); err != nil || !ok || held.Token != successor.Token() || successor.Err() != nil {
		t.Errorf("after the outage %+v, %v, %v; want the next holder, whose lease is: %v", held, ok, err, successor.Err())
	}
	must(t, store.write(t.Context(), successor.Fence()))
	release(t, successor)
	last := await(t, again, 2*networkTTL-sinceHeal(), "new lease for the first holder")
	if last == nil {
		return
	}
	if last.Token() <= successor.Token() {
		t.Errorf("token %d after %d", last.Token(), successor.Token())
	}
	must(t, store.write(t.Context(), last.Fence()))
	wantLost(t, lease.Release(t.Context()), piton.ReasonExpired, piton.ReasonRenewal, piton.ReasonTaken)
	if err := last.Err(); err != nil {
		t.Errorf("a late release has ended a newer lease: %v", err)
	}
	release(t, last)
}

const briefFault = networkTTL / 5

// disturbance is an outage that is over within a heartbeat.
type disturbance struct {
	name     string
	on, off  func(w *network)
	lasts    time.Duration // counted from the first affected request
	repeated int
}

var disturbances = []disturbance{
	{"a short black hole", outages[0].begin, outages[0].end, briefFault, 1},
	{"a short time of resets", outages[2].begin, outages[2].end, briefFault, 1},
	{"all connections reset", (*network).resetAll, func(*network) {}, 0, 3},
	{"short late delivery", outages[3].begin, outages[3].end, briefFault, 1},
	{"slow delivery", func(w *network) {
		slow := faultproxy.Delay(50 * time.Millisecond) // a connection handshake must fit in a heartbeat
		w.set(slow, slow)
	}, (*network).heal, networkTTL, 1},
}

func testDisturbance(t labeledTB, w *network, d disturbance, lock string, holder, other *piton.Locker) {
	lease := acquire(t, holder, lock)
	token := lease.Token()
	for range d.repeated {
		requests := w.requests()
		before := lease.Until()
		d.on(w)
		await(t, requests, networkTTL, "request during the fault")
		after(t, d.lasts)
		d.off(w)
		awaitRenewal(t, lease, before.Add(networkTTL/10))
	}
	expectHeld(t, other, lock)
	if lease.Err() != nil || lease.Token() != token {
		t.Errorf("the lease ended, or its token changed: %v", lease.Err())
	}
	release(t, lease)
}

// Every request takes longer than a heartbeat, yet requests must not pile up. The test counts the
// goroutines of the whole process, so it cannot run in parallel.
func TestLongSlowNetworkLeaksNoGoroutines(t *testing.T) {
	const oneWay, heartbeat, leases = 60 * time.Millisecond, 100 * time.Millisecond, 5
	type user struct {
		labeledTB
		w *network
		l *piton.Locker
	}
	for _, start := range []func(testing.TB){
		func(tb testing.TB) { servertest.SharedRedis(tb) }, func(tb testing.TB) { servertest.SharedEtcd(tb) },
		func(tb testing.TB) { servertest.SharedConsul(tb) }, func(tb testing.TB) { servertest.SharedPostgres(tb) },
		func(tb testing.TB) { servertest.SharedMariaDB(tb) },
	} {
		start(t) // their goroutines are part of the baseline
	}
	before := runtime.NumGoroutine()
	t.Run("all", func(t *testing.T) {
		var users []user
		for _, one := range remotes {
			r := one.open(t)
			w := newNetwork(t)
			c := r.behind(t, w)
			release(t, acquire(t, newLocker(t, c), t.Name()+" first "+one.name)) // open the connections
			users = append(users, user{labeledTB{t, one.name}, w, newLocker(t, c, piton.WithTTL(3*time.Second), piton.WithHeartbeat(heartbeat))})
		}
		for _, u := range users {
			u.w.set(faultproxy.Delay(oneWay), faultproxy.Delay(oneWay))
		}
		idle := runtime.NumGoroutine()
		var all sync.WaitGroup
		var lost, kept atomic.Int64
		for _, u := range users {
			for n := range leases {
				all.Go(func() {
					for turn := range 3 {
						err := u.l.Do(t.Context(), fmt.Sprint(t.Name(), n, turn%2, u.name), func(ctx context.Context, _ *piton.Lease) error {
							select {
							case <-ctx.Done(): // two heartbeats have failed
								lost.Add(1)
							case <-time.After(4 * heartbeat):
								kept.Add(1)
							}
							return nil
						})
						if err != nil && !errors.Is(err, piton.ErrLost) && !errors.Is(err, piton.ErrUnavailable) {
							u.Error(err)
						}
					}
				})
			}
		}
		most := 0
		done := make(chan struct{})
		go func() {
			all.Wait()
			close(done)
		}()
		for running := true; running; {
			select {
			case <-done:
				running = false
			case <-time.After(20 * time.Millisecond):
				most = max(most, runtime.NumGoroutine())
			}
		}
		t.Logf("%d goroutines idle, at most %d; %d leases lost, %d kept", idle, most, lost.Load(), kept.Load())
		if lost.Load()+kept.Load() < int64(leases*len(users)) {
			t.Errorf("%d leases were lost and %d kept; want more", lost.Load(), kept.Load())
		}
		if per := (most - idle) / (leases * len(users)); per > 20 { // its own, the driver's, and those of its connection and proxy
			t.Errorf("%d goroutines for each lease", per)
		}
		for _, u := range users {
			u.w.heal()
		}
	})
	servertest.Eventually(t, time.Minute, func() bool { return runtime.NumGoroutine() <= before }, "end of the goroutines")
}
