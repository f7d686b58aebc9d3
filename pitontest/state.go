package pitontest

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/pitonlock/piton/sqlguard"
)

// tableQueries list the quoted names of all tables, except system tables and Piton's own.
var tableQueries = map[sqlguard.Dialect]string{
	sqlguard.SQLite:   `SELECT '"' || replace(name, '"', '""') || '"' FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'piton%' AND name NOT LIKE 'sqlite%' ORDER BY name`,
	sqlguard.Postgres: `SELECT format('%I.%I', schemaname, tablename) FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema') AND tablename NOT LIKE 'piton%' ORDER BY 1`,
	sqlguard.MySQL:    "SELECT CONCAT('`', REPLACE(table_name, '`', '``'), '`') FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name NOT LIKE 'piton%' ORDER BY table_name",
}

// lockWaitQueries return the number of blocked transactions in their last column. PostgreSQL
// counts them in the current database, MySQL on the whole server.
var lockWaitQueries = map[sqlguard.Dialect]string{
	sqlguard.Postgres: "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'",
	sqlguard.MySQL:    "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'",
}

// hasLockWaiters reports whether any transaction is waiting for a lock.
func (x *explorer) hasLockWaiters(db *sql.DB) bool {
	query, ok := lockWaitQueries[x.dialect]
	if !ok {
		return false
	}
	rows, err := queryRows(db, query)
	return err == nil && len(rows) == 1 && !strings.HasSuffix(", "+rows[0], ", 0")
}

// snapshot returns the database state as text: one line per WithState query, or per table.
func (x *explorer) snapshot(db *sql.DB) (string, error) {
	queries := x.stateQueries
	if len(queries) == 0 {
		names, err := queryRows(db, tableQueries[x.dialect])
		if err != nil {
			return "", err
		}
		for _, name := range names {
			queries = append(queries, "SELECT * FROM "+name)
		}
	}
	var all strings.Builder
	for _, query := range queries {
		rows, err := queryRows(db, query)
		if err != nil {
			return "", fmt.Errorf("%s: %w", query, err)
		}
		slices.Sort(rows) // row order is unspecified
		fmt.Fprintf(&all, "\t%s: %s\n", query, strings.Join(rows, "; "))
	}
	return all.String(), nil
}

// queryRows returns each row of the result as comma-separated text.
func queryRows(db *sql.DB, query string) (list []string, err error) {
	rows, err := db.Query(query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	cells, dest := make([]any, len(columns)), make([]any, len(columns))
	for i := range cells {
		dest[i] = &cells[i]
	}
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return nil, err
		}
		text := make([]string, len(cells))
		for i, c := range cells {
			if b, ok := c.([]byte); ok {
				c = string(b)
			}
			text[i] = fmt.Sprint(c)
		}
		list = append(list, strings.Join(text, ", "))
	}
	return list, rows.Err()
}
