package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
)

// OpenGuard implements backend.OpenGuard.
func OpenGuard(ctx context.Context, url string) (piton.Guard, func() error, error) {
	t := Target{Role: Guard, URL: url}
	b, err := Lookup(t)
	if err != nil {
		return nil, nil, err
	}
	if b.OpenGuard != nil {
		guard, closeGuard, err := b.OpenGuard(ctx, t)
		return guard, closeGuard, redact.Error(err, url)
	}
	// A guard on a newly created file would protect nothing.
	if err := RequireExisting(Guard, url); err != nil {
		return nil, nil, err
	}
	db, dialect, err := OpenDB(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	guard, err := sqlguard.New(db, dialect)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		err = guard.Migrate(ctx)
	}
	if err != nil {
		defer db.Close()
		return nil, nil, MigrationError(db, Guard, url, err)
	}
	return sqlGuard{guard, t, b.BlockedSealAdvice}, db.Close, nil
}

// sqlGuard adds advice to the errors of Seal.
type sqlGuard struct {
	piton.Guard
	target        Target
	blockedAdvice string
}

func (g sqlGuard) Seal(ctx context.Context, f piton.Fence) error {
	const mariaDBStatementTimeout = 1969 // may fire before the lock timeout
	err := g.Guard.Seal(ctx, f)
	switch {
	case err == nil, errors.Is(err, piton.ErrStale):
		return err
	case sqlguard.ConflictOf(err) == sqlguard.LockTimeout, sqlerr.MySQL(err) == mariaDBStatementTimeout:
		return fmt.Errorf("%s: a transaction under an earlier fence is still open; wait, or %s: %w",
			g.target, g.blockedAdvice, err)
	}
	return cmp.Or(ReadOnlyError(Guard, g.target.URL, err), err)
}
