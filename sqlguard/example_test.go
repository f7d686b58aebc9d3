package sqlguard_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

func Example() {
	ctx := context.Background()
	db, err := sql.Open("pgx", "postgres://app@localhost/app") // import a driver
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	coordinator := memlock.New() // or redislock, etcdlock, ...

	guard, err := sqlguard.New(db, sqlguard.Postgres)
	if err != nil {
		log.Fatal(err)
	}
	if err := guard.Migrate(ctx); err != nil { // once, or at every start
		log.Fatal(err)
	}
	locker, err := piton.New(coordinator, piton.WithGuards(guard))
	if err != nil {
		log.Fatal(err)
	}
	err = locker.Do(ctx, "invoices/7", func(ctx context.Context, lease *piton.Lease) error {
		return guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = 7")
			return err
		})
	})
	switch {
	case errors.Is(err, piton.ErrStale):
		log.Print("another holder took over; nothing was written: ", err)
	case errors.Is(err, piton.ErrUnknown):
		log.Print("the transaction may have committed; see Guard.Outcome: ", err)
	case err != nil:
		log.Print(err)
	}
}

func ExampleGuard_Admit() {
	var db *sql.DB
	var guard *sqlguard.Guard
	var locker *piton.Locker
	pay := func(ctx context.Context, lease *piton.Lease) error {
		tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelSerializable})
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := guard.Admit(ctx, tx, lease.Fence()); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = 7"); err != nil {
			return err
		}
		return tx.Commit()
	}
	log.Print(locker.Do(context.Background(), "invoices/7", pay))
}

func ExampleGuard_Outcome() {
	var guard *sqlguard.Guard
	var txErr error // returned by guard.Tx; wraps piton.ErrUnknown

	// Use a new context: the lease may have ended.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	outcome, err := guard.Outcome(ctx, txErr)
	for outcome == sqlguard.Undecided && !errors.Is(err, errors.ErrUnsupported) && ctx.Err() == nil {
		<-time.After(time.Second)
		outcome, err = guard.Outcome(ctx, txErr)
	}
	log.Print(outcome, err)
}

// Retry a transaction after a deadlock, a serialization failure or a lock timeout.
func ExampleConflictOf() {
	var guard *sqlguard.Guard
	var locker *piton.Locker
	var work func(context.Context, *sql.Tx) error
	retry := func(ctx context.Context, lease *piton.Lease) error {
		for {
			err := guard.Tx(ctx, lease.Fence(), work)
			if sqlguard.ConflictOf(err) == sqlguard.NoConflict || lease.Err() != nil {
				return err
			}
		}
	}
	log.Print(locker.Do(context.Background(), "invoices/7", retry))
}

// A script's transaction begins with this text.
func ExampleAdmitScript() {
	script, err := sqlguard.AdmitScript(sqlguard.SQLite, piton.Fence{Lock: "a", Token: 7, Holder: "b"})
	fmt.Print(script, err)
	// Output:
	// INSERT OR ROLLBACK INTO piton_marks ("lock", token, holder)
	// SELECT CAST(x'61' AS TEXT), 0, 'stale fence, or never sealed in this database'
	// WHERE NOT EXISTS (SELECT 1 FROM piton_marks WHERE "lock" = CAST(x'61' AS TEXT) AND token = 7 AND holder = CAST(x'62' AS TEXT));
	// <nil>
}

// Check the fence and update a row in one statement.
func ExampleRows_Update() {
	ctx := context.Background()
	var db *sql.DB         // sql.Open("pgx", "postgres://...")
	var lease *piton.Lease // all writers of the row take this lock
	columns := sqlguard.Columns{Table: "accounts", Key: "id", Holder: "last_fencing_holder"}
	accounts, err := sqlguard.NewRows(sqlguard.Postgres, columns)
	if err != nil {
		log.Fatal(err)
	}
	err = accounts.Update(ctx, db, lease.Fence(), 7, "balance = balance + $1", 25)
	switch {
	case errors.Is(err, piton.ErrStale):
		log.Print("another holder took over; nothing was written: ", err)
	case errors.Is(err, sqlguard.ErrNoRow):
		log.Print("there is no account 7")
	}
}
