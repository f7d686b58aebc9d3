package sqlguard

import (
	"context"

	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// DDL returns the statements that create piton_marks and, except on SQLite, piton_commits, for use
// with your own migration tool. The application needs SELECT, INSERT and UPDATE on these tables.
func (g *Guard) DDL() string { return guardsql.DDL(g.sql) }

// Migrate creates the guard's tables if they are missing. It is safe to call at every start and
// from several processes at once. If the tables exist, it needs only the SELECT privilege. Given
// DELETE, it also removes a batch of piton_commits rows that are more than a day old.
//
// On PostgreSQL it fails if the connection could miss other clients' seals: if piton_marks exists
// only outside the search_path or twice within it, or if client_encoding would alter lock names.
// Call it once as each role that writes.
func (g *Guard) Migrate(ctx context.Context) error {
	if g.dialect == Postgres {
		return pkg.MigratePostgres(func(statement string) error {
			_, err := g.db.ExecContext(ctx, statement)
			return err
		})
	}
	if err := g.createTable(ctx, "piton_marks", "probe", "create"); err != nil || g.dialect != MySQL {
		return err
	}
	if err := g.createTable(ctx, "piton_commits", "probe-commits", "create-commits"); err != nil {
		return err
	}
	if err := g.sweepReceipts(ctx); err != nil && !sqlerr.Forbidden(err) {
		return pkg.Explain("migrate", err)
	}
	return nil
}

// sweepReceipts deletes old MySQL receipts one by one, to avoid waiting for open transactions.
func (g *Guard) sweepReceipts(ctx context.Context) error {
	rows, err := g.db.QueryContext(ctx, g.sql["old-commits"])
	if err != nil {
		return err
	}
	defer rows.Close()
	var old []guardsql.Receipt
	for rows.Next() {
		var receipt guardsql.Receipt
		if err := rows.Scan(&receipt.Writer, &receipt.Place); err != nil {
			return err
		}
		old = append(old, receipt)
	}
	if err := rows.Err(); err != nil {
		return err
	}
	for _, receipt := range old {
		if _, err := g.db.ExecContext(ctx, receipt.Fill(g.sql["sweep-commits"])); err != nil {
			return err
		}
	}
	return nil
}

// createTable runs the statement named create unless the one named probe succeeds.
func (g *Guard) createTable(ctx context.Context, table, probe, create string) error {
	if g.probe(ctx, probe) == nil {
		return nil
	}
	_, err := g.db.ExecContext(ctx, g.sql[create])
	if err == nil {
		return nil
	}
	if g.probe(ctx, probe) == nil { // another process was faster
		return nil
	}
	return pkg.MigrateError(table, err)
}

func (g *Guard) probe(ctx context.Context, name string) error {
	rows, err := g.db.QueryContext(ctx, g.sql[name])
	if err != nil {
		return err
	}
	defer rows.Close()
	rows.Next()
	return rows.Err()
}
