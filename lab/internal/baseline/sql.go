package baseline

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"time"

	"github.com/pitonlock/piton/lab/internal/store"
	"github.com/pitonlock/piton/lab/internal/sys"
	"github.com/pitonlock/piton/sqlguard"
)

//go:embed lock.sql
var lockSQL string

// A sqlServer keeps locks in a table of PostgreSQL, MySQL, MariaDB or SQLite.
type sqlServer struct {
	db      *sql.DB
	dialect sqlguard.Dialect
	sql     map[string]string
}

func newSQLServer(db *sql.DB, d sqlguard.Dialect, prefix string) *sqlServer {
	return &sqlServer{db: db, dialect: d, sql: store.Statements(lockSQL, prefix, d)}
}

func (s *sqlServer) Close() error          { return s.db.Close() }
func (s *sqlServer) Lock(name string) Lock { return sqlLock{s, name} }

func (s *sqlServer) Delete(ctx context.Context, name string) error {
	return s.exec(ctx, "delete", name)
}

func (s *sqlServer) exec(ctx context.Context, statement string, args ...any) error {
	_, err := s.db.ExecContext(ctx, s.sql[statement], args...)
	return err
}

// IsBlocked reports whether server is a SQLite file that stays write-locked for a second.
func IsBlocked(ctx context.Context, server Server) bool {
	s, ok := server.(*sqlServer)
	if !ok || s.dialect != sqlguard.SQLite {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return s.Delete(ctx, "probe") != nil
}

// now returns milliseconds on a clock that all workers share.
func (s *sqlServer) now(ctx context.Context) (ms int64, err error) {
	if s.dialect != sqlguard.SQLite {
		err = s.db.QueryRowContext(ctx, s.sql["now-"+s.dialect.String()]).Scan(&ms)
		return ms, err
	}
	return sys.Monotonic().Milliseconds(), nil
}

type sqlLock struct {
	*sqlServer
	name string
}

// update runs a statement and reports whether it changed a row.
func (l sqlLock) update(ctx context.Context, statement string, args ...any) (bool, error) {
	res, err := l.db.ExecContext(ctx, l.sql[statement], args...)
	if err != nil {
		return false, err
	}
	n, err := res.RowsAffected()
	return n > 0, err
}

func (l sqlLock) TryAcquire(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	if err := l.exec(ctx, "add-"+l.dialect.String(), l.name); err != nil {
		return false, err
	}
	now, err := l.now(ctx)
	if err != nil {
		return false, err
	}
	return l.update(ctx, "acquire", owner, now+ttl.Milliseconds(), l.name, now)
}

func (l sqlLock) NextToken(ctx context.Context) (n int64, err error) {
	tx, err := l.db.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	if _, err = tx.ExecContext(ctx, l.sql["increment"], l.name); err == nil {
		err = tx.QueryRowContext(ctx, l.sql["counter"], l.name).Scan(&n)
	}
	if err != nil {
		return 0, errors.Join(err, tx.Rollback())
	}
	return n, tx.Commit()
}

func (l sqlLock) Renew(ctx context.Context, owner string, ttl time.Duration) (bool, error) {
	now, err := l.now(ctx)
	if err != nil {
		return false, err
	}
	return l.update(ctx, "renew", now+ttl.Milliseconds(), l.name, owner, now)
}

func (l sqlLock) Release(ctx context.Context, owner string) error {
	return l.exec(ctx, "release", l.name, owner)
}
