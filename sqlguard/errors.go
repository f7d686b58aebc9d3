package sqlguard

import (
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/guardsql"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// CommitError is what [Guard.Tx] returns when COMMIT was sent and its answer
// did not arrive: the transaction may be committed or not. errors.Is finds
// [piton.ErrUnknown] and the driver's error. [Guard.Outcome] may find out.
type CommitError struct {
	Fence piton.Fence
	Err   error // the driver's

	transaction int64             // PostgreSQL's id of the transaction, 0 elsewhere
	receipt     *guardsql.Receipt // nil for a seal and on SQLite
}

func (e *CommitError) Error() string {
	return fmt.Sprintf("sqlguard: COMMIT under lock %q with token %d was not answered, so it may or may not have been carried out; look at the data before repeating it: %v",
		e.Fence.Lock, e.Fence.Token, e.Err)
}

// Unwrap makes errors.Is find piton.ErrUnknown and the driver's error.
func (e *CommitError) Unwrap() []error { return []error{piton.ErrUnknown, e.Err} }

// explain adds what to do to the errors that a fresh installation meets.
func (g *Guard) explain(action string, err error) error {
	switch {
	case err == nil:
		return nil
	case sqlerr.MissingTable(err):
		return fmt.Errorf("sqlguard: %s: a table of Piton does not exist in this database; call Migrate once, or run what DDL returns: %w", action, err)
	case sqlerr.Forbidden(err):
		return fmt.Errorf("sqlguard: %s: the database user lacks a privilege; it needs SELECT, INSERT and UPDATE on what DDL creates: %w", action, err)
	case sqlerr.MySQL(err) == 1568: // transaction characteristics can't be changed
		return fmt.Errorf("sqlguard: %s: the connection is in a transaction that nobody began, since autocommit is off; add autocommit=1 to the data source name: %w", action, err)
	}
	return fmt.Errorf("sqlguard: %s: %w", action, err)
}

// noView tells whether MySQL has no view piton_transaction, or not for this user: then no
// fence in the schema is to see the admission.
func noView(err error) bool { return sqlerr.MissingTable(err) || sqlerr.MySQL(err) == 1142 }

// waitedInVain tells whether another transaction has kept the row locked.
func waitedInVain(err error) bool { return err != nil && sqlerr.MySQL(err) == 1205 }

// refusedCommit reports whether err, returned by COMMIT, is the server's word
// that nothing was committed. It answers false where there is any doubt.
func refusedCommit(err error) bool {
	if guardsql.RefusedCommit(err) {
		return true
	}
	switch sqlerr.MySQL(err) {
	case 1205, 1213: // lock wait timeout, deadlock
		return true
	}
	switch sqlerr.SQLite(err) {
	case 5, 19: // busy: still open; a deferred constraint
		return true
	}
	return false
}
