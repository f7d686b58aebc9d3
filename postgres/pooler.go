package postgres

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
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
