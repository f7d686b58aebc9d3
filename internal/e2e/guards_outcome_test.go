package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/sqlguard"
)

var (
	loopback      = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	commitPattern = regexp.MustCompile(`(?i)\bcommit\b`)
)

// shortCommitTimeout leaves a busy machine enough time to send COMMIT.
const shortCommitTimeout = 2 * time.Second

// isCommit reports whether data contains COMMIT, as opposed to READ COMMITTED or piton_commits.
func isCommit(data []byte) bool { return commitPattern.Match(data) }

// openProxied opens a store whose connections pass through a fault proxy.
func (b sqlBackend) openProxied(t *testing.T, dsn string) (*sqlStore, *faultproxy.Proxy) {
	t.Helper()
	proxy := faultproxy.Start(t, loopback.FindString(dsn))
	return b.open(t, loopback.ReplaceAllString(dsn, proxy.Addr())), proxy
}

// faultAtCommit starts a fault when the next COMMIT reaches the proxy.
func faultAtCommit(proxy *faultproxy.Proxy, dir faultproxy.Direction, mode faultproxy.Mode) {
	var once sync.Once
	proxy.OnData(func(to faultproxy.Direction, data []byte) {
		if to == faultproxy.ToServer && isCommit(data) {
			once.Do(func() { proxy.Set(dir, mode) })
		}
	})
}

// resolveWrite returns the outcome of a transaction that wrote 9 to key and returned txErr.
// It checks that the stored value agrees.
func (s *sqlStore) resolveWrite(t *testing.T, txErr error, key string) sqlguard.Outcome {
	t.Helper()
	outcome := sqlguard.Committed
	switch {
	case errors.Is(txErr, piton.ErrUnknown):
		eventually(t, func() bool {
			var err error
			outcome, err = s.Outcome(t.Context(), txErr)
			must(t, err)
			return outcome != sqlguard.Undecided
		}, "the outcome stays undecided")
	case txErr != nil:
		outcome = sqlguard.RolledBack
	}
	if v := s.value(t, key); (v == 9) != (outcome == sqlguard.Committed) {
		t.Fatalf("key %q: Tx = %v, outcome = %v, but the value is %d", key, txErr, outcome, v)
	}
	return outcome
}

func TestLongGuardCommitLostInNetwork(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		for name, c := range map[string]struct {
			direction faultproxy.Direction
			value     int64
			outcome   sqlguard.Outcome
		}{
			"response": {faultproxy.ToClient, 9, sqlguard.Committed},
			"request":  {faultproxy.ToServer, 0, sqlguard.RolledBack},
		} {
			t.Run(name, func(t *testing.T) {
				proxied, proxy := b.openProxied(t, dsn)
				proxied.CommitTimeout = shortCommitTimeout
				f := fence(name, 1, "a")
				must(t, s.Seal(t.Context(), f), proxied.db.PingContext(t.Context()))
				faultAtCommit(proxy, c.direction, faultproxy.Drop)
				start := time.Now()
				err := proxied.put(t.Context(), f, name, 9)
				var commitErr *sqlguard.CommitError
				hasDriverErr := errors.As(err, &commitErr) && commitErr.Err != nil
				if !errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) || !hasDriverErr {
					t.Fatalf("got %v; want ErrUnknown with the driver's error", err)
				}
				if took := time.Since(start); took >= 10*time.Second {
					t.Errorf("gave up after %v; want less than the default CommitTimeout", took)
				}
				proxy.Heal() // lets the driver's cancel request finish
				proxy.ResetAll()
				if got := s.resolveWrite(t, err, name); got != c.outcome {
					t.Errorf("outcome = %v; want %v", got, c.outcome)
				}
				// The next seal waits for open transactions, so the value is final after it.
				must(t, s.Seal(t.Context(), fence(f.Lock, 2, "b")))
				if v := s.value(t, name); v != c.value {
					t.Errorf("value %d; want %d", v, c.value)
				}
			})
		}
	})
}

func TestLongGuardSealResponseLost(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		proxied, p := b.openProxied(t, dsn)
		proxied.CommitTimeout = shortCommitTimeout
		must(t, proxied.db.PingContext(t.Context()))
		f := fence("seal lost", 1, "a")
		p.Set(faultproxy.ToClient, faultproxy.Drop)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- proxied.Seal(ctx, f) }()
		<-ctx.Done()
		p.Heal()
		p.ResetAll()
		if err := <-done; err == nil || errors.Is(err, piton.ErrStale) {
			t.Errorf("seal without a response: %v; want an error that is not stale", err)
		}
		must(t, s.Seal(t.Context(), f), s.put(t.Context(), f, "k", 1))
	})
}

// A COMMIT delayed in the network can still succeed after the client has given up, so the outcome
// must be undecided until it arrives.
func TestLongGuardOutcomeOfDelayedCommit(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		proxied, proxy := b.openProxied(t, dsn)
		proxied.CommitTimeout = shortCommitTimeout
		f := fence("late", 1, "h")
		must(t, s.Seal(t.Context(), f))
		faultAtCommit(proxy, faultproxy.ToServer, faultproxy.Hole)
		txErr := proxied.put(t.Context(), f, "k", 9)
		if !errors.Is(txErr, piton.ErrUnknown) {
			t.Fatalf("Tx = %v; want ErrUnknown", txErr)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var lookup sync.WaitGroup
		lookup.Go(func() {
			if outcome, err := s.Outcome(ctx, txErr); outcome != sqlguard.Undecided || err != nil {
				t.Errorf("Outcome with COMMIT in flight = %v, %v; want undecided", outcome, err)
			}
		})
		if b.dialect == sqlguard.MySQL { // Outcome blocks until it is canceled
			eventually(t, func() (blocked bool) {
				must(t, s.db.QueryRow(`SELECT COUNT(*) > 0 FROM information_schema.processlist
					WHERE db = DATABASE() AND info LIKE 'SELECT operation FROM piton_commits%'`).Scan(&blocked))
				return blocked
			}, "Outcome does not wait for the transaction")
			cancel()
		}
		lookup.Wait()
		proxy.Heal()
		s.resolveWrite(t, txErr, "k")
	})
}

// Connections are reset just before or just after the server receives COMMIT.
func TestLongGuardOutcomeAfterReset(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		resets := 200
		if b.name == "postgres-pq" || b.name == "mariadb-found-rows" { // variants of another backend
			resets = 20
		}
		proxied, proxy := b.openProxied(t, dsn)
		f := fence("reset", 1, "h")
		must(t, s.Seal(t.Context(), f))
		for _, dir := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
			unknown := 0
			for i := range resets {
				key := fmt.Sprint(dir, i)
				faultAtCommit(proxy, dir, faultproxy.Reset)
				err := proxied.put(t.Context(), f, key, 9)
				proxy.Set(dir, faultproxy.Pass)
				if errors.Is(err, piton.ErrUnknown) {
					unknown++
				}
				s.resolveWrite(t, err, key)
			}
			if unknown < resets*9/10 {
				t.Errorf("%v: %d of %d outcomes were unknown; the fault did not take effect", dir, unknown, resets)
			}
		}
		eventually(t, func() bool { return proxied.inUse() == 0 }, "a connection is still in use")
	})
}

// Writers share a pool whose connections are reset now and then, so receipts and connections
// move between them.
func TestLongGuardOutcomeWithConcurrentWriters(t *testing.T) {
	const writers, turns = 50, 4
	eachOf(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		if b.name == "postgres-pq" {
			return // covered by postgres-pgx
		}
		proxied, proxy := b.openProxied(t, dsn)
		proxied.db.SetMaxOpenConns(20)
		f := fence("many", 1, "h")
		must(t, s.Seal(t.Context(), f))
		var commits atomic.Int64
		proxy.OnData(func(to faultproxy.Direction, data []byte) {
			cut := faultproxy.Direction(commits.Load() / 6 % 2)
			switch {
			case to != faultproxy.ToServer:
			case isCommit(data) && commits.Add(1)%6 == 0:
				proxy.Set(cut, faultproxy.Reset)
			default:
				proxy.Set(faultproxy.ToServer, faultproxy.Pass)
				proxy.Set(faultproxy.ToClient, faultproxy.Pass)
			}
		})
		errs := make([][turns]error, writers)
		var all sync.WaitGroup
		for i := range errs {
			all.Go(func() {
				for j := range turns {
					errs[i][j] = proxied.put(t.Context(), f, fmt.Sprint(i, " ", j), 9)
				}
			})
		}
		all.Wait()
		proxy.OnData(nil)
		proxy.Heal()
		unknown := 0
		for i := range errs {
			for j, err := range errs[i] {
				if errors.Is(err, piton.ErrUnknown) {
					unknown++
				}
				s.resolveWrite(t, err, fmt.Sprint(i, " ", j))
			}
		}
		if unknown == 0 {
			t.Error("no cut has left an outcome unknown; the fault did not take effect")
		}
		t.Logf("%d of %d outcomes were unknown", unknown, writers*turns)
	})
}
