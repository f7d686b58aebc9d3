package pgxguard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
)

func execFunc(statement string, args ...any) func(context.Context, pgx.Tx) (any, error) {
	return func(ctx context.Context, tx pgx.Tx) (any, error) { return tx.Exec(ctx, statement, args...) }
}

func queryFunc(statement string, args ...any) func(context.Context, pgx.Tx) (any, error) {
	return func(ctx context.Context, tx pgx.Tx) (any, error) {
		rows, err := tx.Query(ctx, statement, args...)
		if err != nil {
			return nil, err
		}
		columns := fmt.Sprint(rows.FieldDescriptions())
		values, err := pgx.CollectRows(rows, pgx.RowToMap)
		if err != nil {
			return nil, err
		}
		return []any{columns, values, rows.CommandTag()}, nil
	}
}

// typicalStatements are first statements that a program might run.
var typicalStatements = map[string]func(context.Context, pgx.Tx) (any, error){
	"nothing":                  execFunc(""),
	"a comment":                execFunc(" -- copy\n/* nothing; */ "),
	"a comment that is read":   queryFunc("-- nothing"),
	"a statement of sqlc":      queryFunc("-- name: Numbers :many\nSELECT k, v FROM numbers ORDER BY k"),
	"a semicolon in a literal": queryFunc("SELECT ';' || $1", ";"),
	"a semicolon at the end":   queryFunc("SELECT 1;"),
	"a comment at the end":     queryFunc("SELECT 1 -- one"),
	"a setting":                execFunc("SET LOCAL work_mem = '1MB'"),
	"a cursor":                 execFunc("DECLARE c CURSOR FOR SELECT * FROM numbers"),
	"a savepoint":              execFunc("SAVEPOINT a"),
	"LISTEN":                   execFunc("LISTEN numbers"),
	"a table":                  execFunc("CREATE TEMP TABLE scratch (k text) ON COMMIT DROP"),
	"a copy":                   execFunc("-- all\ncopy numbers TO STDOUT"),
	"a copy that is starred":   execFunc("/** all * **/ copy numbers TO STDOUT"),
	"an advisory lock":         queryFunc("SELECT pg_try_advisory_xact_lock(1)"),
	"a statement with a name":  queryFunc("numbered", 5),
	"formats behind names":     queryFunc("SELECT @a::int", pgx.NamedArgs{"a": 1}, pgx.QueryResultFormats{pgx.TextFormatCode}),
	"values of many types": queryFunc(`SELECT 1.50::numeric AS a, ARRAY[1, NULL] AS b, '{"a": [1]}'::jsonb AS c, NULL::text AS d, '[1,5)'::int4range AS e,
		'\x00ff'::bytea AS f, 'infinity'::date AS g, 'sad'::mood AS h, ROW('x', 5)::thing AS i, $1::mood[] AS j, $2::jsonb AS k`, []string{"ok"}, map[string]any{"a": 1}),
	"a large result": queryFunc("SELECT repeat('x', 1000) FROM generate_series(1, $1)", 5000),
	"a large argument": func(ctx context.Context, tx pgx.Tx) (n any, err error) {
		return n, tx.QueryRow(ctx, "SELECT length($1::bytea)", make([]byte, 8<<20)).Scan(&n)
	},
	"a mistake":    queryFunc("SELECT nothing FROM numbers"),
	"an error":     queryFunc("SELECT 1 / $1::int", 0),
	"a late error": queryFunc("SELECT 1 / (2000 - n) FROM generate_series(1, 3000) AS n"),
	"a number for text": func(ctx context.Context, tx pgx.Tx) (n any, err error) {
		return n, tx.QueryRow(ctx, "SELECT 'a'").Scan(new(int))
	},
	"canceled context": func(ctx context.Context, tx pgx.Tx) (any, error) {
		over, cancel := context.WithCancel(ctx)
		cancel()
		_, err := tx.Exec(over, "SELECT 1")
		return errors.Is(err, context.Canceled), nil
	},
	"COPY by the connection": func(ctx context.Context, tx pgx.Tx) (any, error) {
		return tx.Conn().PgConn().CopyTo(ctx, io.Discard, "COPY numbers TO STDOUT")
	},
}

// Batching the first statement must not change its result or the state of the connection.
func TestLongTxMatchesPlainTransaction(t *testing.T) {
	inEachMode(t, func(t *testing.T, dsn string, _, direct *store, configure func(*pgxpool.Config)) {
		direct.exec(t, `CREATE TYPE mood AS ENUM ('sad', 'ok')`)
		direct.exec(t, `CREATE TYPE thing AS (a text, b int)`)
		direct.exec(t, `INSERT INTO numbers VALUES ('a', 1), ('b', 2)`)
		s := open(t, dsn, func(c *pgxpool.Config) {
			configure(c)
			c.MaxConns = 1
			c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
				types, err := conn.LoadTypes(ctx, []string{"mood", "_mood", "thing"})
				conn.TypeMap().RegisterTypes(types)
				_, unprepared := conn.Prepare(ctx, "numbered", `SELECT v FROM numbers WHERE v < $1`)
				return errors.Join(err, unprepared)
			}
		})
		f, errAbort := fence("usual", 1, "a"), errors.New("undone")
		must(t, s.Seal(t.Context(), f))
		for name, fn := range typicalStatements {
			var got string
			body := func(ctx context.Context, tx pgx.Tx) error {
				result, err := fn(ctx, tx)
				_, next := tx.Exec(ctx, "SELECT 1")
				got = fmt.Sprintf("%v, %v; then %v", result, err, next)
				return errAbort
			}
			for range 2 { // the second time it is prepared
				_ = pgx.BeginFunc(t.Context(), s.pool, func(tx pgx.Tx) error { return body(t.Context(), tx) })
				want, connections := got, s.pool.Stat().NewConnsCount()
				if err := s.Tx(t.Context(), f, body); !errors.Is(err, errAbort) || got != want {
					t.Errorf("%s: %.300s\nwant %.300s\nfrom Tx: %v", name, got, want, err)
				}
				must(t, s.pool.Ping(t.Context()))
				if n := s.pool.Stat().NewConnsCount(); n != connections {
					t.Errorf("%s: the connection was lost", name)
				}
			}
		}
	})
}

// queryTracer records statements and does not implement pgx.BatchTracer.
type queryTracer []string

func (s *queryTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, d pgx.TraceQueryStartData) context.Context {
	*s = append(*s, d.SQL)
	return ctx
}

func (s *queryTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestTracerSeesFirstStatement(t *testing.T) {
	dsn, f := newDatabase(t), fence("traced", 1, "a")
	for _, multi := range []bool{false, true} {
		var seen queryTracer
		s := open(t, dsn, func(c *pgxpool.Config) {
			if c.ConnConfig.Tracer = &seen; multi {
				c.ConnConfig.Tracer = multitracer.New(&seen)
			}
		})
		must(t, s.Seal(t.Context(), f), writeMethods["tx"](s, t.Context(), f, "k", 1))
		if !slices.Contains(seen, put) {
			t.Errorf("the tracer (among others: %v) has seen %q", multi, seen)
		}
	}
}

// readingRewriter runs a query on the connection that pgx passes to it.
type readingRewriter struct{ v *int64 }

func (r readingRewriter) RewriteQuery(ctx context.Context, conn *pgx.Conn, statement string, args []any) (string, []any, error) {
	return statement, args, conn.QueryRow(ctx, `SELECT v FROM numbers`).Scan(r.v)
}

func TestQueryRewriterIsFenced(t *testing.T) {
	s := open(t, newDatabase(t), nil)
	s.exec(t, put, "k", 5)
	must(t, s.Seal(t.Context(), fence("rewritten", 2, "b")))
	var read int64
	err := s.Tx(t.Context(), fence("rewritten", 1, "a"), func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `SELECT 1`, readingRewriter{&read})
		return err
	})
	if !errors.Is(err, piton.ErrStale) || read != 0 {
		t.Errorf("it has read %d: %v; want nothing, and ErrStale", read, err)
	}
}

// A second goroutine waits for the result of the admission.
func TestTwoGoroutinesBegin(t *testing.T) {
	s := open(t, newDatabase(t), nil)
	f, gone := fence("shared", 1, "a"), errors.New("gone")
	must(t, s.Seal(t.Context(), f))
	sealing, err := s.pool.Begin(t.Context())
	must(t, err)
	defer func() { _ = sealing.Rollback(context.WithoutCancel(t.Context())) }()
	_, err = sealing.Exec(t.Context(), `SELECT FROM piton_marks FOR UPDATE`)
	must(t, err)
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	_ = s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
		first := make(chan error)
		go func() { _, err := tx.Exec(ctx, put, "a", 1); first <- err }()
		eventually(t, func() bool { return s.waiters(t) == 1 }, "the transaction does not begin")
		time.AfterFunc(20*time.Millisecond, func() { cancel(gone) })
		_, second := tx.Exec(ctx, put, "b", 1)
		if err := <-first; !errors.Is(err, gone) || !errors.Is(second, gone) {
			t.Errorf("%v, and for the second: %v; want the context's error", err, second)
		}
		return nil
	})
}
