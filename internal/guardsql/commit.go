package guardsql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// CommitTimeout returns configured, or the default if it is not positive.
func CommitTimeout(configured time.Duration) time.Duration {
	if configured > 0 {
		return configured
	}
	return 10 * time.Second
}

var (
	// ErrNotCommitted marks a COMMIT that certainly had no effect.
	ErrNotCommitted = errors.New("not committed")

	// ErrEndedByCallback means that the caller's function committed or rolled back by itself.
	ErrEndedByCallback = errors.New("the callback ended the transaction")
)

// IsCommitRejected reports whether err, returned by COMMIT, proves that nothing was committed.
func IsCommitRejected(err error) bool {
	if state := sqlerr.State(err); len(state) == 5 {
		switch state[:2] {
		case "23", "25", "40": // deferred constraint, invalid transaction state, rollback
			return !InDoubt(err)
		}
	}
	switch sqlerr.MySQL(err) {
	case 1205, 1213: // lock wait timeout, deadlock
		return true
	}
	switch sqlerr.SQLite(err) {
	case 5, 19: // busy, deferred constraint
		return true
	}
	return false
}

// InDoubt reports whether a PostgreSQL error leaves the outcome of a commit unknown: "statement
// completion unknown" or a connection exception.
func InDoubt(err error) bool {
	state := sqlerr.State(err)
	return state == "40003" || strings.HasPrefix(state, "08")
}

// Canceled returns the error for a transaction whose context ended before COMMIT was sent.
func (o Op) Canceled(ctx context.Context) error {
	return o.Errorf("rolled back because the context ended before COMMIT: %w", context.Cause(ctx))
}

// CommitResult converts the result of COMMIT. Any error other than [ErrNotCommitted] becomes a
// *[CommitError] that carries evidence.
func (o Op) CommitResult(err error, evidence Evidence) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNotCommitted):
		return o.Errorf("the database rejected COMMIT: %w", err)
	}
	return &CommitError{Fence: o.fence, Err: err, pkg: o.pkg, evidence: evidence}
}

// CommitError reports that a transaction may or may not have committed.
type CommitError struct {
	Fence piton.Fence // the transaction's first fence
	Err   error       // the driver's error

	pkg      Package
	evidence Evidence
}

func (e *CommitError) Error() string {
	return fmt.Sprintf("%s: transaction under %q with token %d may or may not have committed; "+
		"check before retrying: %v", e.pkg, e.Fence.Lock, e.Fence.Token, e.Err)
}

// Unwrap returns [piton.ErrUnknown] and the driver's error.
func (e *CommitError) Unwrap() []error { return []error{piton.ErrUnknown, e.Err} }
