package sqlguard

import (
	"context"
	"errors"

	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/guardsql"
)

// sessionKey is the context key under which Tx passes its session to Outside.
type sessionKey struct{ *Guard }

// Outside lets a [Guard.Tx] callback run statements that commit implicitly on MySQL and MariaDB,
// such as TRUNCATE and CREATE TABLE. Pass it the context that Tx gave to the callback.
//
//	err = guard.Outside(ctx, func() error {
//		_, err := tx.ExecContext(ctx, "TRUNCATE TABLE scratch")
//		return err
//	})
//
// The first such statement commits the transaction's earlier writes. Statements in fn are not
// fenced and run even for a stale holder, so keep other writes out of fn. Afterwards Outside checks
// the fence again. If fn or that check fails, all later writes are rejected.
//
// On PostgreSQL and SQLite, Outside just calls fn.
func (g *Guard) Outside(ctx context.Context, fn func() error) (err error) {
	if g.dialect != MySQL {
		return fn()
	}
	s, ok := ctx.Value(sessionKey{g}).(*session)
	if !ok {
		return errors.New("sqlguard: Outside needs the context that this guard's Tx gave to its callback")
	}
	if _, err := s.tx.ExecContext(ctx, g.sql["read-write"]); err != nil {
		return pkg.Explain("outside", ctxutil.WithCause(ctx, err))
	}
	readmitted := false
	defer func() {
		if !readmitted { // also when fn has panicked
			err = errors.Join(err, s.blockWrites())
		}
	}()
	if err := fn(); err != nil {
		return err
	}
	if err := s.admit(ctx); err != nil { // begins a new transaction if fn committed
		return err
	}
	// The current transaction stays writable; any later one is read-only.
	if _, err := s.tx.ExecContext(ctx, g.sql["read-only"]); err != nil {
		return pkg.Explain("outside", ctxutil.WithCause(ctx, err))
	}
	readmitted = true
	return s.openReceipt(ctx)
}

// blockWrites rolls back and makes the session read-only. It uses its own timeout because the
// context given to Outside may be canceled while the transaction continues.
func (s *session) blockWrites() error {
	ctx, cancel := context.WithTimeout(s.ctx, guardsql.CommitTimeout(s.guard.CommitTimeout))
	defer cancel()
	_, setErr := s.tx.ExecContext(ctx, s.guard.sql["read-only"])
	_, rollbackErr := s.tx.ExecContext(ctx, "ROLLBACK")
	return errors.Join(setErr, rollbackErr)
}
