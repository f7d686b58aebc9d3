package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// Garbage collection of old rows must neither end a live lease nor admit a contender.
func TestLongRowCleanupKeepsLiveLeases(t *testing.T) {
	t.Parallel()
	const ttl = 9 * time.Second
	var names []string
	for _, b := range sqlBackends {
		names = append(names, b.name)
	}
	several(t, names, func(t *testing.T, n int) {
		b := sqlBackends[n]
		c, _ := b.locks(t)
		l, other := newLocker(t, c, piton.WithTTL(ttl)), newLocker(t, c, piton.WithTTL(ttl))
		var leases []*piton.Lease
		for n := range 10 {
			leases = append(leases, acquire(t, l, fmt.Sprint("living ", n)))
		}
		ageRows := "UPDATE piton_locks SET ends = '2020-01-01 00:00:00' WHERE holder = ''"
		if b.dialect == sqlguard.SQLite {
			ageRows = "UPDATE piton_locks SET ends_boot_ns = ends_boot_ns - 3600000000000 WHERE holder = ''"
		}
		var all sync.WaitGroup
		ctx, stop := context.WithTimeout(t.Context(), ttl+ttl/2)
		defer stop()
		for worker := range 2 {
			all.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					after(t, 25*time.Millisecond) // leave the CPU to parallel tests
					lease, err := l.Acquire(ctx, fmt.Sprint("short ", worker, n))
					if err != nil {
						continue
					}
					if err := lease.Release(context.Background()); err != nil {
						t.Error(err)
					}
					if n%20 == 0 {
						_, _ = c.db.ExecContext(ctx, ageRows) // a file may be busy
						expectHeld(labeledTB{t, "contender"}, other, fmt.Sprint("living ", n/20%10))
					}
				}
			})
		}
		all.Wait()
		for _, lease := range leases {
			must(t, lease.Err())
			release(t, lease)
		}
	})
}

// An old row, such as one restored from a dump, does not count as held.
func TestLongRestoredRowIsNotHeld(t *testing.T) {
	for _, b := range sqlBackends {
		t.Run(b.name, func(t *testing.T) {
			c, _ := b.locks(t)
			lease := acquire(t, newLocker(t, c, piton.WithTTL(time.Hour)), "a")
			for _, change := range map[bool][]string{
				// SQLite: long expired, and from before a reboot.
				true:  {"UPDATE piton_locks SET ends_boot_ns = 1", "UPDATE piton_locks SET holder = 'h', ends_boot_ns = 9000000000000000000, boot_id = 'another start'"},
				false: {"UPDATE piton_locks SET ends = '2026-01-02 03:04:05'"},
			}[strings.HasPrefix(b.name, "sqlite")] {
				execOneRow(t, c.db, change)
				_, held, err := c.Get(t.Context(), "a")
				must(t, err)
				next, err := newLocker(t, c, piton.WithTTL(time.Hour)).TryAcquire(t.Context(), "a")
				if err != nil || held || next.Token() <= lease.Token() {
					t.Fatalf("after %q: held %v, %v", change, held, err)
				}
				release(t, next)
				execOneRow(t, c.db, "UPDATE piton_locks SET holder = 'h'")
			}
			if err := lease.Release(t.Context()); err != nil && !errors.Is(err, piton.ErrLost) {
				t.Error(err)
			}
		})
	}
}

func execOneRow(tb testing.TB, db *sql.DB, statement string) {
	tb.Helper()
	result, err := db.ExecContext(tb.Context(), statement)
	must(tb, err)
	if n, err := result.RowsAffected(); n != 1 || err != nil {
		tb.Fatalf("%s: %d rows, %v", statement, n, err)
	}
}
