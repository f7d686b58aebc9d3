package sqlscript

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"
)

// ErrUnresponsive means that the server did not respond to new connections for [Script.Timeout].
var ErrUnresponsive = errors.New("the server has not responded")

// withLivenessProbe returns a context that is canceled once the server has been unresponsive for
// timeout. A slow statement and a dead server look the same on the statement's own connection, so
// the probe opens separate ones.
func withLivenessProbe(
	ctx context.Context, db *sql.DB, timeout time.Duration,
) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		lastResponse := time.Now()
		ticker := time.NewTicker(max(timeout/3, time.Millisecond))
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			if responds(ctx, db, lastResponse.Add(timeout)) {
				lastResponse = time.Now()
			} else if time.Since(lastResponse) >= timeout {
				cancel(fmt.Errorf("%w for %v", ErrUnresponsive, timeout))
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// responds reports whether the server accepts or refuses a new connection before deadline.
// It sends no statement, which a pooler might queue behind the running one.
func responds(ctx context.Context, db *sql.DB, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	conn, err := db.Conn(ctx)
	if err != nil {
		netErr, ok := errors.AsType[net.Error](err)
		timedOut := ok && netErr.Timeout() || errors.Is(err, context.DeadlineExceeded)
		return !timedOut && !errors.Is(err, syscall.EHOSTUNREACH)
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // keep it out of the pool
	_ = conn.Close()
	return true
}
