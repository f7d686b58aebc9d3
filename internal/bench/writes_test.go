package bench

import (
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/postgres/pgxguard"
	"github.com/pitonlock/piton/sqlguard"
)

const writers = 16

// accounts is a database with account rows for the writers and the guard's tables.
type accounts struct {
	pool  *pgxpool.Pool
	db    *sql.DB
	whole *pgxguard.Guard
	guard *sqlguard.Guard
	rows  *sqlguard.Rows
}

const add = "UPDATE accounts SET balance = balance + $1 WHERE id = $2"

func newAccounts(t *testing.T, server *servertest.Postgres, synchronous string) *accounts {
	t.Helper()
	ctx, a := t.Context(), &accounts{}
	config, err := pgxpool.ParseConfig(server.NewDatabase(t).DSN() + "&synchronous_commit=" + synchronous)
	must(t, err)
	config.MaxConns, config.MinConns = writers, writers
	a.pool, err = pgxpool.NewWithConfig(ctx, config)
	must(t, err)
	t.Cleanup(a.pool.Close)
	a.db = stdlib.OpenDB(*config.ConnConfig)
	a.db.SetMaxOpenConns(writers)
	a.db.SetMaxIdleConns(writers)
	t.Cleanup(func() { must(t, a.db.Close()) })
	a.whole, err = pgxguard.New(a.pool)
	must(t, err)
	a.guard, err = sqlguard.New(a.db, sqlguard.Postgres)
	must(t, err)
	a.rows, err = sqlguard.NewRows(sqlguard.Postgres, sqlguard.Columns{Table: "accounts", Key: "id", Holder: "holder"})
	must(t, err, a.guard.Migrate(ctx))
	_, err = a.pool.Exec(ctx, "CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL, last_fencing_token bigint, holder text)")
	must(t, err)
	_, err = a.pool.Exec(ctx, "INSERT INTO accounts SELECT n, 1000000000 FROM generate_series(0, 2 * $1) AS n", writers)
	must(t, err)
	for w := range writers {
		must(t, a.whole.Seal(ctx, ofOne(w)), a.whole.Seal(ctx, ofEach(w)))
	}
	return a
}

// ofOne gives all writers the same fence. ofEach gives each its own.
func ofOne(int) piton.Fence { return ofEach(0) }

func ofEach(w int) piton.Fence {
	return piton.Fence{Lock: fmt.Sprint("accounts/", w), Token: 1764590000000, Holder: "0123456789abcdef0123456789abcdef"}
}

const (
	plainUpdate      = "baseline: UPDATE"
	plainTransaction = "BEGIN, UPDATE, COMMIT without a fence"
	leastUpdate      = "minimal check: a row locked FOR SHARE and UPDATE, in one round trip"
	leastTransaction = "minimal check: BEGIN with a row locked FOR SHARE, UPDATE, COMMIT"
	wholeUpdate      = "**piton**, pgxguard.Exec: one round trip"
	pgxTransaction   = "**piton**, pgxguard.Tx"
	sqlTransaction   = "**piton**, sqlguard.Tx"
)

// variants returns the ways to update a balance. fence returns the fence of writer w.
func (a *accounts) variants(fence func(w int) piton.Fence) []variant {
	inTx := func(ctx context.Context, tx pgx.Tx, w int) error {
		_, err := tx.Exec(ctx, add, 1, w)
		return err
	}
	lockRow := func(b *pgx.Batch, w int) {
		b.Queue(`SELECT token, holder FROM piton_marks WHERE "lock" = $1 FOR SHARE`, fence(w).Lock)
	}
	return []variant{
		{plainUpdate, func(ctx context.Context, w int) error {
			_, err := a.pool.Exec(ctx, add, 1, w)
			return err
		}},
		{"the same UPDATE by database/sql", func(ctx context.Context, w int) error {
			_, err := a.db.ExecContext(ctx, add, 1, w)
			return err
		}},
		{"**piton**, sqlguard.Rows: a column in the row", func(ctx context.Context, w int) error {
			return a.rows.Update(ctx, a.db, fence(w), w, "balance = balance + $1", 1)
		}},
		{wholeUpdate, func(ctx context.Context, w int) error {
			_, err := a.whole.Exec(ctx, fence(w), add, 1, w)
			return err
		}},
		{leastUpdate, func(ctx context.Context, w int) error {
			b := &pgx.Batch{}
			lockRow(b, w)
			b.Queue(add, 1, w)
			return a.pool.SendBatch(ctx, b).Close()
		}},
		{plainTransaction, func(ctx context.Context, w int) error {
			return pgx.BeginFunc(ctx, a.pool, func(tx pgx.Tx) error { return inTx(ctx, tx, w) })
		}},
		{leastTransaction, func(ctx context.Context, w int) error {
			return a.pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
				b := &pgx.Batch{}
				b.BeginTx(pgx.TxOptions{})
				lockRow(b, w)
				begun := conn.SendBatch(ctx, b)
				if err := begun.Close(); err != nil {
					return err
				}
				tx := begun.Tx()
				if err := inTx(ctx, tx, w); err != nil {
					return err
				}
				return tx.Commit(ctx)
			})
		}},
		{pgxTransaction, func(ctx context.Context, w int) error {
			return a.whole.Tx(ctx, fence(w), func(ctx context.Context, tx pgx.Tx) error { return inTx(ctx, tx, w) })
		}},
		{sqlTransaction, func(ctx context.Context, w int) error {
			return a.guard.Tx(ctx, fence(w), func(ctx context.Context, tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, add, 1, w)
				return err
			})
		}},
	}
}

// onDisk starts a server with durable commits, since their cost is what is being measured.
func onDisk(t *testing.T) *servertest.Postgres {
	t.Helper()
	t.Setenv("TMPDIR", "/var/tmp")
	return servertest.StartPostgres(t, "-c", "fsync=on", "-c", "full_page_writes=on", "-c", "shared_buffers=128MB")
}

// Measures PostgreSQL writes with and without a fence: one writer, then sixteen that share a lock
// or have one each.
func TestLongFencedWrites(t *testing.T) {
	server := onDisk(t)
	var text string
	for _, synchronous := range []string{"on", "off"} {
		a := newAccounts(t, server, synchronous)
		one, err := measure(t.Context(), *rounds, *ops, 1, a.variants(ofOne))
		must(t, err)
		shared, err := measure(t.Context(), *rounds, *ops*4, writers, a.variants(ofOne))
		must(t, err)
		each, err := measure(t.Context(), *rounds, *ops*4, writers, a.variants(ofEach))
		must(t, err)
		var lines [][]string
		for _, v := range a.variants(ofOne) {
			p50 := func(s sample) float64 { return float64(s.median) }
			throughput := func(s sample) float64 { return s.perSecond }
			lines = append(lines, []string{
				v.name,
				ratios(one, v.name, plainUpdate, p50),
				ratios(one, v.name, plainTransaction, p50),
				ratios(shared, v.name, plainUpdate, throughput),
				ratios(shared, v.name, plainTransaction, throughput),
				ratios(each, v.name, plainUpdate, throughput),
				ratios(each, v.name, plainTransaction, throughput),
			})
		}
		text += table("synchronous_commit "+synchronous+" | p50, one at a time | to the plain transaction | throughput of 16, one lock | to the plain transaction | throughput of 16, 16 locks | to the plain transaction", lines)
		text += "\n"
		t.Logf("synchronous_commit %s: the baseline takes %v", synchronous, median(one[plainUpdate]))
	}
	report(t, "fenced-writes", text)
}

// transfers returns variants of a realistic transaction, which reads two balances and moves one
// unit between them. Each fenced variant is compared with the preceding unfenced one.
func (a *accounts) transfers(fence func(w int) piton.Fence) []variant {
	byPgx := func(ctx context.Context, tx pgx.Tx, w int) error {
		return transfer(w, func(id int) (balance int64, err error) {
			return balance, tx.QueryRow(ctx, balanceOf, id).Scan(&balance)
		}, func(amount, id int) error {
			_, err := tx.Exec(ctx, add, amount, id)
			return err
		})
	}
	bySQL := func(ctx context.Context, tx *sql.Tx, w int) error {
		return transfer(w, func(id int) (balance int64, err error) {
			return balance, tx.QueryRowContext(ctx, balanceOf, id).Scan(&balance)
		}, func(amount, id int) error {
			_, err := tx.ExecContext(ctx, add, amount, id)
			return err
		})
	}
	return []variant{
		{"pgx, without a fence", func(ctx context.Context, w int) error {
			return pgx.BeginFunc(ctx, a.pool, func(tx pgx.Tx) error { return byPgx(ctx, tx, w) })
		}},
		{pgxTransaction, func(ctx context.Context, w int) error {
			return a.whole.Tx(ctx, fence(w), func(ctx context.Context, tx pgx.Tx) error { return byPgx(ctx, tx, w) })
		}},
		{"database/sql, without a fence", func(ctx context.Context, w int) error {
			tx, err := a.db.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			defer func() { _ = tx.Rollback() }()
			if err := bySQL(ctx, tx, w); err != nil {
				return err
			}
			return tx.Commit()
		}},
		{sqlTransaction, func(ctx context.Context, w int) error {
			return a.guard.Tx(ctx, fence(w), func(ctx context.Context, tx *sql.Tx) error { return bySQL(ctx, tx, w) })
		}},
	}
}

const balanceOf = "SELECT balance FROM accounts WHERE id = $1"

// transfer uses a separate pair of accounts for each writer, to avoid row lock contention.
func transfer(w int, balance func(id int) (int64, error), add func(amount, id int) error) error {
	from, to := 2*w, 2*w+1
	has, err := balance(from)
	if err != nil {
		return err
	}
	gets, err := balance(to)
	if err != nil {
		return err
	}
	if has < 1 || gets < 0 {
		return fmt.Errorf("accounts %d and %d have %d and %d", from, to, has, gets)
	}
	if err := add(-1, from); err != nil {
		return err
	}
	return add(1, to)
}

// Measures multi-statement transactions with and without a fence.
func TestLongFencedTransfers(t *testing.T) {
	server := onDisk(t)
	cells := map[string][]string{}
	for _, synchronous := range []string{"on", "off"} {
		a := newAccounts(t, server, synchronous)
		all := a.transfers(ofOne)
		one, err := measure(t.Context(), *rounds, *ops/2, 1, all)
		must(t, err)
		shared, err := measure(t.Context(), *rounds, *ops*2, writers, all)
		must(t, err)
		for i, v := range all {
			plain := all[i/2*2].name
			cells[v.name] = append(cells[v.name],
				ratios(one, v.name, plain, func(s sample) float64 { return float64(s.median) }),
				ratios(shared, v.name, plain, func(s sample) float64 { return s.perSecond }))
		}
		t.Logf("synchronous_commit %s: the plain transfer takes %v", synchronous, median(one[all[0].name]))
	}
	var lines [][]string
	for _, v := range (&accounts{}).transfers(ofOne) {
		lines = append(lines, append([]string{v.name}, cells[v.name]...))
	}
	const columns = "p50, one at a time | throughput of 16, one lock"
	report(t, "fenced-transfers", table("a transfer | synchronous_commit on: "+columns+" | off: "+columns, lines))
}
