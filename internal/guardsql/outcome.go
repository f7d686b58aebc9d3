package guardsql

import (
	"errors"
	"fmt"
)

// Outcome is the result of a transaction.
type Outcome int

// The possible outcomes. Package sqlguard documents them.
const (
	Undecided Outcome = iota
	Committed
	RolledBack
)

// String returns "undecided", "committed" or "rolled back".
func (o Outcome) String() string {
	switch o {
	case Committed:
		return "committed"
	case RolledBack:
		return "rolled back"
	}
	return "undecided"
}

// Evidence identifies a transaction so that its outcome can be looked up later.
type Evidence struct {
	Receipt *Receipt // nil for a seal and on SQLite
	TxID    int64    // PostgreSQL's transaction ID; 0 if it never arrived, and on other databases
}

// EvidenceOf returns the evidence of the *[CommitError] in err. It fails if there is no receipt.
func (p Package) EvidenceOf(err error) (Evidence, error) {
	var commitErr *CommitError
	switch {
	case !errors.As(err, &commitErr):
		return Evidence{}, fmt.Errorf("%s: outcome: want a *CommitError, got: %w", p, err)
	case commitErr.evidence.Receipt == nil:
		return Evidence{}, fmt.Errorf("%s: outcome of a seal or on SQLite: %w", p, errors.ErrUnsupported)
	}
	return commitErr.evidence, nil
}

// Row is a *sql.Row or a pgx.Row.
type Row interface {
	Scan(dest ...any) error
}

// PostgresOutcome looks up the outcome of a transaction, running one query with queryRow.
func (p Package) PostgresOutcome(e Evidence, queryRow func(query string, args []any) Row) (Outcome, error) {
	var committed, ended bool
	switch err := queryRow(e.Receipt.Lookup(e.TxID)).Scan(&committed, &ended); {
	case err != nil:
		return Undecided, p.Explain("outcome", err)
	case committed:
		return Committed, nil
	case ended:
		return RolledBack, nil
	case e.TxID == 0: // the request may still be in the network, so polling might never end
		return Undecided, fmt.Errorf("%s: outcome: no receipt and no transaction ID; check the data: %w",
			p, errors.ErrUnsupported)
	}
	return Undecided, nil
}
