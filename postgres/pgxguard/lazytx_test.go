package pgxguard

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
)

// firstCalls are the ways to start using a transaction. Each writes 1 to the key "k".
var firstCalls = map[string]func(ctx context.Context, tx pgx.Tx) error{
	"Exec": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, put, "k", 1)
		return err
	},
	"Exec of text": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `INSERT INTO numbers VALUES ('k', 0); UPDATE numbers SET v = 1 WHERE k = 'k'`)
		return err
	},
	"Exec with an option": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, put, pgx.QueryExecModeExec, "k", 1)
		return err
	},
	"Exec with names": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, `INSERT INTO numbers VALUES (@k, @v)`, pgx.NamedArgs{"k": "k", "v": 1})
		return err
	},
	"QueryRow": func(ctx context.Context, tx pgx.Tx) error {
		var v int
		return tx.QueryRow(ctx, put+` RETURNING v`, "k", 1).Scan(&v)
	},
	"QueryRow without a row": func(ctx context.Context, tx pgx.Tx) error {
		var v int
		if err := tx.QueryRow(ctx, `SELECT v FROM numbers WHERE k = $1`, "none").Scan(&v); !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
		_, err := tx.Exec(ctx, put, "k", 1)
		return err
	},
	"Query, read to its end": func(ctx context.Context, tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `SELECT n FROM generate_series($1::int, 3) AS n`, 1)
		if err != nil {
			return err
		}
		sum, n := 0, 0
		for rows.Next() {
			if err := rows.Scan(&n); err != nil {
				return err
			}
			sum += n
		}
		if err := rows.Err(); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, put, "k", sum/6)
		return err
	},
	"Query, closed early": func(ctx context.Context, tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `SELECT n FROM generate_series($1::int, 3) AS n`, 1)
		if err != nil {
			return err
		}
		rows.Next()
		rows.Close()
		_, err = tx.Exec(ctx, put, "k", 1)
		return errors.Join(rows.Err(), err)
	},
	"Query that cannot be scanned": func(ctx context.Context, tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `SELECT 'a' FROM generate_series($1::int, 3)`, 1)
		if err != nil {
			return err
		}
		var n int
		if rows.Next(); rows.Scan(&n) == nil {
			return errors.New("a letter was read as a number")
		}
		_, err = tx.Exec(ctx, put, "k", 1)
		return err
	},
	"Begin": func(ctx context.Context, tx pgx.Tx) error {
		return pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, put, "k", 1)
			return err
		})
	},
	"CopyFrom": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.CopyFrom(ctx, pgx.Identifier{"numbers"}, []string{"k", "v"}, pgx.CopyFromRows([][]any{{"k", int64(1)}}))
		return err
	},
	"SendBatch": func(ctx context.Context, tx pgx.Tx) error {
		b := &pgx.Batch{}
		b.Queue(put, "k", 1)
		return tx.SendBatch(ctx, b).Close()
	},
	"Prepare": func(ctx context.Context, tx pgx.Tx) error {
		if _, err := tx.Prepare(ctx, "", put); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, put, "k", 1)
		return err
	},
	"LargeObjects": func(ctx context.Context, tx pgx.Tx) error {
		objects := tx.LargeObjects()
		id, err := objects.Create(ctx, 0)
		if err != nil {
			return err
		}
		object, err := objects.Open(ctx, id, pgx.LargeObjectModeWrite)
		if err != nil {
			return err
		}
		_, err = io.WriteString(object, "1")
		_, put := tx.Exec(ctx, put, "k", 1)
		return errors.Join(err, put)
	},
	"the connection": func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Conn().Exec(ctx, put, "k", 1)
		return err
	},
}

// Every kind of first call is admitted first, even if the callback ignores errors.
func TestLongFirstStatements(t *testing.T) {
	inEachMode(t, func(t *testing.T, _ string, s, direct *store, _ func(*pgxpool.Config)) {
		lock, token := "firsts", piton.Token(1)
		for name, first := range firstCalls {
			t.Run(name, func(t *testing.T) {
				if strings.HasPrefix(t.Name(), "TestFirstStatements/pgbouncer") && name == "Prepare" {
					return // prepared statements do not work through the pooler
				}
				ctx, old, newer := t.Context(), fence(lock, token, "a"), fence(lock, token+1, "b")
				token += 2
				direct.exec(t, `DELETE FROM numbers`)
				must(t, s.Seal(ctx, old), s.Tx(ctx, old, first))
				if v := direct.value(t, "k"); v != 1 {
					t.Errorf("the value is %d; want 1", v)
				}
				direct.exec(t, `DELETE FROM numbers`)
				must(t, s.Seal(ctx, newer))
				for what, fn := range map[string]func(context.Context, pgx.Tx) error{
					"returned": first,
					"ignored":  func(ctx context.Context, tx pgx.Tx) error { _ = first(ctx, tx); _ = first(ctx, tx); return nil },
					"replaced": func(ctx context.Context, tx pgx.Tx) error { _ = first(ctx, tx); return errors.New("it failed") },
				} {
					var stale *piton.StaleError
					if err := s.Tx(ctx, old, fn); !errors.As(err, &stale) || stale.Mark != newer {
						t.Errorf("the rejection was %s: %v; want a StaleError", what, err)
					}
				}
				if v := direct.value(t, "k"); v != 0 {
					t.Errorf("a stale transaction wrote %d", v)
				}
				s.wantIdle(t)
			})
		}
	})
}

// An error in the first statement is returned unchanged and aborts the transaction.
func TestFirstStatementFails(t *testing.T) {
	inEachMode(t, func(t *testing.T, _ string, s, direct *store, _ func(*pgxpool.Config)) {
		f := fence("mistakes", 1, "a")
		must(t, s.Seal(t.Context(), f))
		for statement, code := range map[string]string{
			`INSERT INTO nowhere VALUES ($1)`:                  "42P01",
			`INSERT INTO numbers VALEUS ($1)`:                  "42601",
			`INSERT INTO numbers VALUES ($1, 1000)`:            "23514",
			`SELECT 1 FROM numbers WHERE k = $1 AND 1 / 0 = 1`: "",
		} {
			if code == "" {
				direct.exec(t, put, "x", 1)
				code = "22012"
			}
			for _, method := range []string{"Exec", "Query", "QueryRow"} {
				var first, second error
				err := s.Tx(t.Context(), f, func(ctx context.Context, tx pgx.Tx) error {
					switch method {
					case "Exec":
						_, first = tx.Exec(ctx, statement, "x")
					case "QueryRow":
						first = tx.QueryRow(ctx, statement, "x").Scan(new(int))
					case "Query":
						rows, err := tx.Query(ctx, statement, "x")
						rows.Close()
						first = errors.Join(err, rows.Err())
					}
					_, second = tx.Exec(ctx, put, "y", 1)
					return first
				})
				var pgErr, after *pgconn.PgError
				if !errors.As(first, &pgErr) || pgErr.Code != code || strings.Contains(first.Error(), "pgxguard") || !errors.Is(err, first) {
					t.Errorf("%s of %s: %v, and from Tx: %v; want the server's own error, %s", method, statement, first, err, code)
				}
				if !errors.As(second, &after) || after.Code != "25P02" {
					t.Errorf("%s of %s: the next statement: %v; want SQLSTATE 25P02", method, statement, second)
				}
			}
		}
		if v := direct.value(t, "y"); v != 0 {
			t.Errorf("something was written after a failed statement: %d", v)
		}
		s.wantIdle(t)
	})
}

// The fence is checked even if the callback sends nothing.
func TestNoStatement(t *testing.T) {
	s := open(t, newDatabase(t), oneConn)
	ctx, f, nothing := t.Context(), fence("nothing", 1, "a"), func(context.Context, pgx.Tx) error { return nil }
	if err := s.Tx(ctx, f, nothing); !errors.Is(err, piton.ErrNotSealed) {
		t.Errorf("before the seal: %v", err)
	}
	must(t, s.Seal(ctx, f), s.Tx(ctx, f, nothing))
	s.wantIdle(t)
}
