package e2e

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/redis/go-redis/v9"
)

const (
	tellerTTL = time.Second
	branches  = 5
	accounts  = 100       // of each branch
	opening   = 1_000_000 // balance of each account
	perLease  = 20        // transfers
)

func branchLock(branch int) string { return fmt.Sprint("branch ", branch) }

// tellerReport is sent after a teller has read a branch's balances, and when it exits. The counts
// are cumulative.
type tellerReport struct {
	Branch    int
	Token     piton.Token
	Committed int
	Rejected  int // as stale
	Unknown   int
	Ended     bool
}

func init() { helpers["teller"] = tellerProcess }

// teller moves money between the accounts of a branch under the branch's lock. It computes new
// balances from one initial read, so any concurrent write corrupts them. It ignores the loss of
// its lease, so only the storage can stop it.
type teller struct {
	store   *sqlStore
	write   func(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error
	permit  <-chan struct{} // permission to write, once per lease
	stopped <-chan struct{}
	reports *json.Encoder
	report  tellerReport
}

func tellerProcess() error {
	var s *sqlStore
	for _, b := range sqlBackends {
		if b.name == os.Getenv("TELLER_BACKEND") {
			var err error
			if s, err = b.connect(os.Getenv("TELLER_DSN")); err != nil {
				return err
			}
		}
	}
	c, err := redislock.New(redis.NewClient(&redis.Options{Addr: os.Getenv("TELLER_REDIS"), ContextTimeoutEnabled: true}))
	if err != nil {
		return err
	}
	ctx, permit := readPermits()
	w := &teller{store: s, write: s.Tx, permit: permit, stopped: ctx.Done(), reports: json.NewEncoder(os.Stdout)}
	options := []piton.Option{piton.WithTTL(tellerTTL), piton.WithGuards(s)}
	if os.Getenv("TELLER_GUARDED") != "true" {
		w.write, options = s.withoutGuard, options[:1]
	}
	l, err := piton.New(c, options...)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		w.report.Branch = rand.N(branches)
		_ = l.Do(ctx, branchLock(w.report.Branch), w.work) // lost leases are expected
	}
	w.report.Ended = true
	return w.reports.Encode(w.report)
}

// readPermits sends one permit per line of stdin, and cancels ctx at EOF.
func readPermits() (ctx context.Context, permit <-chan struct{}) {
	ctx, stop := context.WithCancel(context.Background())
	permits := make(chan struct{})
	go func() {
		defer stop()
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			permits <- struct{}{}
		}
	}()
	return ctx, permits
}

// withoutGuard is Tx without the fence check.
func (s *sqlStore) withoutGuard(ctx context.Context, _ piton.Fence, fn func(ctx context.Context, tx *sql.Tx) error) error {
	tx, err := s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := fn(ctx, tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return errors.Join(piton.ErrUnknown, err)
	}
	return nil
}

// work waits for a permit between reading and writing.
func (w *teller) work(_ context.Context, lease *piton.Lease) error {
	balances, err := w.read()
	if err != nil {
		return err
	}
	w.report.Token = lease.Token()
	if err := w.reports.Encode(w.report); err != nil {
		return err
	}
	select {
	case <-w.permit:
	case <-w.stopped:
		return nil
	}
	for range perLease {
		from, to := rand.N(accounts), rand.N(accounts-1)
		if to >= from {
			to++
		}
		amount := rand.N(balances[from] + 1)
		err := w.transfer(lease.Fence(), from, to, balances[from]-amount, balances[to]+amount, amount)
		switch {
		case err == nil:
			balances[from] -= amount
			balances[to] += amount
			w.report.Committed++
		case errors.Is(err, piton.ErrStale):
			w.report.Rejected++
			return err
		case errors.Is(err, piton.ErrUnknown):
			w.report.Unknown++
			return err
		}
	}
	return nil
}

func (w *teller) read() (balances [accounts]int64, err error) {
	rows, err := w.store.db.Query(fmt.Sprintf("SELECT number, balance FROM accounts WHERE branch = %d", w.report.Branch))
	if err != nil {
		return balances, err
	}
	defer rows.Close()
	for rows.Next() {
		var number int
		var balance int64
		if err := rows.Scan(&number, &balance); err != nil {
			return balances, err
		}
		balances[number] = balance
	}
	return balances, rows.Err()
}

// transfer writes two balances and a journal entry. The entry's number comes from the branch's
// row, which stays locked until COMMIT, so the journal is in commit order even without a guard.
func (w *teller) transfer(f piton.Fence, from, to int, left, right, amount int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), tellerTTL)
	defer cancel()
	branch := w.report.Branch
	return w.write(ctx, f, func(ctx context.Context, tx *sql.Tx) error {
		for _, query := range []string{
			fmt.Sprintf("UPDATE accounts SET balance = %d WHERE branch = %d AND number = %d", left, branch, from),
			fmt.Sprintf("UPDATE accounts SET balance = %d WHERE branch = %d AND number = %d", right, branch, to),
			fmt.Sprintf("UPDATE branches SET transfers = transfers + 1 WHERE branch = %d", branch),
			fmt.Sprintf("INSERT INTO journal SELECT branch, transfers, %d, %d, %d, %d FROM branches WHERE branch = %d", f.Token, from, to, amount, branch),
		} {
			if _, err := tx.ExecContext(ctx, query); err != nil {
				return err
			}
		}
		return nil
	})
}
