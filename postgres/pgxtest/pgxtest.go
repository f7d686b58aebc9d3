// Package pgxtest adds support for native pgx connections to [pitontest.Explore].
//
//	pitontest.Explore(t, func(env *pitontest.Env) {
//		config, _ := pgxpool.ParseConfig(dsn)
//		pgxtest.Trace(env, config.ConnConfig)
//		...
//	}, pitontest.WithDatabase(sqlguard.Postgres, newDatabase))
package pgxtest

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/pitonlock/piton/pitontest"
)

// Trace adds a tracer to config, so that env's holder can be frozen before each query, batch or
// COPY. Call it before connecting. An existing tracer is kept.
func Trace(env *pitontest.Env, config *pgx.ConnConfig) {
	t := &tracer{env}
	if config.Tracer == nil {
		config.Tracer = t
		return
	}
	config.Tracer = multitracer.New(config.Tracer, t)
}

type tracer struct{ env *pitontest.Env }

// session returns the connection's session, creating it on first use.
func (t *tracer) session(conn *pgx.Conn) *pitontest.Session {
	const key = "pitontest"
	data := conn.PgConn().CustomData()
	if s, ok := data[key].(*pitontest.Session); ok {
		return s
	}
	socket := conn.PgConn().Conn()
	s := t.env.Session(func() { _ = socket.Close() })
	data[key] = s
	return s
}

type requestKey struct{}

func (t *tracer) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	// A tracer cannot return an error, but the query fails anyway on the closed socket.
	_ = t.session(conn).Before(data.SQL)
	return context.WithValue(ctx, requestKey{}, data.SQL)
}

func (t *tracer) TraceQueryEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryEndData) {
	request, _ := ctx.Value(requestKey{}).(string)
	t.session(conn).After(request, data.CommandTag.RowsAffected(), data.Err)
}

func (t *tracer) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	var all []string
	for _, q := range data.Batch.QueuedQueries {
		all = append(all, q.SQL)
	}
	_ = t.session(conn).Before(strings.Join(all, "; "))
	return ctx
}

func (t *tracer) TraceBatchQuery(_ context.Context, conn *pgx.Conn, data pgx.TraceBatchQueryData) {
	t.session(conn).After(data.SQL, data.CommandTag.RowsAffected(), data.Err)
}

func (t *tracer) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (t *tracer) TraceCopyFromStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceCopyFromStartData) context.Context {
	request := "COPY " + strings.Join(data.TableName, ".")
	_ = t.session(conn).Before(request)
	return context.WithValue(ctx, requestKey{}, request)
}

func (t *tracer) TraceCopyFromEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceCopyFromEndData) {
	t.TraceQueryEnd(ctx, conn, pgx.TraceQueryEndData(data))
}
