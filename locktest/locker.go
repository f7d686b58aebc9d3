package locktest

// This file checks a coordinator through a piton.Locker.

import (
	"context"
	"errors"
	"fmt"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pitonlock/piton"
)

// memoryGuard is a minimal guard for a single lock.
type memoryGuard struct {
	mu   sync.Mutex
	mark piton.Fence
}

func (g *memoryGuard) Seal(_ context.Context, f piton.Fence) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f.Token <= g.mark.Token && f != g.mark {
		return &piton.StaleError{Fence: f, Mark: g.mark}
	}
	g.mark = f
	return nil
}

func (s *scenario) wantSealed(g *memoryGuard, lease *piton.Lease) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mark != lease.Fence() {
		s.fatalf("acquired %v, but a guard has recorded %v", lease.Fence(), g.mark)
	}
}

func (s *scenario) acquireLease(what string, l *piton.Locker, lock string) *piton.Lease {
	lease, err := l.Acquire(s.ctx, lock)
	s.must(what, err)
	return lease
}

// newLockerPair returns two Lockers with separate clients.
func (s *scenario) newLockerPair(guards ...piton.Guard) [2]*piton.Locker {
	return [2]*piton.Locker{
		s.newLocker(s.newClient(), longTTL, guards...),
		s.newLocker(s.newClient(), longTTL, guards...),
	}
}

func noWork(context.Context, *piton.Lease) error { return nil }

func mutualExclusion(s *scenario) {
	const clients, workersPerClient, rounds = 4, 2, 8
	var holders, lastToken atomic.Int64
	work := func(_ context.Context, lease *piton.Lease) error {
		defer holders.Add(-1)
		if n := holders.Add(1); n > 1 {
			return fmt.Errorf("%d holders at once", n)
		}
		token := int64(lease.Token())
		if previous := lastToken.Swap(token); token <= previous {
			return fmt.Errorf("token %d follows token %d", token, previous)
		}
		<-time.After(time.Millisecond) // give a second holder time to show up
		return nil
	}

	// The Lockers share an owner label, which must not make them the same holder.
	var lockers []*piton.Locker
	for range clients {
		lockers = append(lockers, s.newLocker(s.newClient(), longTTL))
	}
	lock := s.newLockName()
	errs := make([]error, clients*workersPerClient)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			for round := 0; round < rounds && errs[i] == nil; round++ {
				errs[i] = lockers[i%clients].Do(s.ctx, lock, work)
			}
		})
	}
	wg.Wait()
	s.must("under contention", errors.Join(errs...))
	for _, l := range lockers {
		s.must("close", l.Close(s.ctx))
	}
}

func sealedBeforeUse(s *scenario) {
	var first, second memoryGuard
	lockers, lock := s.newLockerPair(&first, &second), s.newLockName()
	for i := range 6 {
		lease := s.acquireLease("acquire", lockers[i%2], lock)
		s.wantSealed(&first, lease)
		s.wantSealed(&second, lease)
		s.must("release", lease.Release(s.ctx))
	}
}

func tokenHeals(s *scenario) {
	if s.Wipe == nil {
		s.fatalf("%w: Harness.Wipe is nil", ErrNotChecked)
	}
	var guard memoryGuard
	lockers, lock := s.newLockerPair(&guard), s.newLockName()
	old := s.acquireLease("acquire", lockers[0], lock)

	// This token is above any counter or clock, so it can only be learned from the guard.
	mark := piton.Fence{Lock: lock, Token: old.Token() + 1<<45, Holder: randomID()}
	s.must("seal", guard.Seal(s.ctx, mark))
	for range 2 {
		s.must("wipe", s.Wipe(s.ctx))
		lease := s.acquireLease("acquire after data loss", lockers[1], lock)
		s.wantGreater("after data loss", lease.Token(), mark.Token)
		s.wantSealed(&guard, lease)
		if err := guard.Seal(s.ctx, old.Fence()); !errors.Is(err, piton.ErrStale) {
			s.fatalf("seal by the old holder: got %v, want ErrStale", err)
		}
		mark = lease.Fence()
		s.must("release", lease.Release(s.ctx))
	}
	_ = old.Release(s.ctx) // its grant was wiped
}

func releaseAfterWork(s *scenario) {
	c, observer := s.newClient(), s.newClient()
	for cause, interrupt := range map[string]func(*piton.Locker, context.CancelFunc){
		"cancellation": func(_ *piton.Locker, cancel context.CancelFunc) { cancel() },
		"Close":        func(l *piton.Locker, _ context.CancelFunc) { go l.Close(s.ctx) },
	} {
		locker, lock := s.newLocker(c, longTTL), s.newLockName()
		ctx, cancel := context.WithCancel(s.ctx)
		s.cleanup(cancel)
		err := locker.Do(ctx, lock, func(ctx context.Context, lease *piton.Lease) error {
			interrupt(locker, cancel)
			<-ctx.Done()
			for range 10 {
				s.wantHolder("during rollback after "+cause, observer, lease.Fence())
				s.sleep(5 * time.Millisecond)
			}
			return nil
		})
		s.must("work interrupted by "+cause, err)
		s.wantFree("after work interrupted by "+cause, observer, lock)
	}
}

func nothingLeft(s *scenario) {
	const names = 200
	prefix := s.newLockName()

	// New goroutines inherit profiler labels, which tells ours from those of parallel tests.
	label := randomID()
	pprof.Do(s.ctx, pprof.Labels("locktest", label), func(context.Context) {
		s.useNamesOnce(prefix, names)
		s.runCleanups()
	})
	s.poll("the goroutines of closed clients to exit", func() bool {
		var profile strings.Builder
		s.must("list goroutines", pprof.Lookup("goroutine").WriteTo(&profile, 1))
		return !strings.Contains(profile.String(), label)
	})

	n, err := s.Leftovers(s.ctx, prefix)
	s.must("count leftovers", err)
	if n > 0 {
		s.fatalf("%d single-use names left %d permanent keys or rows", names, n)
	}
}

// useNamesOnce acquires and releases n locks while another one stays held.
func (s *scenario) useNamesOnce(prefix string, n int) {
	lockers := s.newLockerPair()
	held := s.acquireLease("acquire", lockers[0], prefix+"/held")
	for i := range n {
		lock := fmt.Sprintf("%s/%d", prefix, i)
		lease := s.acquireLease("acquire", lockers[i%2], lock)
		var waiter sync.WaitGroup
		var waiterErr error
		if i%10 == 0 { // a waiter's subscription can leak too
			waiter.Go(func() { waiterErr = lockers[1-i%2].Do(s.ctx, lock, noWork) })
			s.sleep(5 * time.Millisecond)
		}
		s.must("release", lease.Release(s.ctx))
		waiter.Wait()
		s.must("waiter", waiterErr)
	}
	_, err := lockers[1].TryAcquire(s.ctx, held.Fence().Lock)
	s.wantHeld("acquire a held lock after cleanup", err)
	s.must("release", held.Release(s.ctx))
}
