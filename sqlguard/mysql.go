package sqlguard

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// admittedEntry formats f for the session variable that sqlfence's triggers read.
func admittedEntry(f piton.Fence) string {
	return fmt.Sprintf("%X=%d=%X|", f.Lock, f.Token, f.Holder)
}

// announceStatement returns the statement that adds f to that variable.
func announceStatement(f piton.Fence) string {
	return strings.NewReplacer(
		":transaction", guardsql.MySQL["transaction"],
		":admitted", admittedEntry(f),
	).Replace(guardsql.MySQL["admitted"])
}

// announceMySQL tells sqlfence's triggers that the caller's transaction is admitted under fences.
func announceMySQL(ctx context.Context, tx *sql.Tx, fences []piton.Fence) error {
	for _, f := range fences {
		_, err := tx.ExecContext(ctx, announceStatement(f))
		// The statement reads a view that only users of sqlfence have.
		viewUnavailable := sqlerr.MissingTable(err) || sqlerr.MySQL(err) == 1142 // access denied
		if err != nil && !viewUnavailable {
			return pkg.Op("admit", f).Wrap(ctx, err)
		}
	}
	return nil
}

// openReceipt writes the receipt as the first write of a MySQL transaction.
func (s *session) openReceipt(ctx context.Context) error {
	if s.receipt == nil {
		s.receipt = s.guard.receipts.Get()
	} else {
		s.receipt.Operation += 2 // Outside may have committed the previous number
	}
	_, err := s.tx.ExecContext(ctx, s.receipt.Fill(s.guard.sql["open-receipt"]))
	return pkg.Explain("begin", ctxutil.WithCause(ctx, err))
}

// finishReceipt increments the receipt just before COMMIT, provided that the opening write is
// still there and every fence is still current. This detects a deadlock that the callback ignored:
// MySQL then rolls back and runs the remaining statements in a new, unadmitted transaction.
func (s *session) finishReceipt(ctx context.Context) error {
	var checks strings.Builder
	for _, f := range s.fences {
		checks.WriteString(fillFence(f, s.guard.sql["and-admitted"]) + " ")
	}
	update := strings.Replace(s.receipt.Fill(s.guard.sql["finish-receipt"]), ":marked", checks.String(), 1)
	result, err := s.tx.ExecContext(ctx, update)
	if err != nil {
		return pkg.Explain("commit", guardsql.ExplainCallback(ctx, err))
	}
	n, err := result.RowsAffected()
	if err == nil && n == 1 {
		return nil
	}
	if err := s.admit(ctx); err != nil {
		return err
	}
	return fmt.Errorf("sqlguard: commit: the callback ignored a deadlock or other rollback: %w",
		errors.Join(guardsql.ErrNotCommitted, err))
}

// mysqlOutcome waits for the transaction that wrote receipt to end, and then reads the row.
func (g *Guard) mysqlOutcome(ctx context.Context, receipt *guardsql.Receipt) (Outcome, error) {
	tx, err := g.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return Undecided, pkg.Explain("outcome", err)
	}
	defer func() { _ = tx.Rollback() }()
	var last int64
	err = tx.QueryRowContext(ctx, receipt.Fill(g.sql["outcome"])).Scan(&last)
	switch {
	case errors.Is(err, sql.ErrNoRows) && receipt.Expired(): // it may have been swept
		return Undecided, nil
	case errors.Is(err, sql.ErrNoRows):
		return RolledBack, nil
	case isLockWaitTimeout(err), err != nil && ctx.Err() != nil:
		return Undecided, nil
	case err != nil:
		return Undecided, pkg.Explain("outcome", err)
	case last == receipt.Operation+1:
		return Committed, nil
	}
	return RolledBack, nil
}

func isLockWaitTimeout(err error) bool { return sqlerr.MySQL(err) == 1205 }
