package sqlguard

import (
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// Conflict classifies a failure caused by a concurrent transaction. The fence was not rejected,
// so the whole transaction can be retried while the lease lasts.
type Conflict int

// The kinds of conflict.
const (
	NoConflict    Conflict = iota // no error, or another kind of error
	Deadlock                      // chosen as a deadlock victim
	Serialization                 // another transaction changed data that this one had read
	LockTimeout                   // timed out waiting for a lock; on SQLite, the database is busy
)

// String returns a short description of c.
func (c Conflict) String() string {
	switch c {
	case NoConflict:
		return "no conflict"
	case Deadlock:
		return "deadlock"
	case Serialization:
		return "serialization failure"
	case LockTimeout:
		return "lock timeout"
	}
	return fmt.Sprintf("Conflict(%d)", int(c))
}

// ConflictOf classifies the driver error in err. A stale fence or an unknown outcome is never a
// conflict. If you manage the transaction yourself, roll it back before you retry.
func ConflictOf(err error) Conflict {
	if err == nil || errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) {
		return NoConflict
	}
	switch sqlerr.State(err) {
	case "40P01":
		return Deadlock
	case "40001":
		return Serialization
	case "55P03":
		return LockTimeout
	}
	switch sqlerr.MySQL(err) {
	case 1213:
		return Deadlock
	case 1020: // record has changed since last read: MariaDB's innodb_snapshot_isolation
		return Serialization
	case 1205, 3572: // lock wait timeout, NOWAIT
		return LockTimeout
	}
	const busy, locked, busySnapshot = 5, 6, 5 | 2<<8
	switch code := sqlerr.SQLiteExtended(err); {
	case code == busySnapshot:
		return Serialization
	case code&0xff == busy, code&0xff == locked:
		return LockTimeout
	}
	return NoConflict
}
