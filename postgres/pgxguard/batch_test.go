package pgxguard

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// isSleeping reports whether a session is in pg_sleep.
func (s *store) isSleeping(t *testing.T) bool {
	t.Helper()
	var n int
	must(t, s.pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'`).Scan(&n))
	return n > 0
}

// Losing the lease cancels the running statement, with a definite outcome.
func TestCancelDuringStatement(t *testing.T) {
	eachFailure(t, nil, func(t *testing.T, method string, s, direct *store, f piton.Fence) {
		ctx, lose := context.WithCancelCause(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.execAll(ctx, method, f, add, "SELECT pg_sleep(60)") }()
		eventually(t, func() bool { return direct.isSleeping(t) }, "the statement does not run")
		lose(&piton.LostError{Lock: f.Lock, Token: f.Token, Reason: piton.ReasonRenewal})
		if err := <-done; !errors.Is(err, piton.ErrLost) || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("got %v; want ErrLost and not ErrUnknown", err)
		}
		eventually(t, func() bool { return !direct.isSleeping(t) }, "the statement keeps running")
		must(t, direct.Seal(t.Context(), fence(f.Lock, 2, "b"))) // must not block
		if err := s.execAll(ctx, method, f, add); !errors.Is(err, piton.ErrLost) {
			t.Errorf("after the end: %v; want ErrLost", err)
		}
		direct.exec(t, `UPDATE piton_marks SET token = 1, holder = 'a'`)
	})
}

// Whenever the context is canceled, the result agrees with the stored value.
func TestLongCancelAtAnyTime(t *testing.T) {
	s, direct, f := setup(t, nil)
	results := map[bool]int{}
	for i := 0; i < 200 || len(results) < 2; i++ {
		const key = "key"
		direct.exec(t, `DELETE FROM numbers WHERE k = 'key'`)
		began := time.Now()
		must(t, writeMethods["batch"](s, t.Context(), f, "before", 1)) // replaces the discarded connection
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Since(began)*time.Duration(i%60*(1+i/200))/40, cancel) // a little later each time
		err := writeMethods["batch"](s, ctx, f, key, 9)
		if errors.Is(err, piton.ErrUnknown) {
			t.Fatalf("unknown outcome from a responsive server: %v", err)
		}
		results[err == nil]++
		direct.wantConsistent(t, err, key)
	}
	s.wantIdle(t)
}

// A callback that ignores its context does not block the next holder.
func TestCallbackIgnoresCancellation(t *testing.T) {
	s, direct, f := setup(t, nil)
	ctx, lose := context.WithCancelCause(t.Context())
	lost := errors.New("lost")
	err := s.Tx(ctx, f, func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, add)
		must(t, err)
		lose(lost)
		limited, cancel := context.WithTimeout(t.Context(), 20*time.Second) // below the idle timeout
		defer cancel()
		return direct.Seal(limited, fence(f.Lock, 2, "b"))
	})
	if !errors.Is(err, lost) || errors.Is(err, piton.ErrUnknown) {
		t.Errorf("got %v; want the cause of the context and not ErrUnknown", err)
	}
	if v := direct.value(t, "a"); v != 0 {
		t.Errorf("the value is %d; want 0", v)
	}
	s.wantIdle(t)
}

// A result callback cannot cause a rollback, and the error says whether the batch committed.
func TestLongBatchCallbacks(t *testing.T) {
	mine := errors.New("mine")
	for name, m := range modes {
		if m.pooler {
			continue
		}
		for what, c := range map[string]struct {
			fn     func(pgx.Row) error
			state  string // that a deferred trigger raises at COMMIT
			later  string // a statement after that
			is     error  // in the error
			number int64
		}{
			"reads":                     {func(row pgx.Row) error { return row.Scan(new(int64)) }, "", "", nil, 2},
			"fails":                     {func(pgx.Row) error { return mine }, "", "", mine, 2},
			"cannot read":               {func(row pgx.Row) error { return row.Scan(new(time.Time)) }, "", "", nil, 2},
			"fails, and COMMIT":         {func(pgx.Row) error { return mine }, "23505", "", nil, 0},
			"cannot read, and COMMIT":   {func(row pgx.Row) error { return row.Scan(new(time.Time)) }, "23505", "", nil, 0},
			"swallows, and a statement": {func(pgx.Row) error { return nil }, "", "SELECT 1/0", nil, 0},
		} {
			t.Run(name+" "+what, func(t *testing.T) {
				s, direct, f := setup(t, func(p *poolConfig) { p.ConnConfig.DefaultQueryExecMode = m.mode })
				if c.state != "" {
					s.exec(t, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'rejected' USING ERRCODE = '`+c.state+`'; END $$`)
					s.exec(t, `CREATE CONSTRAINT TRIGGER refuse AFTER UPDATE ON numbers DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()`)
				}
				b := &pgx.Batch{}
				b.Queue(add)
				b.Queue(add + " RETURNING v").QueryRow(c.fn)
				called := false
				b.Queue("SELECT 1").QueryRow(func(row pgx.Row) error { called = true; return row.Scan(new(int)) })
				if c.later != "" {
					b.Queue(c.later)
				}
				err := s.Batch(t.Context(), f, b)
				if (err == nil) != (what == "reads") || errors.Is(err, piton.ErrUnknown) || c.is != nil && !errors.Is(err, c.is) {
					t.Errorf("got %v", err)
				}
				if v := direct.value(t, "a"); v != c.number {
					t.Errorf("the value is %d (%v); want %d", v, err, c.number)
				}
				if says := err == nil || strings.Contains(err.Error(), " committed, but"); says != (c.number == 2) {
					t.Errorf("%v says committed: %v; the value is %d", err, says, c.number)
				}
				if called && c.is != nil {
					t.Error("the next function was called")
				}
				s.wantIdle(t)
			})
		}
	}
}

func TestRejectedBatchSkipsCallbacks(t *testing.T) {
	for name, m := range modes {
		if m.pooler {
			continue
		}
		s, direct, f := setup(t, func(p *poolConfig) { p.ConnConfig.DefaultQueryExecMode = m.mode })
		must(t, direct.Seal(t.Context(), fence(f.Lock, 2, "b")))
		b := &pgx.Batch{}
		b.Queue(add + " RETURNING v").QueryRow(func(pgx.Row) error { t.Errorf("%s: called", name); return nil })
		b.Queue(add + " RETURNING v").Query(func(pgx.Rows) error { t.Errorf("%s: called", name); return nil })
		if err := s.Batch(t.Context(), f, b); !errors.Is(err, piton.ErrStale) {
			t.Errorf("%s: got %v; want ErrStale", name, err)
		}
	}
}

// A seal by either guard makes the other reject older fences.
func TestBothGuardsShareTheirMarks(t *testing.T) {
	s, _, _ := setup(t, nil)
	db := stdlib.OpenDBFromPool(s.pool)
	defer func() { must(t, db.Close()) }()
	other, err := sqlguard.New(db, sqlguard.Postgres)
	must(t, err)
	if other.DDL() != s.DDL() {
		t.Error("they create different tables")
	}
	ctx, f, next, last := t.Context(), fence("shared é", 1, "a"), fence("shared é", 2, "b"), fence("shared é", 3, "c")
	must(t, other.Seal(ctx, f), s.execAll(ctx, "batch", f, add))
	must(t, s.Seal(ctx, next))
	nothing := func(context.Context, *sql.Tx) error { return nil }
	if err := other.Tx(ctx, f, nothing); !errors.Is(err, piton.ErrStale) {
		t.Errorf("sqlguard under a mark of pgxguard: %v", err)
	}
	must(t, other.Tx(ctx, next, nothing), other.Seal(ctx, last))
	for method := range writeMethods {
		if err := writeMethods[method](s, ctx, next, "k", 1); !errors.Is(err, piton.ErrStale) {
			t.Errorf("pgxguard's %s under a mark of sqlguard: %v", method, err)
		}
	}
}

// While writers keep taking over from each other, exactly the acknowledged increments are stored.
func TestWritersAndSuccessors(t *testing.T) {
	s, direct, _ := setup(t, nil)
	ctx, f := t.Context(), fence("successors", 1, "h")
	must(t, s.Seal(ctx, f))
	results := make(chan int, 4)
	for w := range cap(results) {
		go func() {
			written := 0
			for mine := f; mine.Token < 60; {
				var err error
				if w%2 == 0 {
					_, err = s.Exec(ctx, mine, add)
				} else {
					err = s.execAll(ctx, "tx", mine, add)
				}
				switch {
				case err == nil:
					written++
				case errors.Is(err, piton.ErrStale):
				default:
					t.Error(err)
				}
				mark, _, err := s.Mark(ctx, mine.Lock)
				if err != nil {
					t.Error(err)
				}
				mine = fence(mine.Lock, mark.Token+1, strings.Repeat("h", w+1))
				if err := s.Seal(ctx, mine); err != nil && !errors.Is(err, piton.ErrStale) {
					t.Error(err)
				}
			}
			results <- written
		}()
	}
	var written int64
	for range cap(results) {
		written += int64(<-results)
	}
	if v := direct.value(t, "a"); v != written {
		t.Errorf("%d writes were acknowledged, and the value is %d", written, v)
	}
}
