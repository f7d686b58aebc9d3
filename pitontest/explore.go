// Package pitontest checks that a critical section is safe when its holder pauses and resumes
// after the lease has expired.
//
//	func TestTransfer(t *testing.T) {
//		pitontest.Explore(t, func(env *pitontest.Env) {
//			_ = Transfer(env.Context(), env.Locker(), env.Guard(), "alice", "bob", 5)
//		}, pitontest.WithSetup(schema, fixtures))
//	}
//
// By default it runs on SQLite and needs no server. It does not wait for real TTLs.
package pitontest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
)

const (
	longTTL        = 24 * time.Hour
	sectionTimeout = 30 * time.Second
	pollInterval   = 10 * time.Millisecond

	// After blockedAfter, the second holder is assumed to be blocked by the frozen one, even if
	// the server reports no lock wait.
	blockedAfter = 3 * time.Second
)

// An Option configures [Explore].
type Option func(*explorer)

// WithSetup runs statements on each new database before the section runs.
func WithSetup(statements ...string) Option {
	return func(x *explorer) { x.setup = append(x.setup, statements...) }
}

// WithState compares the results of the given queries instead of the contents of all tables. Use
// it to exclude data that varies between runs: timestamps, random values, logs of attempts, and
// auto-increment IDs, which skip values after a rollback.
func WithState(queries ...string) Option {
	return func(x *explorer) { x.stateQueries = append(x.stateQueries, queries...) }
}

// WithDatabase replaces the default SQLite database. Explore calls open before each run, typically
// tens of times. It must return the driver name and DSN of an empty database, and may reuse a
// database by emptying it.
//
// For MySQL, Explore adds clientFoundRows=true unless the DSN sets that parameter.
func WithDatabase(d sqlguard.Dialect, open func(t testing.TB) (driver, dsn string)) Option {
	return func(x *explorer) { x.dialect, x.database = d, open }
}

// An explorer is the state of one call to Explore.
type explorer struct {
	t            testing.TB
	section      func(env *Env)
	dialect      sqlguard.Dialect
	database     func(t testing.TB) (driver, dsn string)
	setup        []string
	stateQueries []string

	afterOne, afterTwo string   // database state after running the section once, and twice
	reported           []string // keys of the failures reported so far
}

type source struct{ driver, dsn string }

// Explore runs section once for each storage call that it makes. Each run freezes the holder just
// before that call, expires its lease, runs the whole section as a second holder, and resumes the
// first. If the frozen holder's open transaction blocks the second holder, it is aborted.
//
// Explore fails t if the storage accepts a write made under an expired or released lease, or if
// the final state matches neither one nor two uninterrupted runs. Failures give the file and line
// of the statements involved.
//
// The section must access storage only through its [Env] and must be deterministic. It must return
// when its calls fail, rather than call t.Fatal.
//
// Unless [WithDatabase] is used, the test must import a SQLite driver that registers itself as
// "sqlite" or "sqlite3".
//
// Explore does not freeze inside stored routines or triggers, and detects their writes only by
// the resulting state. It does not detect a stale write that matches no rows.
func Explore(t testing.TB, section func(env *Env), opts ...Option) {
	t.Helper()
	if section == nil {
		t.Fatalf("pitontest: nil section")
	}
	x := &explorer{t: t, section: section, dialect: sqlguard.SQLite, database: sqliteFile}
	for _, o := range opts {
		o(x)
	}
	solo := newHolder(neverFreeze)
	x.afterOne = x.baseline(solo, false)
	wrote := x.afterOne != solo.stateBefore || len(definiteWrites(solo.earlyWrites)) > 0
	switch {
	case len(solo.calls) == 0:
		t.Fatalf("pitontest: the section made no storage calls; use Env's DB, Guard, Transport or Session")
	case !wrote && solo.firstError != "":
		t.Fatalf("pitontest: the section wrote nothing: %s", solo.firstError)
	case !wrote:
		t.Fatalf("pitontest: the section wrote nothing; check the rows created by WithSetup")
	}
	x.afterTwo = x.baseline(newHolder(neverFreeze), true)
	if again := x.baseline(newHolder(neverFreeze), true); again != x.afterTwo {
		t.Fatalf("pitontest: the section is not deterministic; exclude varying data with WithState:\n%sand then\n%s", x.afterTwo, again)
	}
	for i, c := range solo.calls {
		h := newHolder(i + 1)
		got, err := x.run(h, true)
		if err != nil {
			t.Fatalf("pitontest: frozen before call %d, %v: %v", i+1, c, err)
		}
		x.check(h, got)
	}
}

// baseline is like run, for a holder that is never frozen.
func (x *explorer) baseline(h *holder, withSuccessor bool) string {
	x.t.Helper()
	state, err := x.run(h, withSuccessor)
	if err != nil {
		x.t.Fatalf("pitontest: baseline run: %v", err)
	}
	return state
}

// sqliteFile returns a temporary database for the registered SQLite driver.
func sqliteFile(t testing.TB) (driver, dsn string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "storage.db")
	switch drivers := sql.Drivers(); {
	case slices.Contains(drivers, "sqlite"):
		return "sqlite", "file:" + path + "?_pragma=busy_timeout(10000)&_pragma=synchronous(off)"
	case slices.Contains(drivers, "sqlite3"):
		return "sqlite3", "file:" + path + "?_busy_timeout=10000&_synchronous=off"
	}
	t.Fatal(`pitontest: no SQLite driver; import _ "modernc.org/sqlite" or use WithDatabase`)
	return "", ""
}

// run sets up a new database, calls runHolders and returns the final state.
func (x *explorer) run(h *holder, withSuccessor bool) (state string, err error) {
	var storage source
	storage.driver, storage.dsn = x.database(x.t)
	if storage.driver == "mysql" && !strings.Contains(storage.dsn, "clientFoundRows") {
		// A lost update often rewrites the same value, which MySQL otherwise counts as no rows.
		separator := "?"
		if strings.Contains(storage.dsn, "?") {
			separator = "&"
		}
		storage.dsn += separator + "clientFoundRows=true"
	}
	db, err := sql.Open(storage.driver, storage.dsn)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	guard, err := sqlguard.New(db, x.dialect)
	if err != nil {
		return "", err
	}
	if err := guard.Migrate(x.t.Context()); err != nil {
		return "", err
	}
	for _, statement := range x.setup {
		if _, err := db.Exec(statement); err != nil {
			return "", fmt.Errorf("setup: %s: %w", oneLine(statement), err)
		}
	}
	if err := x.runHolders(storage, db, h, withSuccessor); err != nil {
		return "", err
	}
	return x.snapshot(db)
}

// runHolders runs the section as h until it freezes or returns. If withSuccessor is set, it then
// expires h's leases, runs the section as a second holder, and lets h finish.
func (x *explorer) runHolders(storage source, db *sql.DB, h *holder, withSuccessor bool) (err error) {
	if h.stateBefore, err = x.snapshot(db); err != nil {
		return err
	}
	locks := memlock.New()
	first, firstDone, err := x.startHolder(storage, locks, h)
	if err != nil {
		return err
	}
	select {
	case <-h.frozen:
	case <-firstDone:
	case <-time.After(sectionTimeout):
		return h.timeoutError()
	}
	if !withSuccessor {
		return first.close()
	}
	held, err := locks.List(context.Background(), "", 0)
	if err != nil {
		return err
	}
	for _, lock := range held {
		if _, err := locks.Break(context.Background(), lock.Lock, lock.Token); err != nil {
			return err
		}
	}
	if x.dialect == sqlguard.SQLite { // it has one writer at a time, so h would always block
		h.abortTransactions(func(s *Session) bool { return s.isSQLite })
	}
	stateAtFreeze, err := x.snapshot(db)
	if err != nil {
		return err
	}
	h.committedEarly = stateAtFreeze != h.stateBefore
	other := newHolder(neverFreeze)
	second, secondDone, err := x.startHolder(storage, locks, other)
	if err != nil {
		return err
	}
	// If the frozen holder's transaction blocks the second holder, abort it as a timeout would.
	err = other.waitFor(secondDone, func(elapsed time.Duration) {
		if other.isInCall() && (x.hasLockWaiters(db) || elapsed > blockedAfter) {
			h.abortTransactions(func(*Session) bool { return true })
		}
	})
	if err == nil {
		h.stateBefore, err = x.snapshot(db)
	}
	h.unfreeze()
	if err == nil {
		err = h.waitFor(firstDone, func(time.Duration) {})
	}
	if err != nil {
		return err
	}
	return errors.Join(first.close(), second.close())
}

// startHolder runs the section in a new goroutine and closes the returned channel when it ends.
func (x *explorer) startHolder(storage source, locks *memlock.Coordinator, h *holder) (*Env, <-chan struct{}, error) {
	env, err := x.newEnv(x.t.Context(), storage, locks, h)
	if err != nil {
		return nil, nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		x.section(env)
		env.returned = true
	}()
	return env, done, nil
}
