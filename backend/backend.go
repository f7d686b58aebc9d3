// Package backend opens coordinators, guards and databases from the URLs that the piton
// command accepts.
//
// As with database/sql, a program imports the backends it needs and links no other client:
//
//	import _ "github.com/pitonlock/piton/redis"
//
//	coordinator, closeCoordinator, err := backend.OpenCoordinator(ctx, "redis://cache:6379")
//
// The packages under github.com/pitonlock/piton register these schemes:
//
//	redis       redis, redis+sentinel, redis+cluster, redlock   coordinator
//	etcd        etcd                                            coordinator
//	consul      consul                                          coordinator
//	postgres    postgres, postgresql                            coordinator, guard, storage
//	mysql       mysql, mariadb                                  coordinator, guard, storage
//	sqlite      sqlite                                          coordinator, guard, storage
//	(built in)  memory                                          coordinator
//	(built in)  http, https                                     guard
//
// # Errors
//
// The Open functions contact the server and wait up to five seconds for it to respond. Their
// context limits only the call, not the lifetime of the result. They return a [*URLError] if
// the URL must be corrected, and an error wrapping [piton.ErrUnavailable] if the server is
// unreachable or refuses the client. Passwords are removed from error messages.
package backend

import (
	"context"
	"database/sql"
	"strings"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/redact"
	"github.com/pitonlock/piton/sqlguard"
)

// URLError reports a URL that retrying will not fix: it is malformed, its backend is not
// imported, or it names the wrong kind of server. Its only field, Problem, is the message.
type URLError = connect.URLError

// OpenCoordinator connects to the coordinator at url. In a SQL database it creates the lock
// tables if they are missing. Call closeFunc once, after closing the Lockers that use c.
//
// Unlike the piton command, it has no default for an empty URL: an unset environment variable
// must not silently turn a distributed lock into a local one.
func OpenCoordinator(ctx context.Context, url string) (c piton.Coordinator, closeFunc func() error, err error) {
	if url == "" {
		return nil, nil, &URLError{Problem: "the coordinator URL is empty"}
	}
	conn, err := connect.OpenCoordinator(ctx, url)
	return conn.Coordinator, conn.Close, err
}

// OpenGuard connects to the database or HTTP seal endpoint at url. In a database it creates the
// table of high-water marks if it is missing; a SQLite file must already exist. Call closeFunc
// once when g is no longer in use.
//
// The guard only seals. To also write to a database under a fence, call [OpenStorage] and pass
// the results to [sqlguard.New].
func OpenGuard(ctx context.Context, url string) (g piton.Guard, closeFunc func() error, err error) {
	return connect.OpenGuard(ctx, url)
}

// OpenStorage connects to the SQL database at url, which the caller must close. It creates a
// missing SQLite file, but no tables.
func OpenStorage(ctx context.Context, url string) (*sql.DB, sqlguard.Dialect, error) {
	return connect.OpenDB(ctx, connect.Target{Role: connect.Storage, URL: url})
}

// Redact returns url with passwords and tokens replaced by "xxxxx". It accepts malformed URLs.
func Redact(url string) string { return redact.URL(url) }

// A Driver opens the URLs of a third-party backend. Each function returns what it opened and a
// non-nil function that closes it. Leave a field nil if the backend cannot serve in that role.
type Driver struct {
	OpenCoordinator func(ctx context.Context, url string) (piton.Coordinator, func() error, error)
	OpenGuard       func(ctx context.Context, url string) (piton.Guard, func() error, error)
}

// Register makes d handle URLs with the given scheme, which is case-insensitive. It is usually
// called from an init function. It panics if the scheme is empty or already registered.
func Register(scheme string, d Driver) {
	b := connect.Backend{Name: scheme, Schemes: []string{strings.ToLower(scheme)}, Example: scheme + "://"}
	if d.OpenCoordinator != nil {
		b.OpenCoordinator = func(ctx context.Context, t connect.Target) (connect.Conn, error) {
			c, closeFunc, err := d.OpenCoordinator(ctx, t.URL)
			return connect.Conn{Coordinator: c, Close: closeFunc}, err
		}
	}
	if d.OpenGuard != nil {
		b.OpenGuard = func(ctx context.Context, t connect.Target) (piton.Guard, func() error, error) {
			return d.OpenGuard(ctx, t.URL)
		}
	}
	connect.Register(b)
}
