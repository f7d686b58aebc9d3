package main

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// ErrNoAccount is returned for an account that does not exist.
var ErrNoAccount = errors.New("no such account")

var (
	//go:embed schema.sql
	schemaSQL string
	//go:embed timeouts.sql
	timeoutsSQL string
)

// A Repository stores account balances in PostgreSQL. Each row records the newest fence it has
// seen and rejects writes with an older one.
//
// It uses [sqlguard.Rows] because the textbook check, WHERE last_fencing_token < $1, falls short:
//
//   - It rejects a holder's second write. With <= instead, it admits two holders that got the same
//     token after the coordinator lost its data. Rows also compares the holder ID.
//   - Zero affected rows can mean a stale token or a missing account. Rows tells them apart.
//   - The previous holder can still write between the new holder's read and its first write.
//     Seal and ReadWithFencing raise the row's token before anything is read.
type Repository struct {
	db   *sql.DB
	rows *sqlguard.Rows
}

// NewRepository returns a Repository that uses db. The caller closes db.
func NewRepository(db *sql.DB) (*Repository, error) {
	rows, err := sqlguard.NewRows(sqlguard.Postgres, sqlguard.Columns{
		Table: "account_balances", Key: "id", Token: "last_fencing_token", Holder: "last_fencing_holder",
	})
	if err != nil {
		return nil, err
	}
	return &Repository{db, rows}, nil
}

// Migrate creates the table and the account if they are missing. It is safe to run concurrently.
func (r *Repository) Migrate(ctx context.Context, id int64) error {
	if _, err := r.db.ExecContext(ctx, schemaSQL); err != nil {
		return err
	}
	_, err := r.db.ExecContext(ctx, "INSERT INTO account_balances (id) VALUES ($1) ON CONFLICT DO NOTHING", id)
	return err
}

const lockPrefix = "accounts/"

// LockName returns the name of an account's lock. All writers of a row must use the same lock,
// because tokens of different locks are not comparable.
func LockName(id int64) string { return lockPrefix + strconv.FormatInt(id, 10) }

// Seal implements [piton.Guard]. It records f in the account's row, which shuts out earlier
// holders and lets the Locker detect a coordinator that has lost its token counter.
func (r *Repository) Seal(ctx context.Context, f piton.Fence) error {
	id, err := strconv.ParseInt(strings.TrimPrefix(f.Lock, lockPrefix), 10, 64)
	if err != nil || f.Lock != LockName(id) {
		return fmt.Errorf("%q is not an account lock; use LockName", f.Lock)
	}
	return r.transaction(ctx, f, id, func(tx *sql.Tx) error {
		return r.rows.Update(ctx, tx, f, id, "") // update only the fence columns
	})
}

// ReadWithFencing returns an account's balance. Unlike a plain SELECT it seals the row, so no
// earlier holder can change the balance afterward. It fails like [Repository.MutateWithFencing].
func (r *Repository) ReadWithFencing(ctx context.Context, f piton.Fence, id int64) (balance int64, err error) {
	err = r.transaction(ctx, f, id, func(tx *sql.Tx) error {
		return r.rows.Read(ctx, tx, f, id, []string{"balance"}, &balance)
	})
	return balance, err
}

// MutateWithFencing adds amount to an account's balance. The fence must belong to the account's
// lock. Canceling ctx rolls back, unless COMMIT has already been sent.
//
// It returns a [*piton.StaleError] if a newer holder has sealed the row, and [ErrNoAccount] if
// there is no row. After [piton.ErrUnknown] the update may have committed, so check before
// retrying. After any other error nothing has changed.
func (r *Repository) MutateWithFencing(ctx context.Context, f piton.Fence, id, amount int64) error {
	return r.transaction(ctx, f, id, func(tx *sql.Tx) error {
		return r.rows.Update(ctx, tx, f, id, "balance = balance + $1", amount)
	})
}

// transaction runs work in a transaction on one account and translates its error.
func (r *Repository) transaction(ctx context.Context, f piton.Fence, id int64, work func(tx *sql.Tx) error) error {
	if f.Lock != LockName(id) {
		return fmt.Errorf("account %d: the fence is for lock %q; want %q", id, f.Lock, LockName(id))
	}
	err := r.runTx(ctx, work)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sqlguard.ErrNoRow):
		return fmt.Errorf("account %d: %w", id, ErrNoAccount)
	case ctx.Err() != nil && !errors.Is(err, piton.ErrUnknown):
		return fmt.Errorf("account %d: rolled back: %w: %w", id, context.Cause(ctx), err)
	}
	return fmt.Errorf("account %d: %w", id, err)
}

// responseTimeout limits the wait for COMMIT, ROLLBACK and statement cancellation.
const responseTimeout = 10 * time.Second

// runTx runs work and waits for the transaction to commit or roll back.
func (r *Repository) runTx(ctx context.Context, work func(tx *sql.Tx) error) error {
	// database/sql uses the context of BeginTx for COMMIT too, so ctx applies only until BEGIN
	// returns. A late COMMIT is safe because the row is locked; canceling it would only make the
	// outcome unknown.
	txCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, cancel)
	tx, err := r.db.BeginTx(txCtx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	stop()
	if err != nil {
		return err
	}
	finish := func(end func() error) error {
		defer time.AfterFunc(responseTimeout, cancel).Stop()
		return end()
	}
	defer func() { _ = finish(tx.Rollback) }() // does nothing after COMMIT

	if err := setTimeouts(ctx, tx); err != nil {
		return err
	}
	if err := work(tx); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := finish(tx.Commit); err != nil {
		return fmt.Errorf("commit: %w: %w", piton.ErrUnknown, err)
	}
	return nil
}

// setTimeouts makes the server abort the transaction if it stalls for the rest of the lease.
// Otherwise a frozen worker would keep the row locked. Renewals do not extend these timeouts, so
// keep slow work outside the transaction.
func setTimeouts(ctx context.Context, tx *sql.Tx) error {
	left, ok := piton.TimeLeft(ctx)
	if !ok {
		left = 30 * time.Second // ctx belongs to no lease
	}
	left = max(left, time.Second) // an expired holder should get ErrStale, not a timeout
	_, err := tx.ExecContext(ctx, timeoutsSQL, strconv.FormatInt(left.Milliseconds(), 10))
	return err
}
