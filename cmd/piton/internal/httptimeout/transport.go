// Package httptimeout provides an HTTP transport that times out on inactivity. Unlike
// http.Client.Timeout, it lets a transfer take any time as long as it makes progress.
package httptimeout

import (
	"context"
	"net"
	"net/http"
	"time"
)

// NewTransport returns a transport on which a dial, read or write fails after blocking for timeout.
func NewTransport(timeout time.Duration) *http.Transport {
	dialer := &net.Dialer{Timeout: timeout}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSHandshakeTimeout: timeout,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &timeoutConn{conn, timeout}, nil
		},
	}
}

// A timeoutConn sets a new deadline for each read and write.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c *timeoutConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Write sends b in chunks. Each chunk also extends the deadline of the pending read, since the
// response cannot be expected while the request is still being sent.
func (c *timeoutConn) Write(b []byte) (written int, err error) {
	const chunkSize = 64 << 10
	for {
		if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:min(written+chunkSize, len(b))])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}
