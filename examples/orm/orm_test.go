package orm

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"os"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/examples/orm/invoices"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlfence"
	"github.com/pitonlock/piton/sqlguard"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

//go:embed schema.sql
var schema string

const account = "account:7" // the lock of the invoices of account 7

func TestGORM(t *testing.T) {
	s := newShop(t)
	s.test(func(ctx context.Context) error {
		return PayWithGORM(s.gorm.WithContext(ctx), 1)
	}, func(ctx context.Context, tx *sql.Tx) error {
		return PayWithGORM(WithTx(ctx, s.gorm, tx), 1)
	})
}

func TestSQLC(t *testing.T) {
	s := newShop(t)
	queries := invoices.New(s.db)
	s.test(func(ctx context.Context) error {
		return PayWithSQLC(ctx, queries, 1)
	}, func(ctx context.Context, tx *sql.Tx) error {
		return PayWithSQLC(ctx, queries.WithTx(tx), 1)
	})
}

func TestDatabaseSQL(t *testing.T) {
	s := newShop(t)
	s.test(func(ctx context.Context) error {
		return Pay(ctx, s.db, 1)
	}, func(ctx context.Context, tx *sql.Tx) error {
		return Pay(ctx, tx, 1)
	})
}

// shop is a database with an invoice, whose table has a fence.
type shop struct {
	t      *testing.T
	gorm   *gorm.DB
	db     *sql.DB // underlies gorm
	guard  *sqlguard.Guard
	locker *piton.Locker
}

func newShop(t *testing.T) *shop {
	t.Helper()
	s := &shop{t: t}
	var err error
	s.gorm, err = gorm.Open(postgres.Open(servertest.SharedPostgres(t).NewDatabase(t).DSN()), &gorm.Config{Logger: logger.Discard})
	s.must(err)
	s.db, err = s.gorm.DB()
	s.must(err)
	t.Cleanup(func() { s.must(s.db.Close()) })
	_, err = s.db.Exec(schema + "INSERT INTO invoices VALUES (1, 7, 4200)")
	s.must(err)

	fences, err := sqlfence.New(s.db, sqlguard.Postgres)
	s.must(err)
	s.must(fences.Install(t.Context(), sqlfence.Fence{Table: "invoices", Lock: "'account:' || account_id", Mode: sqlfence.Enforce}))

	s.guard, err = sqlguard.New(s.db, sqlguard.Postgres)
	s.must(err)
	s.locker, err = piton.New(memlock.New(), piton.WithGuards(s.guard)) // any coordinator will do
	s.must(err)
	t.Cleanup(func() { s.must(s.locker.Close(context.Background())) })
	return s
}

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// test runs a job without a lock, as a stale holder, and under a valid lease.
func (s *shop) test(unguarded func(ctx context.Context) error, guarded func(ctx context.Context, tx *sql.Tx) error) {
	s.t.Helper()
	if err := unguarded(s.t.Context()); !sqlfence.NotAdmitted(err) {
		s.t.Errorf("without a lock: %v; want it rejected by the database", err)
	}
	s.wantPaid(false)

	s.must(s.locker.Do(s.t.Context(), account, func(ctx context.Context, lease *piton.Lease) error {
		// Simulate a newer holder taking over.
		next := lease.Fence()
		next.Token++
		s.must(s.guard.Seal(ctx, next))
		if err := s.guard.Tx(ctx, lease.Fence(), guarded); !errors.Is(err, piton.ErrStale) {
			s.t.Errorf("as a stale holder: %v; want it rejected as stale", err)
		}
		return nil
	}))
	s.wantPaid(false)

	ctx, locker, guard := s.t.Context(), s.locker, s.guard
	err := locker.Do(ctx, "account:7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), guarded)
	})
	s.must(err)
	s.wantPaid(true)
}

func (s *shop) wantPaid(want bool) {
	s.t.Helper()
	var paid bool
	s.must(s.db.QueryRow("SELECT paid FROM invoices WHERE id = 1").Scan(&paid))
	if paid != want {
		s.t.Errorf("paid: %v; want %v", paid, want)
	}
}
