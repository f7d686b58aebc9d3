package redislock_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

func turns(tb testing.TB, c piton.Queuer, lock, holder string) (<-chan time.Duration, func()) {
	tb.Helper()
	retries, stop, err := c.Turns(context.Background(), lock, holder)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(stop)
	return retries, stop
}

// enqueue queues holder for a lock that is held.
func enqueue(tb testing.TB, c *redislock.Coordinator, lock, holder string) (retries <-chan time.Duration, stop func()) {
	tb.Helper()
	retries, stop = turns(tb, c, lock, holder)
	if _, err := c.Queue(context.Background(), request(lock, holder)); !errors.Is(err, piton.ErrHeld) {
		tb.Fatalf("queue: %v; want it held", err)
	}
	return retries, stop
}

// unclaimed is the delay after which an unclaimed reservation has expired.
const unclaimed = testClaim + time.Millisecond

func wantRetryAfter(tb testing.TB, retries <-chan time.Duration, want time.Duration) {
	tb.Helper()
	select {
	case got := <-retries:
		if got != want {
			tb.Errorf("asked to retry after %v; want %v", got, want)
		}
	case <-time.After(timeout):
		tb.Error("no notification")
	}
}

func wantHeldBy(tb testing.TB, c *redislock.Coordinator, lock string, after piton.Token) piton.Held {
	tb.Helper()
	held, ok, err := c.Get(tb.Context(), lock)
	if err != nil || !ok || held.Token <= after {
		tb.Errorf("get: %+v, %v, %v; want it held by a token above %d", held, ok, err, after)
	}
	return held
}

func TestReleaseReservesLockForFirstWaiter(t *testing.T) {
	eachLibrary(t, testReleaseReservesLockForFirstWaiter)
}

func testReleaseReservesLockForFirstWaiter(t *testing.T, lib library) {
	c, client, server := lib.fresh(t)
	other, _ := lib.open(t, server.Addr())
	for _, lock := range []string{"a", "b{}% c"} {
		g := grant(t, c, request(lock, "h"))
		first, _ := enqueue(t, other, lock, "first "+lock)
		second, _ := enqueue(t, c, lock, "second "+lock)
		must(t, c.Release(t.Context(), g))
		wantRetryAfter(t, first, 0)
		wantRetryAfter(t, second, unclaimed)
		held := wantHeldBy(t, c, lock, g.Token)
		if held.Remaining > testClaim {
			t.Errorf("reserved for %v; want at most %v", held.Remaining, testClaim)
		}
		g, err := other.Queue(t.Context(), request(lock, "first "+lock))
		if err != nil || g.Token != held.Token || g.TTL != time.Minute {
			t.Fatalf("claimed %+v, %v; want token %d for a minute", g, err, held.Token)
		}
		if ok, err := c.Break(t.Context(), lock, g.Token); !ok || err != nil {
			t.Fatal(ok, err)
		}
		wantRetryAfter(t, second, 0)
		g, err = c.Queue(t.Context(), request(lock, "second "+lock))
		must(t, err)
		must(t, c.Release(t.Context(), g))
	}
	if keys := client.Keys(t.Context(), "*queue*").Val(); len(keys) > 0 {
		t.Errorf("left: %q", keys)
	}
}

func TestPollKeepsQueuePositionAndTTL(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	g := grant(t, c, request("a", "h"))
	first, _ := enqueue(t, c, "a", "first")
	enqueue(t, c, "a", "second")
	_, err := c.Queue(t.Context(), request("a", "first"))
	if !errors.Is(err, piton.ErrHeld) {
		t.Fatal(err)
	}
	if left := client.PTTL(t.Context(), "piton:{a}:queue").Val(); left < time.Minute || left > 2*time.Minute {
		t.Errorf("the queue lives %v; want a little longer than the lease of a minute", left)
	}
	must(t, client.PExpire(t.Context(), "piton:{a}:lock", 15*time.Second).Err())
	_, err = c.Queue(t.Context(), request("a", "second"))
	if left := client.PTTL(t.Context(), "piton:{a}:queue").Val(); left < 30*time.Second {
		t.Errorf("a poll shortened the life of the queue to %v; %v", left, err)
	}
	must(t, c.Release(t.Context(), g))
	wantRetryAfter(t, first, 0)
}

func TestDisconnectedWaitersAreSkipped(t *testing.T) {
	eachLibrary(t, testDisconnectedWaitersAreSkipped)
}

func testDisconnectedWaitersAreSkipped(t *testing.T, lib library) {
	c, client, server := lib.fresh(t)
	g := grant(t, c, request("a", "h"))
	gone, _ := lib.open(t, server.Addr())
	for n := range 30 {
		enqueue(t, gone, "a", fmt.Sprint("gone ", n))
	}
	first, _ := enqueue(t, c, "a", "first")
	enqueue(t, gone, "a", "gone too")
	last, _ := enqueue(t, c, "a", "last")
	must(t, gone.Close())
	servertest.Eventually(t, timeout, func() bool { return len(subscriptions(t, client)) == 1 }, "end of the other subscription")
	must(t, c.Release(t.Context(), g))
	wantRetryAfter(t, first, 0)
	wantRetryAfter(t, last, unclaimed)
}

// The second waiter watches the first one's reservation. If it leaves, the third takes over.
func TestLeavingWaiterNotifiesNext(t *testing.T) {
	c, _, _ := goRedis.fresh(t)
	g := grant(t, c, request("a", "h"))
	enqueue(t, c, "a", "frozen")
	enqueue(t, c, "a", "gives up")
	last, _ := enqueue(t, c, "a", "last")
	must(t, c.Release(t.Context(), g))
	wantLost(t, c.Release(t.Context(), piton.Grant{Fence: piton.Fence{Lock: "a", Holder: "gives up"}}),
		piton.ReasonTaken, wantHeldBy(t, c, "a", g.Token).Token)
	select {
	case delay := <-last:
		if delay <= 0 || delay > unclaimed {
			t.Errorf("asked to retry after %v", delay)
		}
	case <-time.After(timeout):
		t.Error("no notification")
	}
}

// If the waiter that watches a reservation is frozen too, the third gets the lock by polling, long
// before the TTL is over.
func TestLongTwoFrozenWaitersAhead(t *testing.T) {
	t.Parallel()
	c, admin, server := goRedis.fresh(t)
	r := request("a", "h")
	r.TTL = time.Hour
	g := grant(t, c, r)
	enqueue(t, c, "a", "1")
	enqueue(t, c, "a", "2")
	other, _ := goRedis.open(t, server.Addr())
	c.SetClaim(redislock.Claim)
	other.SetClaim(redislock.Claim)
	next, served := locker(t, other), make(chan error, 1)
	go func() { served <- next.Do(t.Context(), "a", func(context.Context, *piton.Lease) error { return nil }) }()
	servertest.Eventually(t, timeout, func() bool { return queueLength(t, admin) == 3 }, "place in the queue")
	start := time.Now()
	must(t, c.Release(t.Context(), g), <-served)
	if took := time.Since(start); took < 2*redislock.Claim-100*time.Millisecond || took > 30*time.Second {
		t.Errorf("served after %v; want two claim times and one poll", took)
	}
}

// A holder without Pub/Sub permissions cannot notify waiters. They keep their places and poll.
func TestReleaseWithoutPublishKeepsQueue(t *testing.T) {
	eachLibrary(t, testReleaseWithoutPublishKeepsQueue)
}

func testReleaseWithoutPublishKeepsQueue(t *testing.T, lib library) {
	c, client, server := lib.fresh(t)
	server.Command(t, "ACL", "SETUSER", "nochannels", "on", ">x", "~piton:*", "resetchannels", "+@all")
	noChannels := lib(t, &redis.Options{Addr: server.Addr(), Username: "nochannels", Password: "x"})
	server.Command(t, "ACL", "SETUSER", "nopublish", "on", ">x", "~piton:*", "&piton:*", "+@all", "-publish")
	noPublish := lib(t, &redis.Options{Addr: server.Addr(), Username: "nopublish", Password: "x"})
	for who, want := range map[*redislock.Coordinator]string{noChannels: "run ACL SETUSER NAME &piton:*", noPublish: "run ACL SETUSER NAME +publish", c: ""} {
		warnings, err := who.Check(t.Context())
		if text := strings.Join(warnings, "; "); err != nil || !strings.Contains(text, want) || want == "" && text != "" {
			t.Errorf("the check says %q, %v; want %q", text, err, want)
		}
	}
	for what, end := range map[string]func(g piton.Grant) error{
		"a release": func(g piton.Grant) error { return noChannels.Release(t.Context(), g) },
		"a break": func(g piton.Grant) error {
			_, err := noChannels.Break(t.Context(), "a", g.Token)
			return err
		},
	} {
		g := grant(t, noChannels, request("a", "h"))
		first, _ := enqueue(t, c, "a", "first by "+what)
		enqueue(t, c, "a", "second by "+what)
		must(t, end(g))
		if n := client.ZCard(t.Context(), "piton:{a}:queue").Val(); n != 2 {
			t.Errorf("after %s %d wait; want 2", what, n)
		}
		if _, err := c.Queue(t.Context(), request("a", "second by "+what)); !errors.Is(err, piton.ErrHeld) {
			t.Errorf("poll by the second waiter: %v; want it to be the first one's turn", err)
		}
		wantRetryAfter(t, first, 0)
		for _, holder := range []string{"first by ", "second by "} {
			g, err := c.Queue(t.Context(), request("a", holder+what))
			must(t, err, c.Release(t.Context(), g))
		}
	}
}

// A waiter that may not publish takes a free lock out of turn, and must then leave the queue.
func TestOutOfTurnGrantLeavesQueue(t *testing.T) {
	c, client, server := goRedis.fresh(t)
	server.Command(t, "ACL", "SETUSER", "nopublish", "on", ">x", "~piton:*", "&piton:*", "+@all", "-publish")
	noPublish := goRedis(t, &redis.Options{Addr: server.Addr(), Username: "nopublish", Password: "x"})
	g := grant(t, noPublish, request("a", "h"))
	enqueue(t, c, "a", "first")
	enqueue(t, noPublish, "a", "second")
	must(t, noPublish.Release(t.Context(), g))
	g, err := noPublish.Queue(t.Context(), request("a", "second"))
	must(t, err)
	if n := client.ZCard(t.Context(), "piton:{a}:queue").Val(); n != 1 {
		t.Errorf("%d wait; want the first alone", n)
	}
	must(t, noPublish.Release(t.Context(), g))
}

func subscriptions(tb testing.TB, client *redis.Client) []string {
	tb.Helper()
	channels, err := client.PubSubChannels(tb.Context(), "*").Result()
	must(tb, err)
	return channels
}

func TestWaitersShareOneConnection(t *testing.T) {
	c, client, _ := goRedis.fresh(t)
	before := runtime.NumGoroutine()
	var stops []func()
	for n := range 100 {
		_, stop := turns(t, c, fmt.Sprint(n/2), fmt.Sprint("h", n))
		stops = append(stops, stop)
	}
	if list := subscriptions(t, client); len(list) != 1 {
		t.Errorf("%d channels; want 1", len(list))
	}
	clients := client.ClientList(t.Context()).Val()
	if n := strings.Count(clients, "sub=") - strings.Count(clients, "sub=0"); n != 1 {
		t.Errorf("%d subscribed connections:\n%s", n, clients)
	}
	if n := runtime.NumGoroutine(); n > before+10 {
		t.Errorf("%d goroutines for 100 waiters, %d before", n, before)
	}
	for _, stop := range stops {
		stop()
		stop()
	}
	servertest.Eventually(t, timeout, func() bool { return len(subscriptions(t, client)) == 0 }, "end of the subscription")
	servertest.Eventually(t, timeout, func() bool { return runtime.NumGoroutine() <= before }, "end of the goroutines")
	g := grant(t, c, request("again", "h"))
	retries, _ := enqueue(t, c, "again", "next")
	must(t, c.Release(t.Context(), g))
	wantRetryAfter(t, retries, 0)
}

// The linger time restarts when another waiter uses the subscription.
func TestSubscriptionLingers(t *testing.T) {
	t.Parallel()
	const kept = time.Second
	c, client, _ := goRedis.fresh(t)
	_, stop := turns(t, c, "a", "h")
	stop()
	<-time.After(kept / 2)
	_, stop = turns(t, c, "a", "h2")
	last := time.Now()
	stop()
	servertest.Eventually(t, timeout, func() bool { return len(subscriptions(t, client)) == 0 }, "end of the subscription")
	if took := time.Since(last); took < kept {
		t.Errorf("the connection was closed %v after the last had stopped", took)
	}
}

func TestKilledSubscriptionReconnects(t *testing.T) { eachLibrary(t, testKilledSubscriptionReconnects) }

func testKilledSubscriptionReconnects(t *testing.T, lib library) {
	c, client, _ := lib.fresh(t)
	g := grant(t, c, request("a", "h"))
	retries, _ := enqueue(t, c, "a", "next")
	must(t, client.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Err())
	wantRetryAfter(t, retries, 0)
	must(t, c.Release(t.Context(), g))
	wantRetryAfter(t, retries, 0)
}

func TestTurnsHonorsContext(t *testing.T) {
	eachLibrary(t, testTurnsHonorsContext)
}

func testTurnsHonorsContext(t *testing.T, lib library) {
	c, _, server := lib.fresh(t)
	server.Pause(t)
	cause := errors.New("the caller's deadline")
	ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, cause)
	defer cancel()
	if _, _, err := c.Turns(ctx, "a", "h"); !errors.Is(err, cause) {
		t.Errorf("got %v; want %v", err, cause)
	}
	server.Resume(t)
	must(t, c.Close())
	if _, _, err := c.Turns(t.Context(), "a", "h"); !errors.Is(err, piton.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestUserWithoutChannelsPolls(t *testing.T) { eachLibrary(t, testUserWithoutChannelsPolls) }

func testUserWithoutChannelsPolls(t *testing.T, lib library) {
	_, admin, server := lib.fresh(t)
	must(t, admin.Do(t.Context(), "ACL", "SETUSER", "nochannels", "on", ">secret", "~*", "+@all", "resetchannels").Err())
	c := lib(t, &redis.Options{Addr: server.Addr(), Username: "nochannels", Password: "secret"})
	if _, _, err := c.Turns(t.Context(), "a", "h"); err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("got %v; want the server's refusal", err)
	}
	holder, waiter := locker(t, c), locker(t, c)
	lease, err := holder.Acquire(t.Context(), "a")
	must(t, err)
	got := make(chan error, 1)
	go func() { got <- waiter.Do(t.Context(), "a", func(context.Context, *piton.Lease) error { return nil }) }()
	must(t, lease.Release(t.Context()), <-got)
}

func locker(tb testing.TB, c piton.Coordinator, opts ...piton.Option) *piton.Locker {
	tb.Helper()
	l, err := piton.New(c, opts...)
	must(tb, err)
	tb.Cleanup(func() { must(tb, l.Close(context.Background())) })
	return l
}

// commandsSent counts the commands that clients have sent since CONFIG RESETSTAT.
func commandsSent(tb testing.TB, admin *redis.Client) (sent int) {
	tb.Helper()
	info, err := admin.Info(tb.Context(), "commandstats").Result()
	must(tb, err)
	for _, name := range []string{"evalsha", "eval", "script|load", "subscribe", "unsubscribe"} {
		if _, rest, ok := strings.Cut(info, "cmdstat_"+name+":calls="); ok {
			var n int
			_, err := fmt.Sscan(strings.SplitN(rest, ",", 2)[0], &n)
			must(tb, err)
			sent += n
		}
	}
	return sent
}

func TestHandOff(t *testing.T) { eachLibrary(t, testHandOff) }

func testHandOff(t *testing.T, lib library) {
	const waiters = 50
	c, admin, server := lib.fresh(t)
	lease, err := locker(t, c, piton.WithTTL(time.Hour)).Acquire(t.Context(), "a")
	must(t, err)
	var mu sync.Mutex
	var order []int
	var all sync.WaitGroup
	for n := range waiters {
		other, _ := lib.open(t, server.Addr())
		l := locker(t, other)
		all.Go(func() {
			err := l.Do(t.Context(), "a", func(context.Context, *piton.Lease) error {
				mu.Lock()
				defer mu.Unlock()
				order = append(order, n)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
		servertest.Eventually(t, timeout, func() bool { return queueLength(t, admin) == n+1 }, "place in the queue")
	}
	start := time.Now()
	must(t, admin.ConfigResetStat(t.Context()).Err())
	must(t, lease.Release(t.Context()))
	all.Wait()
	if !slices.IsSorted(order) || len(order) != waiters {
		t.Errorf("served in the order %d", order)
	}
	sent := commandsSent(t, admin)
	perHandOff := float64(sent) / waiters
	t.Logf("%.1f commands per hand-off", perHandOff)
	polls := float64(time.Since(start) / (5 * time.Second)) // that each waiter makes on its own
	if perHandOff > 3+polls {
		t.Errorf("%.1f commands per hand-off; want at most %.0f", perHandOff, 3+polls)
	}
}

// queueLength returns the number of waiters for lock "a".
func queueLength(tb testing.TB, client *redis.Client) int {
	tb.Helper()
	n, err := client.ZCard(context.Background(), "piton:{a}:queue").Result()
	must(tb, err)
	return int(n)
}
