package cli

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"
)

// checkTimeout refuses a --timeout that nothing could keep.
func checkTimeout(d time.Duration) error {
	if d > 0 {
		return nil
	}
	return &exitError{exitUsage, fmt.Sprintf("--timeout %v is not positive; write how long the server may be silent, as --timeout 30s", d)}
}

// errSilent ends the wait for a database server that has stopped answering.
var errSilent = errors.New("the server has stopped answering")

// whileItAnswers returns a context that ends when the server of db is silent for timeout.
// A statement may take as long as it likes, and nothing comes from its connection until it
// ends: so the server is asked beside it, on connections of their own. stop ends that.
func whileItAnswers(ctx context.Context, db *sql.DB, timeout time.Duration) (answering context.Context, stop func()) {
	answering, cancel := context.WithCancelCause(ctx)
	go func() {
		last := time.Now()
		again := time.NewTicker(max(timeout/3, time.Millisecond))
		defer again.Stop()
		for {
			select {
			case <-answering.Done():
				return
			case <-again.C:
			}
			asking, done := context.WithDeadline(answering, last.Add(timeout))
			err := greet(asking, db)
			done()
			switch {
			case !silent(err):
				last = time.Now()
			case time.Since(last) >= timeout:
				cancel(fmt.Errorf("%w for %v", errSilent, timeout))
			}
		}
	}()
	return answering, func() { cancel(nil) }
}

// greet opens a connection and closes it. It sends no statement, which a pooler might have
// wait for the one that is running.
func greet(ctx context.Context, db *sql.DB) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // or the next one would be no new one
	_ = conn.Close()
	return nil
}

// silent tells whether nobody has answered; a refusal is an answer.
func silent(err error) bool {
	var slow interface{ Timeout() bool }
	return errors.As(err, &slow) && slow.Timeout() || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.EHOSTUNREACH)
}

// impatient is a transport for a single request, whose connection fails when the other
// side is silent for timeout.
func impatient(timeout time.Duration) *http.Transport {
	dialer := &net.Dialer{Timeout: timeout}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSHandshakeTimeout: timeout,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &impatientConn{conn, timeout}, nil
		},
	}
}

// impatientConn counts only while something is waited for: not while nobody reads.
type impatientConn struct {
	net.Conn
	timeout time.Duration
}

func (c *impatientConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Write writes piece by piece, and each of them is a sign of life.
func (c *impatientConn) Write(b []byte) (written int, err error) {
	const piece = 64 << 10
	for {
		if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:min(written+piece, len(b))])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}
