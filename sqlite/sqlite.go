// Package sqlite registers the sqlite URL scheme with [github.com/pitonlock/piton/backend], for
// coordinators, guards and storage:
//
//	import _ "github.com/pitonlock/piton/sqlite"
//
// A URL has the form sqlite:///absolute/path.db and takes no options. The directory must exist.
// To open a coordinator by file name, use [sqlitelock.Open] instead.
package sqlite

import (
	"context"
	"database/sql"
	"net/url"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/pitonlock/piton/internal/sqlerr"
	"github.com/pitonlock/piton/sqlguard"
	"github.com/pitonlock/piton/sqlite/sqlitelock"
	_ "modernc.org/sqlite" // registers the database/sql driver
)

// SQLite result codes.
const (
	codeFull         = 13
	codeNotADatabase = 26
)

func init() {
	connect.Register(connect.Backend{
		Name:              "SQLite",
		Schemes:           []string{"sqlite"},
		Example:           "sqlite:///PATH",
		OpenCoordinator:   openCoordinator,
		Profile:           connect.Profile{TradeOff: "locking across machines"},
		OpenDB:            openDB,
		Dialect:           sqlguard.SQLite,
		BlockedSealAdvice: "stop the program that has the file open (fuser shows it)",
		Advice:            advice,
		RequireExisting:   requireExisting,
	})
}

func openCoordinator(_ context.Context, t connect.Target) (connect.Conn, error) {
	path, err := creatablePath(t)
	if err != nil {
		return connect.Conn{}, err
	}
	c, err := sqlitelock.Open(path)
	if err != nil {
		return connect.Conn{}, connect.Unavailable(err, "%s cannot be opened: %v", t, err)
	}
	return connect.Conn{
		Coordinator: c,
		Close:       c.Close,
		Purge:       func(ctx context.Context, prefix string) error { return purge(ctx, t, prefix) },
	}, nil
}

func openDB(ctx context.Context, t connect.Target) (*sql.DB, error) {
	path, err := creatablePath(t)
	if err != nil {
		return nil, err
	}
	// Writers wait for each other. They take the write lock at BEGIN, where that cannot deadlock.
	options := "_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_txlock=immediate"
	if t.Inspect {
		options = "_pragma=busy_timeout(5000)&mode=ro"
	}
	db, err := sql.Open("sqlite", (&url.URL{Scheme: "file", Path: path, RawQuery: options}).String())
	if err != nil {
		return nil, err
	}
	err = t.Probe(ctx, connect.Server{}, func(ctx context.Context) error {
		err := db.PingContext(ctx)
		if sqlerr.SQLite(err) == codeNotADatabase {
			return connect.Unavailable(err, "%s cannot be opened: %v; use a SQLite database or a new file", t, err)
		}
		return err
	})
	if err != nil {
		_ = db.Close()
		return nil, err
	}
	return db, nil
}

// purge deletes the rows of test locks. Deleting a row raises the token floor of all locks, so
// purge restores it: a conformance test requests tokens near the maximum.
func purge(ctx context.Context, t connect.Target, prefix string) error {
	db, err := openDB(ctx, t)
	if err != nil {
		return err
	}
	defer db.Close()
	tx, err := db.BeginTx(ctx, nil) // takes the write lock
	if err != nil {
		return err
	}
	defer tx.Rollback()
	var floor int64
	if err := tx.QueryRowContext(ctx, "SELECT token FROM piton_floor").Scan(&floor); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, connect.PurgeStatement("lock", prefix)); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE piton_floor SET token = ?", floor); err != nil {
		return err
	}
	return tx.Commit()
}

func advice(err error) string {
	if sqlerr.SQLite(err) == codeFull {
		return connect.AdviceDiskFull
	}
	return ""
}
