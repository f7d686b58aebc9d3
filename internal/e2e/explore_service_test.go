package e2e

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/pitontest"
	"github.com/pitonlock/piton/sqlguard"
)

// shop is a typical service with orders, stock and invoices.
type shop struct {
	db      *sql.DB
	guard   *sqlguard.Guard
	locker  *piton.Locker
	client  *http.Client
	billing string // URL of a service without fencing
}

// querier is a *sql.DB or a *sql.Tx.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

type line struct {
	sku      string
	quantity int
}

// number and run are typical query helpers. Explore must report their callers too.
func number(ctx context.Context, q querier, query string, args ...any) (n int, err error) {
	err = q.QueryRowContext(ctx, query, args...).Scan(&n)
	return n, err
}

func run(ctx context.Context, q querier, query string, args ...any) error {
	_, err := q.ExecContext(ctx, query, args...)
	return err
}

func lines(ctx context.Context, q querier, order int) (all []line, err error) {
	rows, err := q.QueryContext(ctx, "SELECT sku, quantity FROM order_lines WHERE order_id = $1 ORDER BY sku", order)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var l line
		if err := rows.Scan(&l.sku, &l.quantity); err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return all, rows.Err()
}

var shopTables = pitontest.WithSetup(
	"CREATE TABLE products (sku VARCHAR(9) PRIMARY KEY, price BIGINT NOT NULL, stock BIGINT NOT NULL)",
	"CREATE TABLE orders (id BIGINT PRIMARY KEY, state VARCHAR(9) NOT NULL)",
	"CREATE TABLE order_lines (order_id BIGINT NOT NULL, sku VARCHAR(9) NOT NULL, quantity BIGINT NOT NULL, PRIMARY KEY (order_id, sku))",
	"CREATE TABLE invoices (id BIGINT PRIMARY KEY, order_id BIGINT NOT NULL, amount BIGINT NOT NULL)",
	"INSERT INTO products VALUES ('cam', 90, 10), ('nut', 5, 100), ('rope', 200, 3)",
	"INSERT INTO orders VALUES (7, 'new')",
	"INSERT INTO order_lines VALUES (7, 'cam', 2), (7, 'nut', 12), (7, 'rope', 1)",
)

func (s *shop) locked(ctx context.Context, work func(ctx context.Context, lease *piton.Lease) error) error {
	return s.locker.Do(ctx, "orders/7", work)
}

// reserve is correct. It uses a prepared statement inside the transaction.
func (s *shop) reserve(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			var state string
			if err := tx.QueryRowContext(ctx, "SELECT state FROM orders WHERE id = 7").Scan(&state); err != nil || state != "new" {
				return err
			}
			all, err := lines(ctx, tx, 7)
			if err != nil {
				return err
			}
			take, err := tx.PrepareContext(ctx, "UPDATE products SET stock = stock - $1 WHERE sku = $2 AND stock >= $1")
			if err != nil {
				return err
			}
			defer take.Close()
			for _, l := range all {
				if _, err := take.ExecContext(ctx, l.quantity, l.sku); err != nil {
					return err
				}
			}
			return run(ctx, tx, "UPDATE orders SET state = 'reserved' WHERE id = 7")
		})
	})
}

// invoice is correct. It reads in one transaction and writes in another.
func (s *shop) invoice(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		var amount, last int
		err := s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) (err error) {
			if last, err = number(ctx, tx, "SELECT coalesce(max(id), 0) FROM invoices"); err != nil {
				return err
			}
			amount, err = number(ctx, tx, "SELECT sum(quantity * price) FROM order_lines JOIN products ON products.sku = order_lines.sku WHERE order_id = 7")
			return err
		})
		if err != nil {
			return err
		}
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "INSERT INTO invoices VALUES ($1, 7, $2)", last+1, amount)
		})
	})
}

// restock is correct. It starts over after losing the lock.
func (s *shop) restock(ctx context.Context) (err error) {
	for range 3 {
		err = s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
			return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				stock, err := number(ctx, tx, "SELECT stock FROM products WHERE sku = 'rope'")
				if err != nil {
					return err
				}
				return run(ctx, tx, "UPDATE products SET stock = $1 WHERE sku = 'rope'", stock+10)
			})
		})
		if !errors.Is(err, piton.ErrStale) && !errors.Is(err, piton.ErrLost) {
			return err
		}
	}
	return err
}

// reprice is correct. It makes an HTTP GET and concurrent reads, then writes once.
func (s *shop) reprice(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		resp, err := s.client.Get(s.billing + "/rate")
		if err != nil {
			return err
		}
		_ = resp.Body.Close()
		prices, errs := make([]int, 3), make([]error, 3)
		var all sync.WaitGroup
		for i, sku := range []string{"cam", "nut", "rope"} {
			all.Go(func() { prices[i], errs[i] = number(ctx, s.db, "SELECT price FROM products WHERE sku = $1", sku) })
		}
		all.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			for i, sku := range []string{"cam", "nut", "rope"} {
				if err := run(ctx, tx, "UPDATE products SET price = $1 WHERE sku = $2", prices[i]+1, sku); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// ship writes through a statement prepared on the pool, outside the guarded transaction.
func (s *shop) ship(ctx context.Context) error {
	take, err := s.db.PrepareContext(ctx, "UPDATE products SET stock = stock - $1 WHERE sku = $2")
	if err != nil {
		return err
	}
	defer take.Close()
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		all, err := lines(ctx, s.db, 7)
		if err != nil {
			return err
		}
		for _, l := range all {
			if _, err := take.ExecContext(ctx, l.quantity, l.sku); err != nil { // fault: ship
				return err
			}
		}
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "UPDATE orders SET state = 'shipped' WHERE id = 7")
		})
	})
}

// charge sends an unfenced POST. Checking lease.Err first does not help.
func (s *shop) charge(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		if lease.Err() != nil {
			return lease.Err()
		}
		resp, err := s.client.Post(s.billing+"/charges", "application/json", strings.NewReader(`{"order": 7}`)) // fault: charge
		if err != nil {
			return err
		}
		_ = resp.Body.Close()
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "UPDATE orders SET state = 'paid' WHERE id = 7")
		})
	})
}

// numbered picks the invoice number before acquiring the lock.
func (s *shop) numbered(ctx context.Context) error {
	last, err := number(ctx, s.db, "SELECT coalesce(max(id), 0) FROM invoices") // fault: numbered
	if err != nil {
		return err
	}
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "INSERT INTO invoices VALUES ($1, 7, 0) ON CONFLICT (id) DO UPDATE SET amount = invoices.amount + 1", last+1)
		})
	})
}

// approve records failures with an unfenced write, which can overwrite its successor's result.
func (s *shop) approve(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		err := s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "UPDATE orders SET state = 'approved' WHERE id = 7")
		})
		if err != nil {
			return errors.Join(err, run(context.WithoutCancel(ctx), s.db, "UPDATE orders SET state = 'failed' WHERE id = 7")) // fault: approve
		}
		return nil
	})
}

// cancel splits one logical update across two transactions.
func (s *shop) cancel(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		var state string
		if err := s.db.QueryRowContext(ctx, "SELECT state FROM orders WHERE id = 7").Scan(&state); err != nil || state == "cancelled" {
			return err
		}
		err := s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "UPDATE products SET stock = stock + 1 WHERE sku = 'rope'") // fault: cancel
		})
		if err != nil {
			return err
		}
		return s.guard.Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
			return run(ctx, tx, "UPDATE orders SET state = 'cancelled' WHERE id = 7")
		})
	})
}

// count makes unfenced writes from goroutines.
func (s *shop) count(ctx context.Context) error {
	return s.locked(ctx, func(ctx context.Context, lease *piton.Lease) error {
		errs := make([]error, 3)
		var all sync.WaitGroup
		for i, sku := range []string{"cam", "nut", "rope"} {
			all.Go(func() {
				errs[i] = run(ctx, s.db, "UPDATE products SET stock = stock + 1 WHERE sku = $1", sku) // fault: count
			})
		}
		all.Wait()
		return errors.Join(errs...)
	})
}

// A rolled-back insert consumes a sequence value. That is not a partial update.
func TestLongExploreIgnoresSequenceGaps(t *testing.T) {
	pitontest.Explore(t, func(env *pitontest.Env) {
		_ = env.Locker().Do(env.Context(), "orders/7", func(ctx context.Context, lease *piton.Lease) error {
			return env.Guard().Tx(ctx, lease.Fence(), func(ctx context.Context, tx *sql.Tx) error {
				return run(ctx, tx, "INSERT INTO letters (text) VALUES ('paid')")
			})
		})
	}, pitontest.WithDatabase(sqlguard.Postgres, reusedPostgres()), pitontest.WithSetup("CREATE TABLE letters (id bigserial PRIMARY KEY, text text)"))
}

// Four of the shop's critical sections are correct and six have a bug.
func TestLongExploreService(t *testing.T) {
	billing := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer billing.Close()
	for name, section := range map[string]func(*shop, context.Context) error{
		"reserve": (*shop).reserve, "invoice": (*shop).invoice, "restock": (*shop).restock, "reprice": (*shop).reprice,
		"ship": (*shop).ship, "charge": (*shop).charge, "numbered": (*shop).numbered, "approve": (*shop).approve, "cancel": (*shop).cancel, "count": (*shop).count,
	} {
		t.Run(name, func(t *testing.T) {
			recorder := &failureRecorder{TB: t}
			pitontest.Explore(recorder, func(env *pitontest.Env) {
				_ = section(&shop{env.DB(), env.Guard(), env.Locker(), &http.Client{Transport: env.Transport(nil)}, billing.URL}, env.Context())
			}, shopTables)
			for _, failure := range recorder.failures {
				t.Log(failure)
			}
			fault := strings.TrimSuffix(faultLine(t, name), ": ") // also matches the caller of a helper
			if failures := strings.Join(recorder.failures, "\n"); (fault == "") != (failures == "") || !strings.Contains(failures, fault) {
				t.Errorf("%d reports; want one that names %q", len(recorder.failures), fault)
			}
		})
	}
}
