package e2e

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
)

// schemaUser connects as a new user whose search_path starts with a schema of the same name.
func schemaUser(t *testing.T, b sqlBackend, dsn string, s *sqlStore, name string) *sqlStore {
	t.Helper()
	s.exec(t, "DO $$ BEGIN CREATE ROLE "+name+" LOGIN; EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END $$")
	s.exec(t, "CREATE SCHEMA "+name+" AUTHORIZATION "+name)
	return b.open(t, withUser(t, dsn, name))
}

func wantLine(t *testing.T, what string, err error, parts ...string) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), "\n") {
		t.Errorf("%s: %v; want an error of one line", what, err)
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%s: %v; want %q in it", what, err, part)
		}
	}
}

func (s *sqlStore) countMarkTables(t *testing.T) (n int) {
	t.Helper()
	must(t, s.db.QueryRow("SELECT count(*) FROM pg_class WHERE relname = 'piton_marks'").Scan(&n))
	return n
}

// Users with different search paths share one piton_marks, whichever of them migrates first.
func TestLongGuardMigrateAcrossSchemas(t *testing.T) {
	onPostgres(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		ctx := t.Context()
		batch := schemaUser(t, b, dsn, s, "piton_batch")
		wantLine(t, "a user who may not read the marks", batch.Migrate(ctx), "piton_marks", "grant SELECT")
		s.exec(t, "GRANT SELECT, INSERT, UPDATE ON piton_marks, piton_commits, numbers TO piton_batch")
		must(t, batch.Migrate(ctx))

		old, newer := fence("n:k", 1, "old"), fence("n:k", 2, "new")
		must(t, batch.Seal(ctx, old), s.Seal(ctx, newer))
		if err := batch.put(ctx, old, "k", 1); !errors.Is(err, piton.ErrStale) {
			t.Errorf("a write under the old fence: %v; want it rejected as stale", err)
		}

		s.exec(t, "DROP TABLE piton_marks, piton_commits")
		must(t, batch.Migrate(ctx))
		moved := "ALTER TABLE piton_batch.piton_marks SET SCHEMA public"
		wantLine(t, "marks in the schema of another user", s.Migrate(ctx), "piton_batch.piton_marks", "search_path", moved)
		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err)
		wantLine(t, "a fence there", fences.Install(ctx, sqlfence.Fence{Table: "numbers", Lock: "'n:' || k", Mode: sqlfence.Enforce}), moved)
		if n := s.countMarkTables(t); n != 1 {
			t.Errorf("%d piton_marks tables; want 1", n)
		}
		s.exec(t, moved)
		must(t, s.Migrate(ctx), batch.Migrate(ctx))
	})
}

func TestLongGuardConcurrentMigrateAcrossSchemas(t *testing.T) {
	onPostgres(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		batch := schemaUser(t, b, dsn, s, "piton_batch")
		for range 10 {
			s.exec(t, "DROP TABLE IF EXISTS public.piton_marks, piton_batch.piton_marks")
			var both sync.WaitGroup
			for _, one := range []*sqlStore{s, batch} {
				both.Go(func() { _ = one.Migrate(t.Context()) }) // the slower one may fail
			}
			both.Wait()
			if n := s.countMarkTables(t); n != 1 {
				t.Fatalf("%d piton_marks tables; want 1", n)
			}
		}
	})
}

// A tenant may have its own piton_marks, but then must not have another on its search_path or
// write to a table that is fenced with another.
func TestLongGuardTenantSchemas(t *testing.T) {
	onPostgres(t, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		ctx := t.Context()
		tenant := schemaUser(t, b, dsn, s, "piton_tenant")
		ddl, err := sqlguard.New(tenant.db, sqlguard.Postgres)
		must(t, err)
		_, err = tenant.db.ExecContext(ctx, strings.ReplaceAll(ddl.DDL(), "piton_", "piton_tenant.piton_"))
		must(t, err)
		wantLine(t, "two tables within reach", tenant.Migrate(ctx), "piton_tenant.piton_marks", "public.piton_marks", "drop")

		fences, err := sqlfence.New(s.db, s.dialect)
		must(t, err, fences.Install(ctx, sqlfence.Fence{Table: "numbers", Lock: "'n:' || k", Mode: sqlfence.Enforce}))
		s.exec(t, "GRANT SELECT, INSERT, UPDATE ON numbers TO piton_tenant")
		f := fence("n:k", 1, "h")
		must(t, tenant.Seal(ctx, f))
		err = tenant.put(ctx, f, "k", 1)
		wantNotAdmitted(t, "a write under other marks", err)
		wantLine(t, "a write under other marks", err, "in public.piton_marks", "piton_tenant.piton_marks")

		alone := b.open(t, withUser(t, dsn, "piton_tenant")+"&search_path=piton_tenant")
		must(t, alone.Migrate(ctx), alone.Seal(ctx, f))
	})
}
