package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/locktest"
	"github.com/pitonlock/piton/sqlguard"
)

// Lock names stay distinct and sort by bytes, whatever the database's collation and encoding.
func TestLongSQLLockNamesOnEveryCollation(t *testing.T) {
	inMariaDB := func(set, collation string) func(t *testing.T) string {
		return func(t *testing.T) string {
			db := servertest.SharedMariaDB(t).NewDatabase(t)
			db.Query(t, "ALTER DATABASE "+db.Name+" CHARACTER SET "+set+" COLLATE "+collation)
			return db.DSN() + "?clientFoundRows=true"
		}
	}
	for _, one := range []struct {
		name, backend string
		create        func(t *testing.T) (dsn string)
		condition     string // true for v = 'a' only if the collation is in effect
	}{
		{"utf8mb4_unicode_ci", "mariadb-found-rows", inMariaDB("utf8mb4", "utf8mb4_unicode_ci"), "v = 'A '"},
		{"latin1_swedish_ci", "mariadb-found-rows", inMariaDB("latin1", "latin1_swedish_ci"), "v = 'A '"},
		{"German by ICU", "postgres-pgx", inPostgres("LOCALE_PROVIDER icu ICU_LOCALE 'de'"), "v < 'B'"},
		{"SQL_ASCII", "postgres-pgx", inPostgres("ENCODING 'SQL_ASCII' LOCALE 'C'"), "length('é') = 2"},
	} {
		t.Run(one.name, func(t *testing.T) {
			dsn := one.create(t)
			for _, b := range sqlBackends {
				if b.name == one.backend {
					checkNamesAreExact(t, b, dsn, one.condition)
				}
			}
		})
	}
}

func checkNamesAreExact(t *testing.T, b sqlBackend, dsn, condition string) {
	c, err := b.client(dsn)
	must(t, err, c.Migrate(t.Context()))
	defer func() { must(t, c.Close()) }()
	for _, statement := range []string{"CREATE TABLE t (v varchar(9))", "INSERT INTO t VALUES ('a')"} {
		_, err := c.db.ExecContext(t.Context(), statement)
		must(t, err)
	}
	var found int
	if err := c.db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM t WHERE "+condition).Scan(&found); err != nil || found != 1 {
		t.Fatalf("%d rows where %s, %v; the collation is not in effect", found, condition, err)
	}
	for _, guarantee := range locktest.Guarantees {
		if guarantee.Name != "OddNames" {
			continue
		}
		r := locktest.CheckGuarantee(t.Context(), guarantee, locktest.Harness{
			New:       func(context.Context) (piton.Coordinator, error) { return b.client(dsn) },
			Leftovers: func(context.Context, string) (int, error) { return 0, nil },
		})
		if r.Err != nil || r.NotApplicable {
			t.Errorf("not applicable: %v, %v", r.NotApplicable, r.Err)
		}
	}
	var grants []piton.Grant
	for _, lock := range []string{"\u2028", "\u2029\\", `\u2028`, `\\u2028`, "é <&>\n"} {
		g, err := c.Acquire(t.Context(), piton.Request{Lock: lock, Holder: "h", TTL: time.Minute})
		must(t, err)
		grants = append(grants, g)
	}
	for i, r := range c.RenewBatch(t.Context(), grants) {
		if r.Err != nil {
			t.Errorf("renewal of %q with others: %v", grants[i].Lock, r.Err)
		}
	}
}

// inPostgres returns a function that creates a database with the given options.
func inPostgres(options string) func(t *testing.T) (dsn string) {
	return func(t *testing.T) string {
		db := servertest.SharedPostgres(t).NewDatabase(t)
		other := db.Name + "_other"
		db.Query(t, "CREATE DATABASE "+other+" TEMPLATE template0 "+options)
		t.Cleanup(func() { db.Query(t, "DROP DATABASE "+other+" WITH (FORCE)") })
		return strings.Replace(db.DSN(), db.Name, other, 1)
	}
}

// Clients with different encodings would disagree on lock names, so Migrate rejects the connection.
func TestLongMigrateRejectsLegacyClientEncoding(t *testing.T) {
	pgx, dsn := sqlBackends[0], inPostgres("ENCODING 'LATIN1' LOCALE 'C'")(t) // lib/pq always sets UTF8
	migrate := func(dsn string) (locks, marks error) {
		c, err := pgx.client(dsn)
		must(t, err)
		defer func() { must(t, c.Close()) }()
		guard, err := sqlguard.New(c.db, sqlguard.Postgres)
		must(t, err)
		return c.Migrate(t.Context()), guard.Migrate(t.Context())
	}
	locks, marks := migrate(dsn)
	wantLine(t, "locks by a connection in LATIN1", locks, "client_encoding is LATIN1", "alters lock names", "add client_encoding=UTF8")
	wantLine(t, "marks by a connection in LATIN1", marks, "client_encoding is LATIN1", "stale writes would pass", "add client_encoding=UTF8")
	locks, marks = migrate(dsn + "&client_encoding=UTF8")
	must(t, locks, marks)
}

// An owner label that the database cannot encode must not fail the acquisition.
func TestLongSQLLockOwnerInLegacyEncoding(t *testing.T) {
	dsn := inPostgres("ENCODING 'LATIN1' LOCALE 'C'")(t) + "&client_encoding=UTF8"
	c, err := sqlBackends[0].client(dsn)
	must(t, err, c.Migrate(t.Context()))
	defer func() { must(t, c.Close()) }()
	for owner, want := range map[string]string{"prüfe.sh": "prüfe.sh", "ночь ü": "???? ?"} {
		g, err := c.Acquire(t.Context(), piton.Request{Lock: "a", Holder: "h", Owner: owner, TTL: time.Minute})
		must(t, err)
		if held, ok, err := c.Get(t.Context(), "a"); err != nil || !ok || held.Owner != want {
			t.Errorf("%q: %+v, %v, %v", owner, held, ok, err)
		}
		must(t, c.Release(t.Context(), g))
	}
}
