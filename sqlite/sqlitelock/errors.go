package sqlitelock

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
	"github.com/pitonlock/piton/internal/sqlerr"
	sqlite3 "modernc.org/sqlite/lib"
)

const busyTimeout = 10 * time.Second

// retryWhileBusy repeats try while another process has the file locked, until ctx ends or
// busyTimeout passes. SQLite's own busy handler would not honor cancellation.
func retryWhileBusy(ctx context.Context, try func() error) error {
	err := try()
	if !isBusy(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, busyTimeout)
	defer cancel()
	for pause := 200 * time.Microsecond; isBusy(err); pause = min(2*pause, 10*time.Millisecond) {
		if ctxutil.Sleep(ctx, pause/2+rand.N(pause)) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
		err = try()
	}
	return err
}

func isBusy(err error) bool {
	switch sqlerr.SQLite(err) {
	case sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED, sqlite3.SQLITE_PROTOCOL:
		return true
	}
	return false
}

// fileError wraps a failure to use the file. Unless the call was canceled or failed to commit, the
// result wraps [piton.ErrUnavailable].
func fileError(path string, err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, piton.ErrUnknown) {
		return fmt.Errorf("sqlitelock: %s: %w", path, err)
	}
	if hint := hintFor(err); hint != "" {
		err = fmt.Errorf("%s: %w", hint, err)
	}
	return fmt.Errorf("sqlitelock: %s: %w: %w", path, piton.ErrUnavailable, err)
}

func hintFor(err error) string {
	if isBusy(err) {
		return "another process has the file locked; find it with fuser"
	}
	switch sqlerr.SQLite(err) {
	case sqlite3.SQLITE_NOTADB:
		return "the file is not a SQLite database; use another path"
	case sqlite3.SQLITE_CORRUPT:
		return "the file is damaged; stop its users, then remove it with its -wal and -shm files"
	case sqlite3.SQLITE_READONLY, sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_PERM, sqlite3.SQLITE_AUTH:
		return "the file, its -wal and -shm files and their directory must be writable"
	}
	return ""
}
