package sqlguard

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
)

// restoreFunc undoes the guard's changes to a connection's settings.
type restoreFunc func(context.Context) error

// configure applies the settings that must be made before BEGIN. PostgreSQL needs none, because
// its admission sets transaction-local timeouts.
func (g *Guard) configure(
	ctx context.Context, conn *sql.Conn, timeouts guardsql.Timeouts, fences []piton.Fence,
) (restoreFunc, error) {
	switch g.dialect {
	case MySQL:
		return g.configureMySQL(ctx, conn, timeouts, fences)
	case SQLite:
		return configureSQLite(ctx, conn, timeouts)
	}
	return func(context.Context) error { return nil }, nil
}

func (g *Guard) configureMySQL(
	ctx context.Context, conn *sql.Conn, timeouts guardsql.Timeouts, fences []piton.Fence,
) (restoreFunc, error) {
	flavor, _ := g.flavor.Load().(string)
	if flavor == "" {
		var version string
		if err := conn.QueryRowContext(ctx, g.sql["version"]).Scan(&version); err != nil {
			return nil, err
		}
		flavor = "mysql"
		if strings.Contains(strings.ToLower(version), "mariadb") {
			flavor = "mariadb"
		}
		g.flavor.Store(flavor)
	}
	seconds := func(d time.Duration) string { // rounded up
		return strconv.FormatInt((guardsql.Millis(d)+999)/1000, 10)
	}
	admitted := "|"
	for _, f := range fences {
		admitted += admittedEntry(f)
	}
	set := strings.NewReplacer(
		":admitted", admitted,
		":wait", seconds(timeouts.LockWait),
		":idle", seconds(timeouts.Idle),
		":statement", strconv.FormatFloat(float64(guardsql.Millis(timeouts.Statement))/1000, 'f', 3, 64),
	).Replace(g.sql["configure-"+flavor])
	if _, err := conn.ExecContext(ctx, set); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		_, err := conn.ExecContext(ctx, g.sql["restore-"+flavor])
		return err
	}, nil
}

// configureSQLite sets busy_timeout, because canceling ctx does not interrupt a busy wait.
func configureSQLite(ctx context.Context, conn *sql.Conn, timeouts guardsql.Timeouts) (restoreFunc, error) {
	var before, now int64
	if err := conn.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&before); err != nil {
		return nil, err
	}
	pragma := func(ctx context.Context, ms int64) error {
		return conn.QueryRowContext(ctx, fmt.Sprintf("PRAGMA busy_timeout = %d", ms)).Scan(&now)
	}
	if err := pragma(ctx, guardsql.Millis(timeouts.LockWait)); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return pragma(ctx, before) }, nil
}
