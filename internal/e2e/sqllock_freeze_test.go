package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqllock"
)

// Wherever a client freezes during Acquire, it blocks that lock for at most a TTL and other locks
// not at all.
func TestLongSQLLockClientFreezes(t *testing.T) {
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, c sqlClient) {
		if b.dialect == sqlguard.SQLite {
			return // no packets
		}
		const ttl = time.Second
		for _, lock := range []string{"old", "new"} {
			if lock == "old" {
				g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "first", TTL: ttl})
				must(t, err, c.Release(t.Context(), g))
			}
			for packets, frozen := 1, true; frozen; packets++ {
				frozen = freezeAfter(t, b, address, dsn, packets, lock+map[bool]string{true: fmt.Sprint(packets)}[lock == "new"], ttl)
				// The client stays frozen until the test ends, so anything it blocks times out.
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				for n := range 35 { // enough to trigger a cleanup
					g, err := c.Acquire(ctx, piton.Request{Lock: fmt.Sprint("other ", lock, packets, n), Holder: "other", TTL: ttl})
					must(t, err, c.Release(ctx, g))
				}
				must(t, until(t, time.Minute, func() error {
					_, err := c.Acquire(ctx, piton.Request{Lock: lock, Holder: fmt.Sprint("next", packets), TTL: ttl})
					if held, ok := errors.AsType[*piton.HeldError](err); ok && held.Remaining > ttl {
						t.Errorf("%s, frozen after packet %d: held for another %v", lock, packets, held.Remaining)
					}
					return err
				}))
				must(t, c.Release(t.Context(), piton.Grant{Fence: piton.Fence{Lock: lock, Holder: fmt.Sprint("next", packets)}}))
			}
		}
	})
}

// freezeAfter starts an Acquire and drops all responses after the given number of packets, leaving
// the connection open. It reports false if Acquire finished first.
func freezeAfter(t *testing.T, b sqlBackend, address *regexp.Regexp, dsn string, packets int, lock string, ttl time.Duration) bool {
	proxy := faultproxy.Start(t, address.FindString(dsn))
	frozen, err := b.client(address.ReplaceAllString(dsn, proxy.Addr()))
	must(t, err, frozen.db.PingContext(t.Context()))
	t.Cleanup(func() {
		proxy.OnData(nil)
		proxy.Heal()
		must(t, frozen.Close())
	})
	var sent atomic.Int64
	stalled := make(chan struct{})
	proxy.OnData(func(dir faultproxy.Direction, _ []byte) {
		if dir == faultproxy.ToServer && sent.Add(1) == int64(packets) {
			proxy.Set(faultproxy.ToClient, faultproxy.Hole)
			close(stalled)
		}
	})
	result := make(chan error, 1)
	go func() {
		_, err := frozen.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "frozen", TTL: ttl})
		result <- err
	}()
	select {
	case err := <-result:
		if !errors.Is(err, piton.ErrHeld) {
			must(t, err)
		}
		return false
	case <-stalled:
		return true
	}
}

func until(t *testing.T, within time.Duration, f func() error) error {
	t.Helper()
	var err error
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(within); time.Now().Before(end); <-tick.C {
		if err = f(); err == nil {
			return nil
		}
	}
	return err
}

// A renewal lost in a crash would expire before its holder expects.
func TestLongSQLLockRenewalsSurviveCrash(t *testing.T) {
	server := servertest.StartPostgres(t, "-c", "synchronous_commit=off", "-c", "wal_writer_delay=10s", "-c", "fsync=on")
	dsn := server.NewDatabase(t).DSN()
	open := func() sqlClient {
		db, err := sql.Open("pgx", dsn)
		must(t, err)
		c, err := sqllock.New(db, sqllock.Postgres)
		must(t, err)
		return sqlClient{c, db}
	}
	c := open()
	must(t, c.Migrate(t.Context()))
	r := piton.Request{Lock: "a", Holder: "h", TTL: 30 * time.Second}
	g, err := c.Acquire(t.Context(), r)
	must(t, err)
	g.TTL = 10 * time.Minute
	g, err = c.Renew(t.Context(), g)
	must(t, err)
	g.TTL = time.Hour
	if r := c.RenewBatch(t.Context(), []piton.Grant{g})[0]; r.Err != nil {
		t.Fatal(r.Err)
	}
	server.Kill(t)
	must(t, c.Close())
	server.Restart(t)
	c = open()
	defer c.Close()
	if held, ok, err := c.Get(t.Context(), "a"); err != nil || !ok || held.Remaining < 50*time.Minute {
		t.Errorf("after the crash: %+v, %v, %v; want the last renewal", held, ok, err)
	}
}

func TestLongSQLLockRejectsOversizedHolder(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, _ sqlBackend, _ string, c sqlClient) {
		_, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: strings.Repeat("h", 513), TTL: time.Second})
		if err == nil || errors.Is(err, piton.ErrHeld) {
			t.Errorf("got %v", err)
		}
		must(t, c.Release(t.Context(), grantOf(t, c, strings.Repeat("h", 512))))
	})
}

func grantOf(t *testing.T, c piton.Coordinator, holder string) piton.Grant {
	t.Helper()
	g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: holder, TTL: time.Second})
	must(t, err)
	return g
}
