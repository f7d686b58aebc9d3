package pitontest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
)

// A connector wraps a database/sql driver and gives each connection a Session.
type connector struct {
	driver.Connector
	env      *Env
	isSQLite bool
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	inner, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	disconnect := func() { _ = inner.Close() }
	if e, ok := inner.(driver.ExecerContext); ok && c.isSQLite {
		// Roll back instead. A closed SQLite connection keeps its locks while it has prepared
		// statements, and drivers cannot safely close those afterward.
		disconnect = func() { _, _ = e.ExecContext(context.Background(), "ROLLBACK", nil) }
	}
	session := c.env.Session(disconnect)
	session.isSQLite = c.isSQLite
	return &conn{Conn: inner, session: session}, nil
}

// openConnector returns the connector that sql.Open would use.
func openConnector(name, dsn string) (driver.Connector, error) {
	db, err := sql.Open(name, dsn)
	if err != nil {
		return nil, err
	}
	d := db.Driver()
	if err := db.Close(); err != nil {
		return nil, err
	}
	if d, ok := d.(driver.DriverContext); ok {
		return d.OpenConnector(dsn)
	}
	return plainConnector{d, dsn}, nil
}

type plainConnector struct {
	driver driver.Driver
	dsn    string
}

func (c plainConnector) Connect(context.Context) (driver.Conn, error) { return c.driver.Open(c.dsn) }
func (c plainConnector) Driver() driver.Driver                        { return c.driver }

// A conn reports each request to its session and forwards it. If the wrapped connection lacks an
// optional interface, conn falls back to the default behavior of database/sql.
type conn struct {
	driver.Conn
	session *Session
}

func (c *conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	var inner driver.Stmt
	var err error
	if p, ok := c.Conn.(driver.ConnPrepareContext); ok {
		inner, err = p.PrepareContext(ctx, query)
	} else {
		inner, err = c.Conn.Prepare(query)
	}
	if err != nil {
		return nil, err
	}
	return &stmt{Stmt: inner, conn: c, query: query}, nil
}

func (c *conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

func (c *conn) BeginTx(ctx context.Context, opts driver.TxOptions) (inner driver.Tx, err error) {
	if err := c.session.Before("BEGIN"); err != nil {
		return nil, err
	}
	if b, ok := c.Conn.(driver.ConnBeginTx); ok {
		inner, err = b.BeginTx(ctx, opts)
	} else if opts != (driver.TxOptions{}) {
		err = errors.New("pitontest: the driver does not support transaction options")
	} else {
		//lint:ignore SA1019 fallback for legacy drivers
		inner, err = c.Conn.Begin()
	}
	c.session.After("BEGIN", 0, err)
	if err != nil {
		return nil, err
	}
	return &tx{inner, c.session}, nil
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	e, ok := c.Conn.(driver.ExecerContext)
	if !ok {
		return nil, driver.ErrSkip
	}
	return c.exec(query, func() (driver.Result, error) { return e.ExecContext(ctx, query, args) })
}

func (c *conn) exec(query string, run func() (driver.Result, error)) (driver.Result, error) {
	if err := c.session.Before(query); err != nil {
		return nil, err
	}
	result, err := run()
	if c.session.wasSkipped(err) {
		return nil, err
	}
	written := int64(1)
	if err == nil {
		if n, countErr := result.RowsAffected(); countErr == nil {
			written = n
		}
	}
	c.session.After(query, written, err)
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	q, ok := c.Conn.(driver.QueryerContext)
	if !ok {
		return nil, driver.ErrSkip
	}
	return c.query(query, func() (driver.Rows, error) { return q.QueryContext(ctx, query, args) })
}

// query runs a query. With a RETURNING clause, the rows returned count as rows written.
func (c *conn) query(query string, run func() (driver.Rows, error)) (driver.Rows, error) {
	if err := c.session.Before(query); err != nil {
		return nil, err
	}
	rows, err := run()
	if c.session.wasSkipped(err) {
		return nil, err
	}
	if err != nil || !strings.Contains(strings.ToUpper(query), "RETURNING") {
		c.session.After(query, 0, err)
		return rows, err
	}
	c.session.holder.endCall()
	return &returningRows{Rows: rows, session: c.session, query: query}, nil
}

func (c *conn) Ping(ctx context.Context) error {
	if p, ok := c.Conn.(driver.Pinger); ok {
		return p.Ping(ctx)
	}
	return nil
}

func (c *conn) ResetSession(ctx context.Context) error {
	if r, ok := c.Conn.(driver.SessionResetter); ok {
		return r.ResetSession(ctx)
	}
	return nil
}

func (c *conn) IsValid() bool {
	v, ok := c.Conn.(driver.Validator)
	return !ok || v.IsValid()
}

func (c *conn) CheckNamedValue(v *driver.NamedValue) error {
	if n, ok := c.Conn.(driver.NamedValueChecker); ok {
		return n.CheckNamedValue(v)
	}
	return driver.ErrSkip
}

type tx struct {
	driver.Tx
	session *Session
}

func (t *tx) Commit() error { return t.end("COMMIT", t.Tx.Commit) }

func (t *tx) Rollback() error { return t.end("ROLLBACK", t.Tx.Rollback) }

func (t *tx) end(statement string, f func() error) error {
	if err := t.session.Before(statement); err != nil {
		return err
	}
	err := f()
	t.session.After(statement, 0, err)
	return err
}

type stmt struct {
	driver.Stmt
	conn  *conn
	query string
}

func (s *stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.exec(s.query, func() (driver.Result, error) {
		if e, ok := s.Stmt.(driver.StmtExecContext); ok {
			return e.ExecContext(ctx, args)
		}
		//lint:ignore SA1019 fallback for legacy drivers
		return s.Stmt.Exec(values(args))
	})
}

func (s *stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.query(s.query, func() (driver.Rows, error) {
		if q, ok := s.Stmt.(driver.StmtQueryContext); ok {
			return q.QueryContext(ctx, args)
		}
		//lint:ignore SA1019 fallback for legacy drivers
		return s.Stmt.Query(values(args))
	})
}

func (s *stmt) CheckNamedValue(v *driver.NamedValue) error {
	if n, ok := s.Stmt.(driver.NamedValueChecker); ok {
		return n.CheckNamedValue(v)
	}
	return s.conn.CheckNamedValue(v)
}

func values(args []driver.NamedValue) []driver.Value {
	list := make([]driver.Value, len(args))
	for i, a := range args {
		list[i] = a.Value
	}
	return list
}

// returningRows counts the rows of a RETURNING statement and reports them when closed.
type returningRows struct {
	driver.Rows
	session  *Session
	query    string
	written  int64
	reported bool
}

func (r *returningRows) Next(dest []driver.Value) error {
	err := r.Rows.Next(dest)
	if err == nil {
		r.written++
	}
	return err
}

func (r *returningRows) Close() error {
	err := r.Rows.Close()
	if !r.reported {
		r.reported = true
		r.session.After(r.query, r.written, err)
	}
	return err
}
