package orm

import (
	"context"

	"github.com/pitonlock/piton/examples/orm/invoices"
)

// PayWithSQLC marks an invoice as paid, using the code that sqlc generated from queries.sql.
func PayWithSQLC(ctx context.Context, queries *invoices.Queries, id int64) error {
	invoice, err := queries.GetInvoice(ctx, id)
	if err != nil || invoice.Paid {
		return err
	}
	return queries.SetPaid(ctx, id)
}
