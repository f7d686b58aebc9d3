package orm

import (
	"context"
	"database/sql"
)

// Querier is implemented by *sql.DB and *sql.Tx.
type Querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Pay marks an invoice as paid, using database/sql.
func Pay(ctx context.Context, db Querier, id int64) error {
	var paid bool
	err := db.QueryRowContext(ctx, "SELECT paid FROM invoices WHERE id = $1", id).Scan(&paid)
	if err != nil || paid {
		return err
	}
	_, err = db.ExecContext(ctx, "UPDATE invoices SET paid = true WHERE id = $1", id)
	return err
}
