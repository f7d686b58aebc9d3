package sqlguard

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton/internal/sqlerr"
)

// columnTypes lists the definitions that [Columns.Migrate] adds, and the types, as drivers name
// them, that it accepts for existing columns.
var columnTypes = map[Dialect]struct {
	token, holder           string
	tokenTypes, holderTypes []string
}{
	Postgres: {
		token:       `bigint NOT NULL DEFAULT 0`,
		holder:      `text COLLATE "C" NOT NULL DEFAULT ''`,
		tokenTypes:  []string{"INT8"},
		holderTypes: []string{"TEXT", "VARCHAR"},
	},
	MySQL: {
		token:       `BIGINT NOT NULL DEFAULT 0`,
		holder:      `VARBINARY(512) NOT NULL DEFAULT ''`,
		tokenTypes:  []string{"BIGINT", "UNSIGNED BIGINT"},
		holderTypes: []string{"VARBINARY", "VARCHAR", "TEXT", "BLOB"},
	},
	SQLite: {
		token:       `INTEGER NOT NULL DEFAULT 0`,
		holder:      `TEXT NOT NULL DEFAULT ''`,
		tokenTypes:  []string{"INTEGER", "BIGINT", "INT", "INT8"},
		holderTypes: []string{"TEXT", "VARCHAR"},
	},
}

// lockSeconds limits the wait for the table lock, because other queries queue behind ALTER TABLE.
const lockSeconds = 2

// DDL returns the statements that add the token and holder columns, for use with your own
// migration tool. Run them with a short lock_timeout (MySQL: lock_wait_timeout). It ignores c.Key.
func (c Columns) DDL(d Dialect) (string, error) {
	r, err := c.rows(d)
	if err != nil {
		return "", err
	}
	return strings.Join(r.alterStatements(true, r.columns.Holder != ""), ";\n") + ";\n", nil
}

// Migrate adds the token column and, if c names one, the holder column, unless they exist. It is
// safe to call at every start and from several processes at once. It ignores c.Key.
//
// It fails without changing anything if an existing column has an unsuitable type, or if it cannot
// lock the table within 2 s. From PostgreSQL 11, MySQL 8.0.12 and MariaDB 10.3 on, no rows are
// rewritten. Older PostgreSQL rewrites the table, and older MySQL returns an error.
func (c Columns) Migrate(ctx context.Context, db *sql.DB, d Dialect) error {
	r, err := c.rows(d)
	if err != nil {
		return err
	}
	token, holder, err := r.missingColumns(ctx, db, c)
	if err != nil || !token && !holder {
		return err
	}
	err = r.runDDL(ctx, db, r.alterStatements(token, holder))
	if err == nil {
		return nil
	}
	if token, holder, checkErr := r.missingColumns(ctx, db, c); checkErr == nil && !token && !holder {
		return nil // another process added them
	}
	switch {
	case sqlerr.State(err) == "55P03", isLockWaitTimeout(err):
		return fmt.Errorf("sqlguard: cannot lock table %s within %d s; try again later: %w",
			c.Table, lockSeconds, err)
	case sqlerr.MySQL(err) == 1800, sqlerr.MySQL(err) == 1845, sqlerr.MySQL(err) == 1846:
		return fmt.Errorf("sqlguard: adding columns would rewrite %s; "+
			"run Columns.DDL without ALGORITHM=INSTANT at a quiet time: %w", c.Table, err)
	}
	return fmt.Errorf("sqlguard: adding columns to %s: %w", c.Table, err)
}

// rows validates and quotes the names in c.
func (c Columns) rows(d Dialect) (*Rows, error) {
	c.Key = "id" // required by NewRows, unused here
	return NewRows(d, c)
}

// alterStatements returns the statements that add the selected columns.
func (r *Rows) alterStatements(token, holder bool) []string {
	types := columnTypes[r.dialect]
	var added []string
	if token {
		added = append(added, "ADD COLUMN "+r.columns.Token+" "+types.token)
	}
	if holder {
		added = append(added, "ADD COLUMN "+r.columns.Holder+" "+types.holder)
	}
	alter := "ALTER TABLE " + r.columns.Table + " "
	switch r.dialect {
	case MySQL:
		added = append(added, "ALGORITHM=INSTANT")
	case SQLite: // allows one column per statement
		for i, clause := range added {
			added[i] = alter + clause
		}
		return added
	}
	return []string{alter + strings.Join(added, ", ")}
}

// runDDL runs statements in one transaction, with a lock timeout of lockSeconds.
func (r *Rows) runDDL(ctx context.Context, db *sql.DB, statements []string) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if r.dialect == MySQL {
		defer discard(conn) // keeps the changed setting out of the pool
		if _, err := conn.ExecContext(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout = %d", lockSeconds)); err != nil {
			return err
		}
	}
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if r.dialect == Postgres {
		statements = append([]string{fmt.Sprintf("SET LOCAL lock_timeout = '%ds'", lockSeconds)}, statements...)
	}
	for _, statement := range statements {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// missingColumns reports which columns must be added. It fails if one has an unsuitable type.
func (r *Rows) missingColumns(ctx context.Context, db *sql.DB, c Columns) (token, holder bool, err error) {
	existing, err := r.existingColumns(ctx, db)
	if err != nil {
		return false, false, fmt.Errorf("sqlguard: the columns of %s: %w", c.Table, err)
	}
	lacks := func(quoted string, types []string) bool {
		name := quoted[1 : len(quoted)-1]
		for column, kind := range existing {
			if column != name && (r.dialect == Postgres || !strings.EqualFold(column, name)) {
				continue
			}
			if !slices.Contains(types, kind) {
				err = fmt.Errorf("sqlguard: column %s of %s has type %s; want %s",
					name, c.Table, kind, strings.Join(types, " or "))
			}
			return false
		}
		return true
	}
	types := columnTypes[r.dialect]
	token = lacks(r.columns.Token, types.tokenTypes)
	holder = r.columns.Holder != "" && lacks(r.columns.Holder, types.holderTypes)
	return token, holder, err
}

// existingColumns maps the table's column names to their types.
func (r *Rows) existingColumns(ctx context.Context, db *sql.DB) (map[string]string, error) {
	existing := map[string]string{}
	query := "SELECT * FROM " + r.columns.Table + " WHERE 1 = 0"
	if r.dialect == Postgres { // a cached prepared SELECT * would fail after ALTER TABLE
		query = "SELECT attname, upper(typname) FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid" +
			" WHERE attrelid = '" + r.columns.Table + "'::regclass AND attnum > 0 AND NOT attisdropped"
	}
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	if r.dialect != Postgres {
		columns, err := rows.ColumnTypes()
		for _, column := range columns {
			kind, _, _ := strings.Cut(strings.ToUpper(column.DatabaseTypeName()), "(")
			existing[column.Name()] = kind
		}
		return existing, err
	}
	for rows.Next() {
		var name, kind string
		if err := rows.Scan(&name, &kind); err != nil {
			return nil, err
		}
		existing[name] = kind
	}
	return existing, rows.Err()
}
