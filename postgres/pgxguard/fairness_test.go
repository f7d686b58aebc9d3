package pgxguard

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/pitonlock/piton"
)

// beginAdmitted begins a transaction and admits it under f.
func (s *store) beginAdmitted(t *testing.T, f piton.Fence) pgx.Tx {
	t.Helper()
	tx, err := s.pool.Begin(t.Context())
	must(t, err, s.Admit(t.Context(), tx, f))
	t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	return tx
}

// A writer that arrives after a waiting seal queues without locking the row, and is then rejected.
func TestWritersQueueBehindASeal(t *testing.T) {
	for method, write := range writeMethods {
		t.Run(method, func(t *testing.T) {
			s, direct, f := setup(t, nil)
			next := fence(f.Lock, f.Token+1, "b")
			before := s.beginAdmitted(t, f)
			sealed, wrote := make(chan error, 1), make(chan error, 1)
			go func() { sealed <- s.Seal(t.Context(), next) }()
			eventually(t, func() bool { return direct.waiters(t) == 1 }, "the seal does not wait for the open transaction")
			go func() { wrote <- write(s, t.Context(), f, "a", 1) }()
			eventually(t, func() bool { return direct.waiters(t) == 2 || len(wrote) > 0 }, "the writer neither blocks nor returns")
			must(t, before.Commit(t.Context()), <-sealed)
			var stale *piton.StaleError
			if err := <-wrote; !errors.As(err, &stale) || stale.Mark != next {
				t.Errorf("write after the seal: %v; want a StaleError", err)
			}
		})
	}
}

// The advisory lock is only for fairness. Clients that lock just the row are excluded too.
func TestRowLockSufficesForSafety(t *testing.T) {
	s, direct, f := setup(t, nil)
	next := fence(f.Lock, f.Token+1, "b")
	writer, err := s.pool.Begin(t.Context())
	must(t, err)
	_, err = writer.Exec(t.Context(), `SELECT FROM piton_marks WHERE "lock" = $1 FOR SHARE`, f.Lock)
	must(t, err)
	done := make(chan error, 1)
	go func() { done <- s.Seal(t.Context(), next) }()
	eventually(t, func() bool { return direct.waiters(t) == 1 || len(done) > 0 }, "the seal neither blocks nor returns")
	if len(done) > 0 {
		t.Error("the seal did not wait for the row lock")
	}
	must(t, writer.Commit(t.Context()), <-done)

	tx := s.beginAdmitted(t, next)
	go func() {
		_, err := s.pool.Exec(t.Context(), `UPDATE piton_marks SET token = token + 1 WHERE "lock" = $1`, f.Lock)
		done <- err
	}()
	eventually(t, func() bool { return direct.waiters(t) == 1 || len(done) > 0 }, "the change of the mark neither blocks nor returns")
	if len(done) > 0 {
		t.Error("a change of the row did not wait for an admitted transaction")
	}
	must(t, tx.Commit(t.Context()), <-done)
}

// Two transactions are admitted under two locks in opposite order, and waiting seals complete a
// cycle. PostgreSQL resolves it by reordering the wait queue, without aborting anyone.
func TestLocksInAnyOrder(t *testing.T) {
	s, direct, a := setup(t, setting("deadlock_timeout", "50ms"))
	b := fence("another", 1, "a")
	must(t, s.Seal(t.Context(), b))
	first, second := s.beginAdmitted(t, a), s.beginAdmitted(t, b)
	sealed, ended := make(chan error, 2), make(chan error, 2)
	for _, f := range []piton.Fence{a, b} {
		go func() { sealed <- s.Seal(t.Context(), fence(f.Lock, 2, "b")) }()
	}
	eventually(t, func() bool { return direct.waiters(t) == 2 }, "the seals do not wait for the open transactions")
	for tx, f := range map[pgx.Tx]piton.Fence{first: b, second: a} {
		go func() {
			err := s.Admit(t.Context(), tx, f)
			if err == nil {
				ended <- tx.Commit(t.Context())
				return
			}
			if errors.Is(err, piton.ErrStale) { // the other transaction and its seal went first
				err = nil
			}
			ended <- errors.Join(err, tx.Rollback(t.Context()))
		}()
	}
	must(t, <-ended, <-ended, <-sealed, <-sealed)
}
