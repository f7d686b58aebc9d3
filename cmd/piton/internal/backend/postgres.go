package backend

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/sqllock"
)

// postgresConfig reads a URL, or what else pgx takes. The addresses are those of the
// servers that it names, without sockets of this machine.
func postgresConfig(raw string) (cfg *pgxpool.Config, addresses []string, err error) {
	cfg, err = pgxpool.ParseConfig(raw)
	if err != nil {
		return nil, nil, &URLError{fmt.Sprintf("%s: %s; write postgres://USER:PASSWORD@HOST:5432/DB", Redact(raw), reason(err))}
	}
	server := cfg.ConnConfig
	if server.ConnectTimeout == 0 {
		server.ConnectTimeout = 3 * time.Second
	}
	server.RuntimeParams["client_encoding"] = "UTF8" // or a database in another encoding takes names for others
	add := func(host string, port uint16) {
		address := net.JoinHostPort(host, fmt.Sprint(port))
		if !strings.HasPrefix(host, "/") && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	add(server.Host, server.Port)
	for _, other := range server.Fallbacks {
		add(other.Host, other.Port)
	}
	return cfg, addresses, nil
}

// openPostgresLocks keeps locks in PostgreSQL, whose tables are created where they are
// missing. Who waits is woken up, except behind a pooler, which loses notifications.
func (b *Backend) openPostgresLocks(ctx context.Context, raw string) error {
	cfg, addresses, err := postgresConfig(raw)
	if err != nil {
		return err
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), cfg) // which connects to nothing
	if err != nil {
		return err
	}
	pooled := false
	there := contact{role: "coordinator", redacted: b.Redacted, is: postgresSystem, addresses: addresses}
	err = there.reach(ctx, func(ctx context.Context) error {
		return pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) (err error) {
			pooled, err = behindPooler(ctx, conn.Conn())
			return err
		})
	})
	if err == nil && pooled && prepareNothing(cfg) {
		closePool(pool)
		pool, err = pgxpool.NewWithConfig(context.Background(), cfg)
	}
	if err != nil {
		closePool(pool)
		return err
	}
	db := stdlib.OpenDBFromPool(pool)
	end := func() error { defer closePool(pool); return db.Close() }
	locks, err := sqllock.New(db, sqllock.Postgres)
	b.Coordinator = locks
	if err == nil && !pooled {
		var pushed *pgxlock.Coordinator
		pushed, err = pgxlock.New(pool)
		if err == nil {
			b.Coordinator = pushed
			end = func() error { defer closePool(pool); return errors.Join(pushed.Close(), db.Close()) }
		}
	}
	if err == nil {
		err = b.tables(ctx, db, locks, raw)
	}
	if err != nil {
		_ = end()
		return err
	}
	b.Close, b.Traces = end, sqlTraces{db: db, column: `"lock"`}
	return nil
}

// openPostgres opens the database at raw for everything but locks.
func openPostgres(ctx context.Context, role, raw string) (*sql.DB, error) {
	cfg, addresses, err := postgresConfig(raw)
	if err != nil {
		return nil, err
	}
	db := stdlib.OpenDB(*cfg.ConnConfig)
	pooled := false
	there := contact{role: role, redacted: Redact(raw), is: postgresSystem, addresses: addresses}
	err = there.reach(ctx, func(ctx context.Context) (err error) {
		pooled, err = Pooled(ctx, db)
		return err
	})
	if err != nil {
		_ = db.Close()
		return nil, err
	}
	if pooled && prepareNothing(cfg) {
		_ = db.Close()
		db = stdlib.OpenDB(*cfg.ConnConfig)
	}
	return db, nil
}

// Pooled tells whether a pooler is between this process and the PostgreSQL of db, which was
// opened here.
func Pooled(ctx context.Context, db *sql.DB) (pooled bool, err error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	err = conn.Raw(func(driver any) (err error) {
		pooled, err = behindPooler(ctx, driver.(*stdlib.Conn).Conn())
		return err
	})
	return pooled, err
}

// behindPooler asks the server for its process. A pooler has told the client another
// number than that, since it uses connections to the server for one client after the
// other.
func behindPooler(ctx context.Context, conn *pgx.Conn) (bool, error) {
	var process uint32
	err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeSimpleProtocol).Scan(&process)
	return process != conn.PgConn().PID(), err
}

// prepareNothing is for poolers: what is prepared on one connection to the server is
// missing on the next. It leaves what the URL says, and reports whether it had to
// change anything.
func prepareNothing(cfg *pgxpool.Config) bool {
	if cfg.ConnConfig.DefaultQueryExecMode != pgx.QueryExecModeCacheStatement {
		return false
	}
	cfg.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	return true
}

// closePool does not wait for connections to a server that does not answer.
func closePool(pool *pgxpool.Pool) {
	if pool == nil {
		return
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pool.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Second):
	}
}
