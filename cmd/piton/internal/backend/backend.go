// Package backend turns the URLs of the command line into coordinators, guards
// and databases.
//
//	sqlite:///path      coordinator (file of its own), guard, storage
//	redis:// rediss://  coordinator; so are redis+sentinel://, redis+cluster:// and redlock://
//	etcd:// etcds://    coordinator; so are consul:// and consuls://
//	memory:             coordinator of this process alone
//	postgres://         coordinator, guard, storage (postgresql:// too)
//	mysql://            coordinator, guard, storage (MariaDB too; mariadb:// too)
//
// Every error is one line that says what was wrong and what to write instead,
// and holds no password, whoever wrote the text.
package backend

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	public "github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/memlock"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqlite/sqlitelock"
	"github.com/pitonlock/piton/sqllock"
)

// Backend is an open coordinator.
type Backend struct {
	Coordinator piton.Coordinator
	Close       func() error // frees connections and files; call it once
	Redacted    string       // the URL without its password, for people
	Local       bool         // it excludes nobody outside of this process
	Warnings    []string     // settings under which it may forget locks, a sentence each
	Faults      []string     // of the server's version, by which a lease may end too early, likewise
	Traces      Traces

	look bool                            // make no tables
	made func(ctx context.Context) error // nil, or removes the tables that opening it has made
}

// URLError is a URL that cannot be used as it is: a mistake of whoever wrote it.
type URLError = public.URLError

// DefaultCoordinator is the URL of the embedded coordinator of this user, below
// $XDG_STATE_HOME or ~/.local/state. It creates the folder, for this user only.
func DefaultCoordinator() (string, error) {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) { // the XDG rules: a relative path is ignored
		home, err := os.UserHomeDir()
		if err != nil {
			return "", &URLError{"no folder for the embedded coordinator: neither XDG_STATE_HOME nor HOME is set; set one, or give --coordinator sqlite:///path/locks.db"}
		}
		state = filepath.Join(home, ".local", "state")
	}
	folder := filepath.Join(state, "piton")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return "", &URLError{fmt.Sprintf("the folder of the embedded coordinator cannot be made: %v; give --coordinator sqlite:///path/locks.db", err)}
	}
	return (&url.URL{Scheme: "sqlite", Path: filepath.Join(folder, "locks.db")}).String(), nil
}

// OpenCoordinator opens the coordinator at raw, or [DefaultCoordinator] when raw
// is empty, and makes sure that it answers; ctx bounds that, and [ReachTimeout].
// The error is a *[URLError], or wraps [piton.ErrUnavailable] for a coordinator
// that does not answer.
func OpenCoordinator(ctx context.Context, raw string) (Backend, error) {
	return open(ctx, raw, false)
}

// LookAtCoordinator is [OpenCoordinator] for those who only look, and take no lock: in
// a database without Piton's tables it makes none, and the error is a *[URLError].
func LookAtCoordinator(ctx context.Context, raw string) (Backend, error) {
	return open(ctx, raw, true)
}

// open returns at once when ctx is cancelled: there are clients that heed only its deadline.
// Nothing is kept by then that would have to be given back, and the process ends.
func open(ctx context.Context, raw string, look bool) (Backend, error) {
	var b Backend
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		b, err = connect(ctx, raw, look)
	}()
	select {
	case <-done:
		return b, err
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return Backend{}, fmt.Errorf("coordinator %s: %w: %w", Redact(raw), piton.ErrUnavailable, context.Cause(ctx))
	}
	<-done
	return b, err
}

func connect(ctx context.Context, raw string, look bool) (Backend, error) {
	if raw == "" {
		var err error
		if raw, err = DefaultCoordinator(); err != nil {
			return Backend{}, err
		}
	}
	u, err := parse("coordinator", firstHost(raw))
	if err != nil {
		return Backend{}, err
	}
	b := Backend{Redacted: Redact(raw), look: look}
	switch u.Scheme {
	case "memory":
		b.Coordinator, b.Close, b.Local, b.Traces = memlock.New(), noClose, true, noTraces{}
	case "sqlite":
		err = b.openSQLite(u)
	case "redis", "rediss", "redis+sentinel", "rediss+sentinel", "redis+cluster", "rediss+cluster":
		err = b.openRedis(ctx, raw)
	case "redlock", "redlocks":
		err = b.openRedlock(ctx, raw)
	case "etcd", "etcds":
		err = b.openEtcd(ctx, raw)
	case "consul", "consuls":
		err = b.openConsul(ctx, raw)
	case "postgres", "postgresql":
		err = b.openPostgresLocks(ctx, raw)
	case "mysql", "mariadb":
		err = b.openMySQLLocks(ctx, raw)
	default:
		err = unknownScheme("coordinator", raw, u.Scheme, "sqlite:///path, redis://host:6379 (rediss:// for TLS), redis+sentinel://host,host/name, redis+cluster://host,host, redlock://host,host,host, etcd://host,host, consul://host, postgres://host/db, mysql://host/db or memory:")
	}
	if err != nil {
		return Backend{}, Scrub(err, raw)
	}
	return b, nil
}

// noClose is for coordinators that hold nothing.
func noClose() error { return nil }

func (b *Backend) openSQLite(u *url.URL) error {
	path, err := sqliteFile("coordinator", u)
	if err != nil {
		return err
	}
	c, err := sqlitelock.Open(path)
	if err != nil {
		return &silentError{fmt.Sprintf("coordinator %s cannot be opened: %v", b.Redacted, err), err}
	}
	b.Coordinator, b.Close, b.Traces = c, c.Close, fileTraces{u.String()}
	return nil
}

// openMySQLLocks keeps locks in MySQL or MariaDB, whose tables are created where they
// are missing.
func (b *Backend) openMySQLLocks(ctx context.Context, raw string) error {
	db, _, closeDB, err := openSQL(ctx, "coordinator", raw)
	if err != nil {
		return err
	}
	c, err := sqllock.New(db, sqllock.MySQL)
	if err == nil {
		err = b.tables(ctx, db, c, raw)
	}
	if err != nil {
		_ = closeDB()
		return err
	}
	b.Coordinator, b.Close, b.Traces = c, closeDB, sqlTraces{db: db, column: "`lock`"}
	return nil
}

// tables makes those of c where they are missing, or only looks whether they are there.
func (b *Backend) tables(ctx context.Context, db *sql.DB, c *sqllock.Coordinator, raw string) error {
	ctx, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	_, _, err := c.Get(ctx, "piton")
	if missing := sqlerr.MissingTable(err); !b.look {
		if err = c.Migrate(ctx); missing {
			b.made = func(ctx context.Context) error {
				dialect, column := sqlguard.MySQL, "`lock`"
				if strings.HasPrefix(strings.ToLower(b.Redacted), "postgres") {
					dialect, column = sqlguard.Postgres, `"lock"`
				}
				return DropUnused(ctx, db, dialect, "SELECT count(*) > 0 FROM piton_locks WHERE length("+column+") > 1", "piton_locks", "piton_floor")
			}
		}
	}
	switch {
	case err == nil:
		return nil
	case b.look && sqlerr.MissingTable(err):
		return &URLError{fmt.Sprintf("coordinator %s: this database has no table piton_locks, so that no lock was ever taken there; write the URL that piton run was given", b.Redacted)}
	}
	return NoTables(db, "coordinator", raw, err)
}

// ShortestTTL takes the lock of that name and returns what the coordinator granted for
// the given TTL, or for the shortest one above it that it takes.
func (b *Backend) ShortestTTL(ctx context.Context, lock string, ttl time.Duration) (time.Duration, error) {
	r := piton.Request{Lock: lock, Holder: rand.Text(), Owner: "piton", TTL: ttl}
	g, err := b.Coordinator.Acquire(ctx, r)
	for r.TTL < time.Minute {
		if _, refused := TTLProblem(err); !refused {
			break
		}
		r.TTL = (r.TTL + time.Second).Truncate(time.Second)
		g, err = b.Coordinator.Acquire(ctx, r)
	}
	if err != nil {
		return 0, err
	}
	return max(ttl, g.TTL), b.Coordinator.Release(ctx, g)
}

// parse reads raw without ever quoting a password: net/url's own words quote the
// part that it stumbled over, which may be a piece of one.
func parse(role, raw string) (*url.URL, error) {
	const escape = "write special characters of a password as %XX (@ is %40, : %3A, / %2F, # %23, ? %3F, % %25)"
	if bareAddress(raw) {
		return &url.URL{Path: raw}, nil // without a scheme, which the caller misses
	}
	u, err := url.Parse(raw)
	switch {
	case err == nil && cutPassword(u):
		return nil, &URLError{fmt.Sprintf("%s %s is not a valid URL; %s", role, Redact(raw), escape)}
	case err != nil && (strings.Contains(raw, "@") || HasPassword(raw)):
		return nil, &URLError{fmt.Sprintf("%s %s is not a valid URL; %s", role, Redact(raw), escape)}
	case err != nil:
		return nil, &URLError{fmt.Sprintf("%s %s is not a valid URL: %s", role, Redact(raw), reason(err))}
	case u.User == nil && u.Host != "" && strings.Contains(raw, "@"):
		return nil, &URLError{fmt.Sprintf("%s %s: the @ comes after the host; %s", role, Redact(raw), escape)}
	}
	if port := u.Port(); port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, &URLError{fmt.Sprintf("%s %s: there is no port %s; write one from 1 to 65535", role, Redact(raw), port)}
		}
	}
	u.Scheme = strings.ToLower(u.Scheme)
	return u, nil
}

// cutPassword tells whether the password seems to go on behind the host, as that of
// redis://u:p@ss/word@HOST: its middle would be looked up, and printed, as a host.
func cutPassword(u *url.URL) bool {
	_, has := u.User.Password()
	option, _, _ := strings.Cut(u.RawQuery, "=") // the values of options may have an @
	return has && strings.Contains(u.EscapedPath()+option+u.EscapedFragment(), "@")
}

// bareAddress tells whether raw is HOST:PORT. To net/url the host would be the scheme,
// and many a server's host is named redis or postgres.
func bareAddress(raw string) bool {
	first, _, _ := strings.Cut(raw, ",")
	host, port, err := net.SplitHostPort(first)
	if err != nil || host == "" || strings.ContainsAny(host, "/@") {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}

// sqlitePath returns the file of sqlite:///path, which is no folder.
func sqlitePath(role string, u *url.URL) (string, error) {
	switch {
	case u.Opaque != "" || u.Host != "":
		given := u.Opaque + u.Host + u.Path
		return "", &URLError{fmt.Sprintf("%s sqlite:%s: the path must be absolute, after three slashes; write sqlite://%s", role, given, absolute(given))}
	case u.Path == "" || strings.HasSuffix(u.Path, "/"):
		return "", &URLError{fmt.Sprintf("%s sqlite: URL names no file; write sqlite:///path/to/file.db", role)}
	case u.RawQuery != "" || u.Fragment != "":
		return "", &URLError{fmt.Sprintf("%s sqlite: URL takes no ?options or #fragment; write sqlite://%s, with ? as %%3F and # as %%23 in a file name", role, u.EscapedPath())}
	}
	if is, err := os.Stat(u.Path); err == nil && is.IsDir() {
		return "", &URLError{fmt.Sprintf("%s %s is a folder; write the path of a file in it", role, Redact(u.String()))}
	}
	return u.Path, nil
}

// sqliteFile is sqlitePath for a file that may be created; its folder is not, since it is
// more often a slip of the keyboard than wanted.
func sqliteFile(role string, u *url.URL) (string, error) {
	path, err := sqlitePath(role, u)
	if err != nil {
		return "", err
	}
	folder := filepath.Dir(path)
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return "", &URLError{fmt.Sprintf("%s %s: there is no folder %s; correct the path, or create the folder", role, Redact(u.String()), folder)}
	}
	return path, nil
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return (&url.URL{Path: abs}).EscapedPath()
	}
	return "/" + path
}

func unknownScheme(role, raw, scheme, want string) error {
	if scheme == "" {
		return &URLError{fmt.Sprintf("%s %q has no scheme; write %s", role, Redact(raw), want)}
	}
	return &URLError{fmt.Sprintf("%s %s: unknown scheme %q; write %s", role, Redact(raw), scheme, want)}
}
