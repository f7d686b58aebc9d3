package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// Limits on the number of entries that the ledger keeps.
const (
	MinLedger = 1000
	MaxLedger = 1_000_000_000
)

// Entry is a ledger entry. It records either a change to a high-water mark, or that a transaction
// wrote to fenced tables under one lock.
type Entry struct {
	Number int64         // in commit order for each lock, with gaps
	Ago    time.Duration // by the database's clock
	Table  string        // the first table written, named as in [Status]; "" for a mark change
	Fence  piton.Fence   // the writer's fence, or the new mark; token 0 if the mark was deleted
	Mark   piton.Fence   // the mark before this entry; token 0 if there was none
	Who    string        // the user, address and application, where the database knows them
}

// StartLedger makes the database record an [Entry] for every mark change and every fenced write in
// transactions that begin after it returns. The ledger keeps the newest keep entries, from
// [MinLedger] to [MaxLedger]. If it is already on, StartLedger resizes it, which may drop the oldest
// tenth.
//
// At least one table must have a fence, and the user must be allowed to create triggers on
// piton_marks. On MySQL and MariaDB, a concurrent seal may fail while the triggers are created.
func (f *Fences) StartLedger(ctx context.Context, keep int) error {
	if keep < MinLedger || keep > MaxLedger {
		return fmt.Errorf("sqlfence: cannot keep a ledger of %d entries; want %d to %d", keep, MinLedger, MaxLedger)
	}
	all, err := f.Status(ctx)
	switch {
	case err != nil:
		return err
	case len(all) == 0:
		return errors.New("sqlfence: no table has a fence; install one first")
	}
	if err := f.startLedger(ctx, keep); err != nil {
		return fmt.Errorf("sqlfence: start the ledger: %w", withHint(err))
	}
	return nil
}

// startLedger resizes a working ledger, or else starts an empty one and recreates broken triggers.
// The ledger is on while piton_recording has a row, which holds its capacity.
func (f *Fences) startLedger(ctx context.Context, keep int) error {
	oldKeep, err := ledgerCapacity(ctx, f.db)
	if err != nil {
		return err
	}
	intact, err := f.ledgerTriggersIntact(ctx)
	if err != nil {
		return err
	}
	if oldKeep > 0 && intact {
		return f.resizeLedger(ctx, oldKeep, keep)
	}
	if err := f.StopLedger(ctx); err != nil { // old entries would look like part of the new ledger
		return err
	}
	d := f.dialect
	var c change
	if !intact {
		var t target
		if t.pitonSchema, err = d.pitonSchema(ctx, f.db); err != nil {
			return err
		}
		c.undo = d.render(t, Fence{}, d.dropLedgerTriggers...)
		c.statements = slices.Concat(c.undo, d.render(t, Fence{}, d.createLedgerTriggers...))
	}
	c.statements = append(c.statements,
		"INSERT INTO piton_ledger (at_us, who) VALUES ("+d.now+", '')", // the start marker
		fmt.Sprintf("INSERT INTO piton_recording (keep) VALUES (%d)", keep))
	return f.apply(ctx, c)
}

func (f *Fences) resizeLedger(ctx context.Context, oldKeep, keep int) error {
	var newest sql.NullInt64
	if err := f.db.QueryRowContext(ctx, "SELECT MAX(id) FROM piton_ledger").Scan(&newest); err != nil {
		return err
	}
	update := fmt.Sprintf("UPDATE piton_recording SET keep = %d WHERE one = TRUE", keep)
	if err := f.apply(ctx, change{statements: []string{update}}); err != nil {
		return err
	}
	// Running transactions still prune by the old size. Dropping an extra tenth keeps them from
	// leaving holes in what remains.
	return f.prune(ctx, newest.Int64-int64(min(oldKeep, keep))*9/10)
}

// Ledger returns the number of entries that the ledger keeps, or 0 if it is off.
func (f *Fences) Ledger(ctx context.Context) (keep int, err error) {
	if keep, err = ledgerCapacity(ctx, f.db); err != nil {
		return 0, fmt.Errorf("sqlfence: ledger: %w", err)
	}
	return keep, nil
}

func ledgerCapacity(ctx context.Context, q querier) (keep int, err error) {
	err = q.QueryRowContext(ctx, "SELECT COALESCE(MAX(keep), 0) FROM piton_recording").Scan(&keep)
	if sqlerr.MissingTable(err) {
		return 0, nil
	}
	return keep, err
}

// StopLedger turns the ledger off and deletes its entries. If no fence remains, it also drops this
// package's tables and routines. It is idempotent.
func (f *Fences) StopLedger(ctx context.Context) error {
	const stop = "DELETE FROM piton_recording WHERE one = TRUE" // sql_safe_updates requires a key
	err := f.apply(ctx, change{statements: []string{stop}})
	if err == nil {
		err = f.prune(ctx, math.MaxInt64)
	}
	if err == nil {
		err = f.dropSharedIfUnused(ctx)
	}
	if err != nil && !sqlerr.MissingTable(err) {
		return fmt.Errorf("sqlfence: stop the ledger: %w", withHint(err))
	}
	return nil
}

func (f *Fences) dropSharedIfUnused(ctx context.Context) error {
	all, err := f.Status(ctx)
	if err != nil || len(all) > 0 {
		return err
	}
	pitonSchema, err := f.dialect.pitonSchema(ctx, f.db)
	if err != nil {
		return err
	}
	return f.apply(ctx, change{statements: f.dialect.dropShared(target{pitonSchema: pitonSchema})})
}

// prune deletes the entries numbered up to last, in batches.
func (f *Fences) prune(ctx context.Context, last int64) error {
	for {
		var first sql.NullInt64
		err := f.db.QueryRowContext(ctx, fmt.Sprintf("SELECT MIN(id) FROM piton_ledger WHERE id <= %d", last)).Scan(&first)
		if err != nil || !first.Valid {
			return err
		}
		if err := f.deleteEntries(ctx, min(last, first.Int64+10_000)); err != nil {
			return err
		}
	}
}

// deleteEntries uses READ COMMITTED so that InnoDB takes no gap lock, which would block new entries.
func (f *Fences) deleteEntries(ctx context.Context, last int64) error {
	tx, err := f.db.BeginTx(ctx, &sql.TxOptions{Isolation: f.dialect.isolation(sql.LevelReadCommitted)})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("DELETE FROM piton_ledger WHERE id <= %d", last)); err != nil {
		return err
	}
	return tx.Commit()
}

// replayLedger feeds r from one snapshot: the entries in order, the current marks of their locks,
// and the unadmitted writes recorded since the first entry.
func (f *Fences) replayLedger(ctx context.Context, r *replay) error {
	snapshot := f.dialect.isolation(sql.LevelRepeatableRead)
	tx, err := f.db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true, Isolation: snapshot})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	keep, err := ledgerCapacity(ctx, tx)
	if err != nil {
		return err
	}
	if keep == 0 {
		return ErrNoLedger
	}
	var began int64
	// Older entries may have escaped pruning, but their neighbors have not, so skip them.
	entries := fmt.Sprintf(`SELECT at_us, id, %s - at_us, fence, lock_name, token, holder, mark_token, mark_holder, who
FROM piton_ledger WHERE id > (SELECT MAX(id) FROM piton_ledger) - %d ORDER BY id`, f.dialect.now, keep)
	err = forEachRow(ctx, tx, entries, func(rows *sql.Rows) error {
		at, e, err := scanEntry(rows)
		if r.addEntry(e) {
			began = at
		}
		return err
	})
	if err != nil {
		return err
	}
	err = forEachRow(ctx, tx, f.dialect.templates["ledger-marks"], func(rows *sql.Rows) error {
		var mark piton.Fence
		err := rows.Scan(&mark.Lock, &mark.Token, &mark.Holder)
		r.addCurrentMark(mark)
		return err
	})
	if err != nil {
		return err
	}
	r.checkDeletedMarks()
	passed, err := f.queryRecords(ctx, tx, fmt.Sprintf(" WHERE at_us >= %d ORDER BY id DESC", began))
	for _, w := range passed {
		r.addUnfencedWrite(w)
	}
	return err
}

func scanEntry(rows *sql.Rows) (at int64, e Entry, err error) {
	var ago int64
	var table, lock, holder, markHolder sql.NullString
	var token, markToken sql.NullInt64
	err = rows.Scan(&at, &e.Number, &ago, &table, &lock, &token, &holder, &markToken, &markHolder, &e.Who)
	e.Ago, e.Table = time.Duration(ago)*time.Microsecond, table.String
	e.Fence = piton.Fence{Lock: lock.String, Token: piton.Token(token.Int64), Holder: holder.String}
	e.Mark = piton.Fence{Lock: lock.String, Token: piton.Token(markToken.Int64), Holder: markHolder.String}
	return at, e, err
}
