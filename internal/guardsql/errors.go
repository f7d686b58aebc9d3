package guardsql

import (
	"context"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// Explain wraps an error from the named action, adding advice for common setup mistakes.
// It returns nil if err is nil.
func (p Package) Explain(action string, err error) error {
	var advice string
	switch {
	case err == nil:
		return nil
	case sqlerr.MissingTable(err):
		advice = "piton_marks or piton_commits does not exist; call Migrate or run Guard.DDL: "
	case sqlerr.Forbidden(err):
		advice = "the user needs SELECT, INSERT and UPDATE on piton_marks and piton_commits: "
	case sqlerr.MySQL(err) == 1568: // a transaction is already in progress
		advice = "autocommit is off; add autocommit=1 to the data source name: "
	}
	return fmt.Errorf("%s: %s: %s%w", p, action, advice, err)
}

// An Op is an operation under a fence. Its methods turn database results into the errors that
// the guards return.
type Op struct {
	pkg   Package
	name  string
	fence piton.Fence
}

// Op describes an operation, such as "seal", under f.
func (p Package) Op(name string, f piton.Fence) Op { return Op{p, name, f} }

func (o Op) action() string {
	return fmt.Sprintf("%s under %q with token %d", o.name, o.fence.Lock, o.fence.Token)
}

// Errorf is fmt.Errorf with the operation as a prefix.
func (o Op) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s: %w", o.pkg, o.action(), fmt.Errorf(format, args...))
}

// Wrap combines [Package.Explain] and [ctxutil.WithCause]. It returns nil if err is nil.
func (o Op) Wrap(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return o.pkg.Explain(o.action(), ctxutil.WithCause(ctx, err))
}

// CheckSealed returns the result of a seal, given the high-water mark read back after it.
func (o Op) CheckSealed(mark piton.Fence) error {
	if mark.Token < o.fence.Token {
		return o.Errorf("the high-water mark is still %d; is this a replica?", mark.Token)
	}
	return o.CheckAdmitted(mark)
}

// CheckAdmitted returns nil if the operation's fence equals mark. Otherwise it returns a
// *[piton.StaleError] or an error wrapping [piton.ErrNotSealed]. A missing mark has token 0.
func (o Op) CheckAdmitted(mark piton.Fence) error {
	switch {
	case mark.Token < o.fence.Token:
		return o.Errorf("the high-water mark is %d; use piton.WithGuards, "+
			"or acquire the lock again if the database lost commits: %w", mark.Token, piton.ErrNotSealed)
	case mark != o.fence:
		return &piton.StaleError{Fence: o.fence, Mark: mark}
	}
	return nil
}

// ExplainCallback annotates an error from the caller's transaction function if cancellation or
// one of the guard's session settings caused it.
func ExplainCallback(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctxutil.WithCause(ctx, err)
	case sqlerr.MySQL(err) == 1792: // read-only transaction
		return fmt.Errorf("%w (an implicit commit saved the earlier writes and ended the transaction; "+
			"use DELETE instead of TRUNCATE, or Guard.Outside)", err)
	case sqlerr.State(err) == "25P03": // idle_in_transaction_session_timeout
		return fmt.Errorf("%w (a guarded transaction may idle only as long as its lease had left)", err)
	}
	return err
}
