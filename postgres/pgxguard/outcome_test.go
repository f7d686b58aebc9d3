package pgxguard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
)

var loopback = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// setupProxied returns a store behind a fault proxy, a direct store and a sealed fence. The proxy
// sees the text of every statement.
func setupProxied(t *testing.T) (s, direct *store, proxy *faultproxy.Proxy, f piton.Fence) {
	t.Helper()
	dsn := newDatabase(t)
	proxy = faultproxy.Start(t, loopback.FindString(dsn))
	s = open(t, loopback.ReplaceAllString(dsn, proxy.Addr()), func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	})
	f = fence("proxied", 1, "a")
	must(t, s.Seal(t.Context(), f))
	return s, open(t, dsn, nil), proxy, f
}

// The connection is reset before or after the server receives the batch. The same test for Tx is
// in internal/e2e, shared with sqlguard.
func TestLongBatchOutcomeAfterReset(t *testing.T) {
	t.Parallel()
	const resets = 200
	for _, dir := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		t.Run(dir.String(), func(t *testing.T) {
			s, direct, proxy, f := setupProxied(t)
			var armed atomic.Bool
			proxy.OnData(func(to faultproxy.Direction, data []byte) {
				isAdmission := to == faultproxy.ToServer && bytes.Contains(data, []byte("piton: the mark is"))
				if isAdmission && armed.CompareAndSwap(true, false) {
					proxy.Set(dir, faultproxy.Reset)
				}
			})
			unknown := 0
			for i := range resets {
				key := fmt.Sprint(i)
				armed.Store(true)
				err := writeMethods["batch"](s, t.Context(), f, key, 9)
				proxy.Set(dir, faultproxy.Pass)
				if errors.Is(err, piton.ErrUnknown) {
					unknown++
				}
				direct.wantConsistent(t, err, key)
			}
			if unknown < resets*9/10 {
				t.Errorf("%d of %d outcomes were unknown; the fault did not take effect", unknown, resets)
			}
			s.wantIdle(t)
			if n := s.pool.Stat().TotalConns(); n > 10 {
				t.Errorf("%d connections are left", n)
			}
		})
	}
}

// hasTxID reports whether err is a CommitError whose transaction ID reached the client.
func hasTxID(err error) bool {
	evidence, _ := pkg.EvidenceOf(err)
	return evidence.TxID != 0
}

// wantConsistent checks that err, resolved by Outcome if necessary, agrees with the stored value.
func (s *store) wantConsistent(t *testing.T, err error, key string) {
	t.Helper()
	outcome, outcomeErr := Committed, error(nil)
	switch {
	case errors.Is(err, piton.ErrUnknown):
		eventually(t, func() bool {
			outcome, outcomeErr = s.Outcome(t.Context(), err)
			return outcome != Undecided || outcomeErr != nil
		}, "the outcome stays undecided")
		if errors.Is(outcomeErr, errors.ErrUnsupported) && !hasTxID(err) {
			return // the request may still arrive
		}
		must(t, outcomeErr)
	case err != nil:
		outcome = RolledBack
	}
	if v := s.value(t, key); (v == 9) != (outcome == Committed) {
		t.Fatalf("the error is %v, the outcome %v; the value is %d", err, outcome, v)
	}
}

// A large response arrives in parts, and the first part has the transaction ID.
func TestOutcomeAfterTruncatedResponse(t *testing.T) {
	s, direct, proxy, f := setupProxied(t)
	decided := 0
	for i := range 50 {
		key, parts := fmt.Sprint(i), 0
		proxy.OnData(func(dir faultproxy.Direction, data []byte) {
			if dir == faultproxy.ToServer {
				parts = 0
			} else if parts++; parts > 1 && bytes.Contains(data, []byte("xxxxxxxx")) {
				proxy.Set(faultproxy.ToClient, faultproxy.Reset)
			}
		})
		b := &pgx.Batch{}
		b.Queue(`SELECT repeat('x', 300000)`)
		b.Queue(put, key, 9)
		if i%2 == 1 {
			b.Queue(`SELECT 1/0`)
		}
		err := s.Batch(t.Context(), f, b)
		proxy.OnData(nil)
		proxy.Set(faultproxy.ToClient, faultproxy.Pass)
		direct.wantConsistent(t, err, key)
		if hasTxID(err) {
			decided++
		}
	}
	if decided == 0 {
		t.Error("no response was truncated after its first part")
	}
}

// Without a response, Exec gives up CommitTimeout after its context has ended.
func TestExecWithUnresponsiveServer(t *testing.T) {
	s, direct, proxy, f := setupProxied(t)
	s.CommitTimeout = 200 * time.Millisecond
	must(t, writeMethods["exec"](s, t.Context(), f, "before", 1)) // caches the session's timeouts
	proxy.Set(faultproxy.ToClient, faultproxy.Drop)
	ctx, expire := context.WithCancelCause(t.Context())
	defer expire(nil)
	proxy.OnData(func(faultproxy.Direction, []byte) { expire(context.DeadlineExceeded) })
	began := time.Now()
	err := writeMethods["exec"](s, ctx, f, "k", 9)
	if took := time.Since(began); took >= 10*time.Second {
		t.Errorf("gave up after %v; want less than the default CommitTimeout", took)
	}
	if !errors.Is(err, piton.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v; want ErrUnknown with the context's cause", err)
	}
	proxy.Heal()
	direct.wantConsistent(t, err, "k")
	s.wantIdle(t)
}
