// Package guardsql is what the guards of SQL databases share, whatever the driver:
// the statements, the bounds that the server keeps by itself, and what no storage
// could keep.
package guardsql

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/internal/sqlfile"
)

//go:embed postgres.sql
var postgres string

//go:embed mysql.sql
var mysql string

//go:embed sqlite.sql
var sqlite string

// The statements of each dialect by their names.
var (
	Postgres = assembled(sqlfile.Named(postgres))
	MySQL    = sqlfile.Named(mysql)
	SQLite   = sqlfile.Named(sqlite)
)

// assembled puts statements into those that contain them.
func assembled(named map[string]string) map[string]string {
	for _, part := range []string{"create", "create-commits", "admitted", "locked"} { // which admitted contains
		for whole := range named {
			named[whole] = strings.ReplaceAll(named[whole], "{{"+part+"}}", named[part])
		}
	}
	return named
}

// MigratePostgres creates piton_marks by exec where the database has none, and refuses
// to when another schema has it. by is the package that is asked.
func MigratePostgres(by string, exec func(statement string) error) error {
	const ambiguous = "PIT02"
	err := exec(Postgres["migrate"])
	if sqlerr.State(err) == ambiguous {
		return fmt.Errorf("%s: migrate: %w", by, err)
	}
	if probed := exec(Postgres["probe"]); err == nil || probed == nil { // another process was faster
		err = probed
	}
	switch {
	case err == nil:
		_ = exec(Postgres["sweep-commits"]) // best effort: the next Migrate tries again
		return nil
	case sqlerr.Forbidden(err):
		return fmt.Errorf("%s: migrate: the database user may not create the tables piton_marks and piton_commits, or not read them; let an administrator run the statement that DDL returns and grant SELECT, INSERT and UPDATE on them: %w", by, err)
	}
	return fmt.Errorf("%s: migrate: creating piton_marks: %w", by, err)
}

// MaxHolderBytes is the longest holder id that piton_marks keeps.
const MaxHolderBytes = 512

// Validate refuses what no storage could keep, before anything is sent. by is the
// package that is asked.
func Validate(by string, f piton.Fence) error {
	if err := piton.ValidateLock(f.Lock); err != nil {
		return err
	}
	if f.Token < 1 || f.Token > piton.MaxToken {
		return fmt.Errorf("%s: the token %d of lock %q is outside 1..%d", by, f.Token, f.Lock, piton.MaxToken)
	}
	if f.Holder == "" || len(f.Holder) > MaxHolderBytes || strings.ContainsRune(f.Holder, 0) {
		return fmt.Errorf("%s: the holder of lock %q has %d bytes; want 1 to %d without NUL", by, f.Lock, len(f.Holder), MaxHolderBytes)
	}
	return nil
}

// defaultBound limits waiting and idling of a guarded transaction whose context
// belongs to no lease and has no deadline. It equals the default TTL of a lease.
const defaultBound = 30 * time.Second

// Bounds are what the server enforces by itself on a guarded transaction, since
// a holder that is frozen inside of it cannot. Zero leaves a limit as it is.
type Bounds struct {
	Wait      time.Duration // for a lock
	Idle      time.Duration // between two statements
	Statement time.Duration // for one statement
	Unread    time.Duration // while the client takes nothing of a long answer
}

// BoundsOf derives the bounds of a transaction that lives as long as ctx.
func BoundsOf(ctx context.Context) (Bounds, error) {
	if err := context.Cause(ctx); err != nil {
		return Bounds{}, err
	}
	left, known := piton.TimeLeft(ctx)
	if deadline, ok := ctx.Deadline(); ok {
		if d := time.Until(deadline); !known || d < left {
			left, known = d, true
		}
	}
	switch {
	case !known:
		return Bounds{Wait: defaultBound, Idle: defaultBound, Unread: defaultBound}, nil
	case left <= 0:
		return Bounds{}, fmt.Errorf("no time is left: %w", context.DeadlineExceeded)
	}
	return Bounds{Wait: left, Idle: left, Statement: left, Unread: left}, nil
}

// LeaseBounds are the bounds for a transaction that is the caller's own: those
// of the lease, and none when ctx belongs to no lease.
func LeaseBounds(ctx context.Context) Bounds {
	if left, ok := piton.TimeLeft(ctx); ok {
		left = max(left, time.Millisecond)
		return Bounds{Wait: left, Idle: left, Statement: left, Unread: left}
	}
	return Bounds{}
}

// Millis rounds up, because 0 means "no limit" to PostgreSQL; no server takes more
// than 31 bits.
func Millis(d time.Duration) int64 {
	return min(int64((d+time.Millisecond-1)/time.Millisecond), math.MaxInt32)
}

// WithCause adds why ctx ended to an error that the driver made of it.
func WithCause(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if cause == nil || errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, cause)
}

// OfFunction is an error of the caller's function in a guarded transaction, with the reason
// where it is the guard's doing.
func OfFunction(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return WithCause(ctx, err)
	case sqlerr.MySQL(err) == 1792: // cannot execute in a read-only transaction
		return fmt.Errorf("%w (a statement that commits by itself, as TRUNCATE, CREATE TABLE and COMMIT do, has ended the admission: what came before it is committed, and nothing from there on; write DELETE for TRUNCATE, and run others by Guard.Outside)", err)
	case sqlerr.State(err) == "25P03":
		return fmt.Errorf("%w (a guarded transaction may pause for as long as its lease had left when it began, so that a frozen holder blocks nobody)", err)
	}
	return err
}

// Admitted is f as fences in the schema of MySQL and MariaDB read it.
func Admitted(f piton.Fence) string { return fmt.Sprintf("%X=%d=%X|", f.Lock, f.Token, f.Holder) }

// AdmittedMySQL is the statement by which a transaction that is the caller's own shows
// the fences of the schema what it is admitted under.
func AdmittedMySQL(f piton.Fence) string {
	return strings.NewReplacer(":transaction", MySQL["transaction"], ":admitted", Admitted(f)).Replace(MySQL["admitted"])
}
