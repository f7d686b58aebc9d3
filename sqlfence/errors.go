package sqlfence

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
)

// NotAdmittedState is the SQLSTATE with which a fence rejects a write: either the transaction was
// not admitted under the row's lock, or the lock expression was NULL or empty.
const NotAdmittedState = "PIT01"

var (
	// ErrNoFence means that the named table has no fence.
	ErrNoFence = errors.New("sqlfence: the table has no fence")

	// ErrNoLedger is returned by [Fences.Verify] if the ledger has not been started.
	ErrNoLedger = errors.New("sqlfence: the database keeps no ledger")
)

// Database error codes.
const (
	pgInsufficientPrivilege = "42501"
	pgUndefinedColumn       = "42703"
	pgUndefinedFunction     = "42883"

	mysqlUnknownColumn    = 1054
	mysqlUnknownError     = 1105
	mysqlNotSupported     = 1235
	mysqlUnknownRoutine   = 1305
	mysqlBinlogNeedsSuper = 1419
	mysqlUnknownDefiner   = 1449
)

// NotAdmitted reports whether err, from any driver, is a fence's rejection of a write.
func NotAdmitted(err error) bool {
	if err == nil {
		return false
	}
	if sqlerr.State(err) == NotAdmittedState || sqlerr.MySQLState(err) == NotAdmittedState {
		return true
	}
	// SQLite has no SQLSTATE, so the trigger puts it in the message.
	text := err.Error()
	return strings.Contains(text, "piton: ") && strings.Contains(text, "("+NotAdmittedState+")")
}

// isUndefinedName reports whether a statement referred to a missing column or function.
func isUndefinedName(err error) bool {
	if state := sqlerr.State(err); state == pgUndefinedColumn || state == pgUndefinedFunction {
		return true
	}
	number := sqlerr.MySQL(err)
	return number == mysqlUnknownColumn || number == mysqlUnknownRoutine
}

// withHint adds the fix to privilege errors and lock timeouts.
func withHint(err error) error {
	switch {
	case sqlerr.MySQL(err) == mysqlBinlogNeedsSuper:
		return fmt.Errorf("binary logging restricts CREATE TRIGGER; connect as an administrator or set log_bin_trust_function_creators: %w", err)
	case sqlerr.Forbidden(err) && strings.Contains(err.Error(), "'events_transactions_current'"):
		return fmt.Errorf("missing privilege; GRANT SELECT ON performance_schema.* to the installing user: %w", err)
	case sqlguard.ConflictOf(err) != sqlguard.NoConflict:
		return fmt.Errorf("a long transaction is using the table; nothing was changed, try again: %w", err)
	case sqlerr.Forbidden(err):
		return fmt.Errorf("the database user may not do this; connect as the table's owner, or have them run the output of --print: %w", err)
	}
	return err
}

// withInstallHint extends withHint for PostgreSQL, where the objects that all fences share belong
// to the user who installed the first one.
func withInstallHint(err error) error {
	text := err.Error()
	namesSharedObject := strings.Contains(text, "piton_") && !strings.Contains(text, "piton_marks")
	if sqlerr.State(err) == pgInsufficientPrivilege && namesSharedObject {
		return fmt.Errorf("the existing fences belong to another user; install as that user or a superuser: %w", err)
	}
	return withHint(err)
}
