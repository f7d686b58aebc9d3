package postgres

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// isBehindPooler reports whether db connects through a pooler such as PgBouncer. A pooler
// announces a made-up process ID, because it shares server connections between clients.
func isBehindPooler(ctx context.Context, db *sql.DB) (pooled bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	err = conn.Raw(func(driverConn any) error {
		c := driverConn.(*stdlib.Conn).Conn()
		var pid uint32
		err := c.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeSimpleProtocol).Scan(&pid)
		pooled = pid != c.PgConn().PID()
		return err
	})
	return pooled, err
}

// disableStatementCache turns off prepared statements, which a pooler's next server connection
// would not know. It keeps any other mode that the URL chose, and reports whether cfg changed.
func disableStatementCache(cfg *pgx.ConnConfig) bool {
	if cfg.DefaultQueryExecMode != pgx.QueryExecModeCacheStatement {
		return false
	}
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	return true
}

// poolMode asks PgBouncer's admin console for the pool_mode that applies to db.
func poolMode(ctx context.Context, db *sql.DB) (string, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	var cfg *pgx.ConnConfig
	err = conn.Raw(func(driverConn any) error {
		cfg = driverConn.(*stdlib.Conn).Conn().Config()
		return nil
	})
	if err != nil {
		return "", err
	}
	database := cfg.Database
	cfg.Database = "pgbouncer"
	console, err := pgconn.ConnectConfig(ctx, &cfg.Config)
	if err != nil {
		return "", err
	}
	defer console.Close(ctx)
	mode, err := consoleValue(ctx, console, "SHOW DATABASES", database, "pool_mode")
	if err == nil && mode == "" { // the database inherits the global setting
		mode, err = consoleValue(ctx, console, "SHOW CONFIG", "pool_mode", "value")
	}
	if err == nil && mode == "" {
		err = errors.New("SHOW CONFIG has no pool_mode")
	}
	return mode, err
}

// consoleValue runs a SHOW command and returns one column of the row that starts with key, or "".
func consoleValue(ctx context.Context, console *pgconn.PgConn, command, key, column string) (string, error) {
	results, err := console.Exec(ctx, command).ReadAll()
	for _, result := range results {
		i := slices.IndexFunc(result.FieldDescriptions, func(f pgconn.FieldDescription) bool { return f.Name == column })
		for _, row := range result.Rows {
			if i >= 0 && string(row[0]) == key {
				return string(row[i]), err
			}
		}
	}
	return "", err
}
