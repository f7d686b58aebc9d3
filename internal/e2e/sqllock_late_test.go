package e2e

import (
	"bytes"
	"errors"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqllock"
)

// The first attempt is slow to commit, and the same holder's retry waits for its row. The grant must
// last a TTL from the retry, as the holder assumes, not from the first attempt.
func TestLongSQLLockRetryAfterSlowCommit(t *testing.T) {
	const ttl = time.Hour
	eachSQLLock(t, func(t *testing.T, b sqlBackend, _ string, c sqlClient) {
		var ends, waits string
		switch b.dialect {
		case sqlguard.Postgres:
			ends = "clock_timestamp() + interval '30 minutes'"
			waits = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
		case sqlguard.MySQL:
			ends = "DATE_ADD(UTC_TIMESTAMP(6), INTERVAL 30 MINUTE)"
			waits = "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE 'UPDATE piton_locks%'"
		default:
			return // one writer at a time
		}
		first, err := c.db.BeginTx(t.Context(), nil)
		must(t, err)
		_, err = first.Exec("INSERT INTO piton_locks VALUES ('a', 1, 'h', '', " + ends + ", 3600000000, 1)")
		must(t, err)
		sent := time.Now()
		granted := make(chan piton.Grant, 1)
		go func() {
			g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: ttl})
			if err != nil {
				t.Error(err)
			}
			granted <- g
		}()
		servertest.Eventually(t, time.Minute, func() bool {
			var n int
			must(t, c.db.QueryRow(waits).Scan(&n))
			return n > 0
		}, "second attempt that waits for the first")
		must(t, first.Commit())
		g := await(t, granted, time.Minute, "grant")
		held, _, err := c.Get(t.Context(), "a")
		must(t, err)
		if short := time.Until(sent.Add(g.TTL)) - held.Remaining; g.Token != 1 || short > 0 {
			t.Errorf("granted %v for %v, which ends %v before its holder believes", g.Fence, g.TTL, short)
		}
	})
}

// The server's clock jumps ahead and is corrected between the two statements of a renewal: the
// first renews nothing, and the second finds the lease alive.
func TestLongSQLLockClockSetBackDuringRenewal(t *testing.T) {
	server := servertest.StartPostgres(t)
	clock := server.WallClock(t)
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
	dsn := server.NewDatabase(t).DSN()
	proxy := faultproxy.Start(t, address.FindString(dsn))
	c, err := sqlBackends[0].client(address.ReplaceAllString(dsn, proxy.Addr()))
	must(t, err, c.Migrate(t.Context()))
	defer func() { must(t, c.Close()) }()
	c.db.SetMaxOpenConns(1)
	g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", TTL: time.Minute})
	must(t, err)
	_, err = c.Renew(t.Context(), g) // prepares the renewal statements
	must(t, err)
	clock.Set(t, time.Hour)
	var packets atomic.Int64
	proxy.OnData(func(dir faultproxy.Direction, data []byte) {
		// pgx pings a connection that has been idle for a second.
		if dir == faultproxy.ToServer && !bytes.Contains(data, []byte("-- ping")) {
			if packets.Add(1) == 2 {
				clock.Set(t, 0)
			}
		}
	})
	_, err = c.Renew(t.Context(), g)
	if err == nil || errors.Is(err, piton.ErrLost) {
		t.Errorf("after %d packets: %v; want unknown", packets.Load(), err)
	}
}

// Under strict expiry, cleanup keeps a held row however old the server's clock says it is.
func TestLongSQLLockStrictCleanupKeepsHeldRows(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, _ sqlClient) {
		if b.dialect == sqlguard.SQLite {
			return
		}
		c, err := b.client(dsn, sqllock.WithStrictExpiry())
		must(t, err)
		defer func() { must(t, c.Close()) }()
		held, err := c.Acquire(t.Context(), piton.Request{Lock: "held", Holder: "h", TTL: time.Minute})
		must(t, err)
		_, err = c.db.Exec("UPDATE piton_locks SET ends = '2020-01-01 00:00:00'")
		must(t, err)
		for range 100 { // enough to trigger cleanups
			g, err := c.Acquire(t.Context(), piton.Request{Lock: "other", Holder: "h", TTL: time.Minute})
			must(t, err, c.Release(t.Context(), g))
		}
		if _, err := c.Renew(t.Context(), held); err != nil {
			t.Error(err)
		}
	})
}
