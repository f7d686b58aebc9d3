package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
)

const binaryLockProblem = "it is binary data for an existing row; convert it to text with HEX"

// checkLockValues checks that the lock expression yields a valid, stable name for every row.
// query has the form "SELECT ... AS piton_lock FROM ...", and length is the SQL for the byte length
// of piton_lock.
func checkLockValues(ctx context.Context, q querier, lock, query, length string) error {
	// In a WHERE clause, the database also rejects aggregates and set-returning functions.
	rows, err := q.QueryContext(ctx, query+" WHERE ("+lock+"\n) IS NOT NULL LIMIT 0")
	if err != nil {
		return fmt.Errorf("the database cannot evaluate it: %w", err)
	}
	columns, err := rows.Columns()
	_ = rows.Close()
	if err != nil {
		return err
	}
	if len(columns) != 1 {
		return fmt.Errorf("it has %d values; want one", len(columns))
	}

	var name sql.NullString
	findInvalid := fmt.Sprintf("SELECT piton_lock FROM (%s) AS piton_rows"+
		" WHERE piton_lock IS NULL OR %s NOT BETWEEN 1 AND %d LIMIT 1", query, length, piton.MaxLockBytes)
	switch err := q.QueryRowContext(ctx, findInvalid).Scan(&name); {
	case errors.Is(err, sql.ErrNoRows):
	case err != nil:
		return fmt.Errorf("it fails for an existing row: %w", err)
	case !name.Valid:
		return errors.New("it is NULL for an existing row; use COALESCE to give every row a lock")
	case name.String == "":
		return errors.New("it is empty for an existing row; every row needs a lock")
	default:
		return fmt.Errorf("it has more than %d bytes for an existing row; use shorter lock names", piton.MaxLockBytes)
	}

	// An empty table hides a bad constant, so also evaluate the expression without the table.
	// That fails harmlessly if it refers to columns.
	constant, _, _ := strings.Cut(query, " AS piton_lock FROM ")
	if err := q.QueryRowContext(ctx, constant).Scan(&name); err == nil && name.String == "" {
		return errors.New("it is NULL or empty for every row; every row needs a lock")
	}
	for _, query := range []string{query, constant} {
		findVolatile := fmt.Sprintf("%s WHERE (%s\n) <> (%s\n) LIMIT 1", query, lock, lock)
		if err := q.QueryRowContext(ctx, findVolatile).Scan(&name); err == nil {
			return errors.New("it is not deterministic; it must depend only on the row")
		}
	}
	return nil
}

// failIfAnyRow returns problem as an error if the single-column query returns a row.
func failIfAnyRow(ctx context.Context, q querier, query, problem string) error {
	found, err := queryStrings(ctx, q, query)
	if err == nil && len(found) > 0 {
		return errors.New(problem)
	}
	return err
}
