package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The Consul leader is repeatedly killed or frozen. A holder either keeps its lease or loses it
// before a successor starts. Finally the leader stays frozen until a holder connected to it has
// been replaced. After the last election, every lock is available again within two TTLs.
func TestLongRepeatedConsulElections(t *testing.T) {
	t.Parallel()
	const (
		ttl    = 6 * time.Second
		long   = 30 * time.Second
		rounds = 4
	)
	cluster := servertest.StartConsulCluster(t)
	store := newLedger(t)
	store.db.SetMaxOpenConns(1)
	seen := &overlaps{}
	lockerOf := func(n int, ttl time.Duration) *piton.Locker {
		return newLocker(t, onConsul(t, cluster.Members[n%3].Addr()), piton.WithTTL(ttl), piton.WithGuards(store))
	}
	locker := func(n int) *piton.Locker { return lockerOf(n, ttl) }
	crashed, err := onConsul(t, cluster.Members[0].Addr()).Acquire(t.Context(), piton.Request{Lock: "crashed", Holder: "h", TTL: ttl})
	must(t, err)
	var all sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer func() {
		cancel()
		all.Wait()
	}()
	// next acquires lock in the background, retrying after outages.
	next := func(l *piton.Locker, lock string) <-chan *piton.Lease {
		granted := make(chan *piton.Lease, 1)
		all.Go(func() {
			for ctx.Err() == nil {
				lease, err := l.Acquire(ctx, lock)
				if err == nil {
					seen.enter(t, lease)
					granted <- lease
					return
				}
				if errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrStale) {
					t.Errorf("%s: %v", lock, err)
				}
			}
		})
		return granted
	}
	var holders, longLeases []*piton.Lease
	var followers []<-chan *piton.Lease
	for n := range 3 {
		lease := acquire(t, locker(n), fmt.Sprint("held ", n))
		seen.enter(t, lease)
		must(t, store.write(t.Context(), lease.Fence()))
		holders = append(holders, lease)
		longLeases = append(longLeases, acquire(t, lockerOf(n, long), fmt.Sprint("held for long ", n)))
	}
	for n := range 3 {
		followers = append(followers, next(locker(n+1), fmt.Sprint("held ", n)))
	}
	followers = append(followers, next(locker(1), "crashed"))
	turns := make([]chan struct{}, 3)
	for n := range turns {
		turns[n] = make(chan struct{}, 1)
		l := locker(n)
		all.Go(func() {
			for ctx.Err() == nil {
				if work(ctx, t, l, "busy", store, seen) {
					select {
					case turns[n] <- struct{}{}:
					default:
					}
				}
			}
		})
	}

	leader := cluster.Leader(t)
	for round := range rounds {
		undo := leader.Restart
		if round%2 == 0 {
			leader.Kill(t)
		} else {
			leader.Pause(t)
			undo = leader.Resume
		}
		after := cluster.Leader(t)
		if after == leader {
			t.Fatalf("round %d: the stopped server is still the leader", round)
		}
		undo(t)
		leader = cluster.Leader(t)
	}
	at := slices.Index(cluster.Members, leader)
	cut := acquire(t, locker(at), "cut")
	must(t, store.write(t.Context(), cut.Fence()))
	seen.enter(t, cut)
	follower := next(locker(at+1), "cut")
	paused := time.Now()
	leader.Pause(t)
	followed := await(t, follower, 3*ttl+3*time.Second, "lease for the successor")
	if took := time.Since(paused); took < ttl/2 || followed.Token() <= cut.Token() {
		t.Errorf("after %v token %d followed %d", took, followed.Token(), cut.Token())
	}
	wantLost(t, cut.Err(), piton.ReasonExpired, piton.ReasonRenewal)
	leader.Resume(t)
	must(t, followed.Err(), store.write(t.Context(), followed.Fence()))
	if err := store.write(t.Context(), cut.Fence()); !errors.Is(err, piton.ErrStale) {
		t.Errorf("write by the stale holder: %v", err)
	}
	release(t, followed)

	sinceResume := startStopwatch(t)
	within := func() time.Duration { return 2*ttl + 3*time.Second - sinceResume() }
	for n := range turns {
		select {
		case <-turns[n]: // discard earlier progress
		default:
		}
		await(t, turns[n], within(), fmt.Sprint("turn by server ", n))
	}
	kept := 0
	for _, lease := range longLeases {
		if lease.Err() != nil {
			wantLost(t, lease.Err(), piton.ReasonExpired, piton.ReasonRenewal)
			continue
		}
		kept++
		must(t, store.write(t.Context(), lease.Fence()))
		release(t, lease)
	}
	if kept == 0 {
		t.Errorf("no lease with a TTL of %v survived the elections", long)
	}
	t.Logf("%d of %d leases of %v were kept", kept, len(longLeases), long)
	kept = 0
	for n, lease := range holders {
		if lease.Err() == nil && len(followers[n]) == 0 {
			kept++
			must(t, store.write(t.Context(), lease.Fence()))
			release(t, lease)
		}
	}
	for n, granted := range followers {
		lock, before := "crashed", crashed.Token
		if n < len(holders) {
			lock, before = fmt.Sprint("held ", n), holders[n].Token()
		}
		lease := await(t, granted, within(), "lease on "+lock)
		if lease.Token() <= before {
			t.Errorf("%s: token %d after %d", lock, lease.Token(), before)
		}
		must(t, store.write(t.Context(), lease.Fence()))
		if n < len(holders) {
			if err := store.write(t.Context(), holders[n].Fence()); !errors.Is(err, piton.ErrStale) {
				t.Errorf("%s: write by the stale holder: %v", lock, err)
			}
		}
		release(t, lease)
	}
	t.Logf("%d of %d leases of %v were kept; %d writes", kept, len(holders), ttl, store.check(t))
}

// Each etcd election restarts the TTL of every lease, even a crashed holder's. A waiter gets the
// lock one TTL after the last election.
func TestLongEtcdElectionExtendsLeaseByOneTTL(t *testing.T) {
	t.Parallel()
	const ttl = 8 * time.Second
	cluster := servertest.StartEtcdCluster(t)
	c := onEtcd(t, cluster.Endpoints()...)
	crashed, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", Owner: "host-1 pid 7", TTL: ttl})
	must(t, err)
	_, granted, failed := waiting(t, onEtcd(t, cluster.Endpoints()...), t.Context(), "a", piton.WithTTL(ttl))
	for range 3 {
		after(t, ttl/2)
		leader := cluster.Leader(t)
		at := onEtcd(t, leader.Endpoint())
		members, err := at.etcd.MemberList(t.Context())
		must(t, err)
		for _, m := range members.Members {
			if m.ClientURLs[0] != leader.Endpoint() {
				_, err := clientv3.NewMaintenance(at.etcd).MoveLeader(t.Context(), m.ID)
				must(t, err)
				break
			}
		}
	}
	sinceElection := startStopwatch(t)
	var held *piton.HeldError
	if _, err := newLocker(t, c).TryAcquire(t.Context(), "a"); err != nil && (!errors.As(err, &held) || held.Owner != "host-1 pid 7" || held.Token != crashed.Token) {
		t.Errorf("while elections prolong it: %v", err)
	}
	select {
	case next := <-granted:
		if took := sinceElection(); took > ttl+3*time.Second || next.Token() <= crashed.Token {
			t.Errorf("token %d after %d, %v after the last election", next.Token(), crashed.Token, took)
		}
		release(t, next)
	case err := <-failed:
		t.Error(err)
	case <-time.After(time.Minute):
		t.Error("the waiter hangs")
	}
}
