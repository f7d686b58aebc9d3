package backend

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
	_ "modernc.org/sqlite" // registers the driver "sqlite"
)

const storageForms = "postgres://USER:PASSWORD@HOST:5432/DB, mysql://USER:PASSWORD@HOST:3306/DB or sqlite:///path/to/file.db"

// OpenStorage opens the database at raw and makes sure that it answers; ctx
// bounds that, and [ReachTimeout]. A SQLite file that is missing is created.
// The caller calls closeDB once. Errors are as those of [OpenCoordinator].
func OpenStorage(ctx context.Context, raw string) (db *sql.DB, dialect sqlguard.Dialect, closeDB func() error, err error) {
	return openSQL(ctx, "storage", raw)
}

// OpenGuard opens the database at raw as a guard and creates its table of marks
// where that is missing, or the service at raw that keeps its marks itself. A SQLite file must exist: a guard on a file that nobody
// writes to would protect nothing. The caller calls closeDB once. Errors are as
// those of [OpenCoordinator].
func OpenGuard(ctx context.Context, raw string) (guard piton.Guard, closeDB func() error, err error) {
	if IsService(raw) {
		guard, err = openService(ctx, raw)
		return guard, noClose, err
	}
	if err := Missing("guard", raw); err != nil {
		return nil, nil, err
	}
	db, dialect, closeDB, err := openSQL(ctx, "guard", raw)
	if err != nil {
		return nil, nil, err
	}
	g, err := sqlguard.New(db, dialect)
	if err == nil {
		reach, cancel := context.WithTimeout(ctx, ReachTimeout)
		defer cancel()
		err = g.Migrate(reach)
	}
	if err != nil {
		err = NoTables(db, "guard", raw, err)
		_ = closeDB()
		return nil, nil, err
	}
	return explained{g, raw, openTransactions[dialect]}, closeDB, nil
}

// NoTables says why the tables that a URL in that role needs could not be made in db, or
// that they are there and only a grant is missing.
func NoTables(db *sql.DB, role, raw string, err error) error {
	table, grants, redacted := "piton_marks", "SELECT, INSERT and UPDATE on piton_marks and piton_commits", Redact(raw)
	if role == "coordinator" {
		table, grants = "piton_locks", "SELECT, INSERT, UPDATE and DELETE on piton_locks and SELECT and UPDATE on piton_floor"
	}
	readOnly := NoWrites(role, raw, err)
	switch {
	case readOnly != nil:
		return readOnly
	case sqlerr.Forbidden(err) && ungranted(db, table):
		err = &silentError{fmt.Sprintf("%s %s: the tables of Piton are there, but this user may not use them; GRANT it %s", role, redacted, grants), err}
	case sqlerr.Forbidden(err):
		err = &silentError{fmt.Sprintf("%s %s refuses to make Piton's tables: %v; once name a user here who may make them, and grant this one %s", role, redacted, InServersWords(err), grants), err}
	default:
		err = fmt.Errorf("%s %s: %w", role, redacted, err)
	}
	return Scrub(err, raw)
}

// ungranted tells whether a table is there and may not be read. MySQL does not tell that
// from one that is missing.
func ungranted(db *sql.DB, table string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), ReachTimeout)
	defer cancel()
	_, err := db.ExecContext(ctx, "SELECT 1 FROM "+table+" WHERE 1 = 0")
	return sqlerr.State(err) == "42501"
}

// NoWrites returns a *[URLError] when err is that the database at raw, a standby perhaps,
// takes no writes, and nil otherwise.
func NoWrites(role, raw string, err error) error {
	if sqlerr.State(err) != "25006" && sqlerr.MySQL(err) != 1290 {
		return nil
	}
	return Scrub(&URLError{fmt.Sprintf("%s %s takes no writes: %v; name the primary, or a user whose sessions may write", role, Redact(raw), InServersWords(err))}, raw)
}

// InServersWords is the innermost error, of several the last.
func InServersWords(err error) error {
	inner := errors.Unwrap(err)
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		all := several.Unwrap()
		inner = all[len(all)-1]
	}
	if inner == nil {
		return err
	}
	return InServersWords(inner)
}

// Missing returns a *[URLError] when raw names a SQLite file that does not exist.
// Opening it would create it.
func Missing(role, raw string) error {
	u, err := parse(role, raw)
	if err != nil || u.Scheme != "sqlite" {
		return nil
	}
	path, err := sqlitePath(role, u)
	if err != nil {
		return nil
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		what := map[string]string{"guard": "name the database that the command writes to, and create it first", "coordinator": "write the path that piton run was given", "storage": "write the path of the database that is there"}[role]
		return &URLError{fmt.Sprintf("%s %s: there is no such file; %s", role, Redact(raw), what)}
	}
	return nil
}

func openSQL(ctx context.Context, role, raw string) (db *sql.DB, dialect sqlguard.Dialect, closeDB func() error, err error) {
	u, err := parse(role, raw)
	if err != nil {
		return nil, 0, nil, err
	}
	var is system
	var addresses []string
	switch u.Scheme {
	case "postgres", "postgresql":
		db, err = openPostgres(ctx, role, raw)
		dialect = sqlguard.Postgres
	case "mysql", "mariadb":
		db, addresses, err = openMySQL(role, u)
		dialect, is = sqlguard.MySQL, mysqlSystem
	case "sqlite":
		db, err = openSQLiteDB(role, u)
		dialect = sqlguard.SQLite
	case "redis", "rediss", "redis+sentinel", "rediss+sentinel", "redis+cluster", "rediss+cluster", "redlock", "redlocks", "etcd", "etcds", "consul", "consuls", "memory":
		err = &URLError{fmt.Sprintf("%s %s: %s grants locks but stores no guarded data here; write it as --coordinator, and %s as --%s", role, Redact(raw), u.Scheme, storageForms, role)}
	default:
		err = unknownScheme(role, raw, u.Scheme, storageForms)
	}
	if err != nil {
		return nil, 0, nil, Scrub(err, raw)
	}
	if dialect != sqlguard.Postgres { // which has been reached
		there := contact{role: role, redacted: Redact(raw), is: is, addresses: addresses}
		if err := there.reach(ctx, db.PingContext); err != nil {
			_ = db.Close()
			return nil, 0, nil, Scrub(err, raw)
		}
	}
	return db, dialect, db.Close, nil
}

// openMySQL translates the URL into what the driver takes. Options after ? are
// the driver's own.
func openMySQL(role string, u *url.URL) (db *sql.DB, addresses []string, err error) {
	if strings.Contains(u.Host, "(") {
		return nil, nil, &URLError{fmt.Sprintf("%s %s: that is the driver's own notation; write mysql://USER:PASSWORD@HOST:3306/DB", role, Redact(u.String()))}
	}
	name := strings.TrimPrefix(u.Path, "/")
	if u.Hostname() == "" || name == "" {
		return nil, nil, &URLError{fmt.Sprintf("%s %s names no host or no database; write mysql://USER:PASSWORD@HOST:3306/DB", role, Redact(u.String()))}
	}
	cfg := mysql.NewConfig()
	if u.RawQuery != "" {
		parsed, err := mysql.ParseDSN("/?" + u.RawQuery)
		if err != nil {
			return nil, nil, &URLError{fmt.Sprintf("%s %s: %s; see the options of github.com/go-sql-driver/mysql", role, Redact(u.String()), reason(err))}
		}
		cfg = parsed
	}
	port := u.Port()
	if port == "" {
		port = "3306"
	}
	cfg.Net, cfg.Addr, cfg.DBName = "tcp", net.JoinHostPort(u.Hostname(), port), name
	cfg.User = u.User.Username()
	cfg.Passwd, _ = u.User.Password()
	cfg.Logger = &mysql.NopLogger{} // stderr belongs to the command
	if cfg.Params == nil {
		cfg.Params = map[string]string{}
	}
	cfg.Params["autocommit"] = "1" // a server may have it off
	if cfg.Timeout == 0 {
		cfg.Timeout = 3 * time.Second
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, nil, &URLError{fmt.Sprintf("%s %s: %s", role, Redact(u.String()), reason(err))}
	}
	return sql.OpenDB(connector), []string{cfg.Addr}, nil
}

func openSQLiteDB(role string, u *url.URL) (*sql.DB, error) {
	path, err := sqliteFile(role, u)
	if err != nil {
		return nil, err
	}
	// Writers of several processes wait for one another instead of failing, and
	// a transaction takes the write lock at its beginning, where waiting is safe.
	dsn := &url.URL{Scheme: "file", Path: path, RawQuery: "_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_txlock=immediate"}
	return sql.Open("sqlite", dsn.String())
}
