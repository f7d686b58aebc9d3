package e2e

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// Roles with different search_paths never get separate lock tables, whichever migrates first.
func TestLongSQLLockHasOneTableInADatabase(t *testing.T) {
	eachSQLLock(t, func(t *testing.T, b sqlBackend, dsn string, c sqlClient) {
		if b.dialect != sqlguard.Postgres {
			return
		}
		ctx := t.Context()
		exec := func(statement string) {
			t.Helper()
			_, err := c.db.ExecContext(ctx, statement)
			must(t, err)
		}
		exec("DO $$ BEGIN CREATE ROLE piton_nightly LOGIN; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END $$")
		exec("CREATE SCHEMA piton_nightly AUTHORIZATION piton_nightly")
		nightly, err := b.client(withUser(t, dsn, "piton_nightly"))
		must(t, err)
		t.Cleanup(func() { must(t, nightly.Close()) })

		wantLine(t, "a user who may not read the locks", nightly.Migrate(ctx), "may not create tables")
		exec("GRANT SELECT, INSERT, UPDATE, DELETE ON piton_locks, piton_floor TO piton_nightly")
		must(t, nightly.Migrate(ctx))
		r := piton.Request{Lock: "l", Holder: "h", TTL: time.Minute}
		_, err = c.Acquire(ctx, r)
		must(t, err)
		r.Holder = "other"
		if g, err := nightly.Acquire(ctx, r); !errors.Is(err, piton.ErrHeld) {
			t.Errorf("a lock that another user holds: %v, %v", g, err)
		}

		exec("DROP TABLE piton_locks, piton_floor")
		must(t, nightly.Migrate(ctx))
		wantLine(t, "locks in the schema of another user", c.Migrate(ctx), "piton_nightly.piton_locks", "search_path", "ALTER TABLE piton_nightly.piton_locks SET SCHEMA public")
		exec("ALTER TABLE piton_nightly.piton_locks SET SCHEMA public")
		wantLine(t, "the floor in the schema of another user", c.Migrate(ctx), "piton_nightly.piton_floor")
		exec("ALTER TABLE piton_nightly.piton_floor SET SCHEMA public")
		must(t, c.Migrate(ctx), nightly.Migrate(ctx))

		own := strings.ReplaceAll(c.DDL(), " piton_", " piton_nightly.piton_")
		own = strings.ReplaceAll(own, "EXISTS piton_nightly.piton_locks_ends", "EXISTS piton_locks_ends")
		exec(own)
		wantLine(t, "two tables within reach", nightly.Migrate(ctx), "piton_nightly.piton_locks", "public.piton_locks", "drop")

		for range 10 { // both roles migrate concurrently
			exec("DROP TABLE IF EXISTS public.piton_locks, public.piton_floor, piton_nightly.piton_locks, piton_nightly.piton_floor")
			var both sync.WaitGroup
			for _, one := range []sqlClient{c, nightly} {
				both.Go(func() { _ = one.Migrate(ctx) }) // the slower one may fail
			}
			both.Wait()
			var tables int
			must(t, c.db.QueryRow("SELECT count(*) FROM pg_class WHERE relname IN ('piton_locks', 'piton_floor')").Scan(&tables))
			if tables != 2 {
				t.Fatalf("%d tables of locks and floors; want one of each", tables)
			}
		}
	})
}
