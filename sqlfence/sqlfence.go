package sqlfence

import (
	"database/sql"
	"fmt"

	"github.com/pitonlock/piton/sqlguard"
)

// Mode determines what happens to a write that was not admitted.
type Mode string

// Supported modes.
const (
	Observe Mode = "observe" // allow and record it
	Warn    Mode = "warn"    // allow and record it, and warn the client; not on SQLite
	Enforce Mode = "enforce" // reject it
)

// Fence maps each row of a table to the lock required to write it.
type Fence struct {
	// Table is the table's name in SQL syntax: invoices, billing.invoices or "Odd name".
	// A mixed-case name needs no quotes if it is unambiguous.
	Table string

	// Lock is a SQL expression that yields a row's lock name, such as "'account:' || account_id" or
	// the constant "'invoices'". It is inserted into triggers, so it must never come from untrusted
	// input. It should depend only on the row, not on other tables or session settings.
	Lock string

	Mode Mode
}

// Fences manages the fences and the ledger of one database. It is safe for concurrent use.
type Fences struct {
	db      *sql.DB
	guard   *sqlguard.Guard
	dialect *dialect
}

// New returns a Fences that uses db, which the caller remains responsible for closing.
// It does not contact the database.
func New(db *sql.DB, d sqlguard.Dialect) (*Fences, error) {
	guard, err := sqlguard.New(db, d)
	if err != nil {
		return nil, fmt.Errorf("sqlfence: %w", err)
	}
	return &Fences{db: db, guard: guard, dialect: dialects[d]}, nil
}
