package guardsql

import (
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
)

// InOrder validates fences and sorts them by their locks, so that two transactions
// never wait for one another's marks.
func InOrder(by string, fences []piton.Fence) ([]piton.Fence, error) {
	if len(fences) == 0 {
		return nil, fmt.Errorf("%s: there is no fence; want one or more", by)
	}
	sorted := slices.Clone(fences)
	slices.SortFunc(sorted, func(a, b piton.Fence) int { return strings.Compare(a.Lock, b.Lock) })
	for i, f := range sorted {
		if err := Validate(by, f); err != nil {
			return nil, err
		}
		if i > 0 && f.Lock == sorted[i-1].Lock && f != sorted[i-1] {
			return nil, fmt.Errorf("%s: two different fences of the lock %q, with tokens %d and %d; a transaction has one of each lock", by, f.Lock, sorted[i-1].Token, f.Token)
		}
	}
	return slices.Compact(sorted), nil
}

// Judge says whether f is admitted where the storage has recorded mark, which has
// no token where it has recorded none: nil, a *[piton.StaleError], or an error that
// wraps [piton.ErrNotSealed]. by is the package that is asked.
func Judge(by, action string, f, mark piton.Fence) error {
	const causes = "either this fence was never sealed, as WithGuards has it done, or the database has lost its newest commits in a failover: acquire the lock again"
	switch {
	case mark.Token == 0:
		return fmt.Errorf("%s: %s: the database has no mark of this lock; %s: %w", by, action, causes, piton.ErrNotSealed)
	case mark.Token < f.Token:
		return fmt.Errorf("%s: %s: the newest mark is %d; %s: %w", by, action, mark.Token, causes, piton.ErrNotSealed)
	case mark != f:
		return &piton.StaleError{Fence: f, Mark: mark}
	}
	return nil
}

// Explain adds what to do to the errors that a fresh installation meets.
func Explain(by, action string, err error) error {
	switch {
	case err == nil:
		return nil
	case sqlerr.MissingTable(err):
		return fmt.Errorf("%s: %s: the table piton_marks or piton_commits does not exist in this database; call Migrate once, or run the statement that DDL returns: %w", by, action, err)
	case sqlerr.Forbidden(err):
		return fmt.Errorf("%s: %s: the database user lacks a privilege; it needs SELECT, INSERT and UPDATE on piton_marks and piton_commits: %w", by, action, err)
	}
	return fmt.Errorf("%s: %s: %w", by, action, err)
}

// refusal is what the failing cast of PostgreSQL's admissions says, in a message of
// any language.
var refusal = regexp.MustCompile(`piton: the mark is ([0-9]+) ([0-9a-f]*)`)

// Refusal returns the mark that made an admission fail with err; ok is
// false when err is another error. A mark without a token means that there is none.
func Refusal(lock string, err error) (mark piton.Fence, ok bool) {
	if sqlerr.State(err) != "22P02" { // invalid text representation
		return piton.Fence{}, false
	}
	found := refusal.FindStringSubmatch(err.Error())
	if found == nil {
		return piton.Fence{}, false
	}
	token, err := strconv.ParseInt(found[1], 10, 64)
	if err != nil {
		return piton.Fence{}, false
	}
	holder, err := hex.DecodeString(found[2])
	if err != nil {
		return piton.Fence{}, false
	}
	return piton.Fence{Lock: lock, Token: piton.Token(token), Holder: string(holder)}, true
}

// Key is the number of the advisory lock that PostgreSQL's statements admit and seal take. Locks
// that share one wait for one another's seals, and that is all. All versions and programs have
// to agree on it.
func Key(lock string) int32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(lock)) // never fails
	return int32(h.Sum32() >> 1) // not negative, since SQL text reads the least int4 as an int8
}

// RefusedCommit tells whether a SQLSTATE that PostgreSQL answered COMMIT with is its
// word that nothing was committed: a constraint that was deferred, a transaction
// that had been ended or had failed before, or that was rolled back.
func RefusedCommit(err error) bool {
	state := sqlerr.State(err)
	return len(state) == 5 && (state[:2] == "23" || state[:2] == "25" || state[:2] == "40") && !InDoubt(err)
}

// InDoubt tells whether the server itself says that it does not know whether it
// committed: "statement completion unknown", and the class of lost connections.
func InDoubt(err error) bool {
	state := sqlerr.State(err)
	return state == "40003" || strings.HasPrefix(state, "08")
}
