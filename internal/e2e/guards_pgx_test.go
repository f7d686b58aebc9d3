package e2e

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/postgres/pgxguard"
	"github.com/pitonlock/piton/sqlguard"
)

// pgxBackend runs sqlguard's tests against pgxguard, through pgxAdapter.
var pgxBackend = sqlBackend{"pgxguard", "pgxpool", sqlguard.Postgres, postgresDSN}

func connectPgx(dsn string) (*sqlStore, error) {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	config.MaxConns = 10
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return nil, err
	}
	guard, err := pgxguard.New(pool)
	if err != nil {
		return nil, err
	}
	a := &pgxAdapter{guard, pool}
	db := sql.OpenDB(a)
	db.SetMaxIdleConns(0) // the pool keeps them
	viaSQL, err := sqlguard.New(db, sqlguard.Postgres)
	if err != nil {
		return nil, err
	}
	return &sqlStore{Guard: viaSQL, db: db, dialect: sqlguard.Postgres, pgx: a}, nil
}

// pgxAdapter gives pgxguard the API of sqlguard. It is also a driver.Connector for its pool.
type pgxAdapter struct {
	*pgxguard.Guard
	pool *pgxpool.Pool
}

const admitText = "admit under the fence"

// Admit sends a pseudo-statement to pgxConn, which has the underlying pgx.Tx.
func (a *pgxAdapter) Admit(ctx context.Context, tx *sql.Tx, f piton.Fence) error {
	_, err := tx.ExecContext(ctx, admitText, f.Lock, int64(f.Token), f.Holder)
	return err
}

// Tx passes fn a *sql.Tx that forwards to the pgx.Tx.
func (a *pgxAdapter) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	return a.Guard.Tx(ctx, f, a.within(fn))
}

func (a *pgxAdapter) TxAll(ctx context.Context, fences []piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	return a.Guard.TxAll(ctx, fences, a.within(fn))
}

func (a *pgxAdapter) within(fn func(ctx context.Context, tx *sql.Tx) error) func(context.Context, pgx.Tx) error {
	return func(ctx context.Context, tx pgx.Tx) (err error) {
		db := sql.OpenDB(&pgxConn{a: a, tx: tx, borrowed: true})
		defer func() { err = errors.Join(err, db.Close()) }()
		within, err := db.BeginTx(context.WithoutCancel(ctx), nil)
		if err != nil {
			return err
		}
		defer func() { _ = within.Rollback() }()
		return fn(ctx, within)
	}
}

func (a *pgxAdapter) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := a.pool.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	return &pgxConn{a: a, conn: conn}, nil
}

func (a *pgxAdapter) Driver() driver.Driver { return pgxAdapterDriver{} }

type pgxAdapterDriver struct{}

func (pgxAdapterDriver) Open(string) (driver.Conn, error) { return nil, errors.ErrUnsupported }

// pgxConn wraps a pooled connection or, if borrowed is set, a transaction that the guard ends.
type pgxConn struct {
	a        *pgxAdapter
	conn     *pgxpool.Conn
	tx       pgx.Tx // nil outside of transactions
	borrowed bool
}

func (c *pgxConn) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (c *pgxConn) Driver() driver.Driver                        { return pgxAdapterDriver{} }
func (c *pgxConn) Prepare(string) (driver.Stmt, error)          { return nil, errors.ErrUnsupported }
func (c *pgxConn) Begin() (driver.Tx, error)                    { return nil, errors.ErrUnsupported }

func (c *pgxConn) Ping(ctx context.Context) error { return c.conn.Ping(ctx) }

func (c *pgxConn) Close() error {
	if c.conn != nil {
		c.conn.Release()
	}
	return nil
}

func (c *pgxConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if c.borrowed {
		return c, nil
	}
	level := map[sql.IsolationLevel]pgx.TxIsoLevel{
		sql.LevelReadCommitted: pgx.ReadCommitted, sql.LevelRepeatableRead: pgx.RepeatableRead, sql.LevelSerializable: pgx.Serializable,
	}[sql.IsolationLevel(options.Isolation)]
	var err error
	c.tx, err = c.conn.Conn().BeginTx(ctx, pgx.TxOptions{IsoLevel: level})
	return c, err
}

func (c *pgxConn) Commit() error { return c.end(pgx.Tx.Commit) }

func (c *pgxConn) Rollback() error { return c.end(pgx.Tx.Rollback) }

func (c *pgxConn) end(how func(pgx.Tx, context.Context) error) error {
	if c.borrowed {
		return nil
	}
	tx := c.tx
	c.tx = nil
	return how(tx, context.Background())
}

// target returns the current transaction, or else the connection.
func (c *pgxConn) target() interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
} {
	if c.tx != nil {
		return c.tx
	}
	return c.conn
}

func (c *pgxConn) ExecContext(ctx context.Context, query string, named []driver.NamedValue) (driver.Result, error) {
	args := argValues(named)
	if query == admitText {
		f := piton.Fence{Lock: args[0].(string), Token: piton.Token(args[1].(int64)), Holder: args[2].(string)}
		return driver.RowsAffected(0), c.a.Guard.Admit(ctx, c.tx, f)
	}
	tag, err := c.target().Exec(ctx, query, args...)
	return driver.RowsAffected(tag.RowsAffected()), err
}

func (c *pgxConn) QueryContext(ctx context.Context, query string, named []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.target().Query(ctx, query, argValues(named)...)
	if err != nil {
		return nil, err
	}
	r := &pgxRows{Rows: rows, first: rows.Next()}
	if err := rows.Err(); !r.first && err != nil {
		return nil, err // pgx's stdlib driver also reports it here
	}
	return r, nil
}

func argValues(named []driver.NamedValue) (args []any) {
	for _, v := range named {
		args = append(args, v.Value)
	}
	return args
}

type pgxRows struct {
	pgx.Rows
	first bool // the first row was prefetched and not yet returned
}

func (r *pgxRows) Columns() (names []string) {
	for _, f := range r.FieldDescriptions() {
		names = append(names, f.Name)
	}
	return names
}

func (r *pgxRows) Close() error {
	r.Rows.Close()
	return nil
}

func (r *pgxRows) Next(dest []driver.Value) error {
	if r.first {
		r.first = false
	} else if !r.Rows.Next() {
		if err := r.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	values, err := r.Values()
	if err != nil {
		return err
	}
	for i, v := range values {
		switch v := v.(type) {
		case nil, int64, string, bool, []byte, float64:
			dest[i] = v
		case int32:
			dest[i] = int64(v)
		default:
			dest[i] = fmt.Sprint(v)
		}
	}
	return nil
}
