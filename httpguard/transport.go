package httpguard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/ctxutil"
)

// Transport is an [http.RoundTripper] that adds [Header] to requests whose context belongs to a
// lease. It keeps a header set by the caller. After a redirect to another scheme or host, it
// removes the header.
//
// If the lease has ended, nothing is sent and the error wraps the cause, such as [piton.ErrLost]
// or [piton.ErrReleased]. If the request may have been sent but no response arrived, the error
// wraps [piton.ErrUnknown]. [http.Client.Timeout] discards that information, so use a context
// deadline instead.
type Transport struct {
	// Base sends the requests. If nil, http.DefaultTransport is used.
	Base http.RoundTripper

	// Hosts lists the hosts that receive the lease's fence, each as "host" or "host:port" exactly
	// as in the URL. If empty, every host receives it.
	Hosts []string
}

// RoundTrip implements [http.RoundTripper]. Use [CheckResponse] to interpret the response.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	base := t.Base
	if base == nil {
		base = http.DefaultTransport
	}
	f, leased := piton.FenceFromContext(req.Context())
	if _, set := req.Header[Header]; !leased && !set {
		return base.RoundTrip(req)
	}
	if err := leaseErr(req.Context()); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, fmt.Errorf("httpguard: %s %s was not sent: %w", req.Method, req.URL.Redacted(), err)
	}
	traced := withTrace(req.Context())
	out := req.Clone(traced)
	t.setHeader(out, f, leased)
	resp, err := base.RoundTrip(out)
	if err != nil {
		return nil, traced.wrapError(err)
	}
	return resp, nil
}

// CloseIdleConnections closes the idle connections of Base.
func (t *Transport) CloseIdleConnections() {
	(&http.Client{Transport: t.Base}).CloseIdleConnections()
}

// setHeader adds the fence to out, or removes one that http.Client copied across a redirect.
func (t *Transport) setHeader(out *http.Request, f piton.Fence, leased bool) {
	_, set := out.Header[Header]
	switch {
	case !isSameOrigin(out):
		out.Header.Del(Header)
	case leased && !set && t.allowsHost(out.URL.Host):
		if out.Header == nil {
			out.Header = http.Header{}
		}
		out.Header.Set(Header, f.String())
	}
}

func (t *Transport) allowsHost(host string) bool {
	matches := func(h string) bool { return strings.EqualFold(h, host) }
	return len(t.Hosts) == 0 || slices.ContainsFunc(t.Hosts, matches)
}

// isSameOrigin reports whether every redirect that led to r kept the scheme and host.
func isSameOrigin(r *http.Request) bool {
	for r.Response != nil {
		from := r.Response.Request
		if from == nil || !strings.EqualFold(from.URL.Scheme, r.URL.Scheme) ||
			!strings.EqualFold(from.URL.Host, r.URL.Host) {
			return false
		}
		r = from
	}
	return true
}

// leaseErr returns why ctx or its lease has ended, or nil. It checks the clock because timers may
// not have fired yet after a pause.
func leaseErr(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return ctxutil.WithCause(ctx, err)
	}
	if left, ok := piton.TimeLeft(ctx); ok && left <= 0 {
		f, _ := piton.FenceFromContext(ctx)
		return &piton.LostError{Lock: f.Lock, Token: f.Token, Holder: f.Holder, Reason: piton.ReasonExpired}
	}
	return nil
}

// tracedContext records whether a request obtained a connection.
type tracedContext struct {
	context.Context
	connRequested, connected atomic.Bool
}

func withTrace(ctx context.Context) *tracedContext {
	c := &tracedContext{}
	c.Context = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { c.connRequested.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { c.connected.Store(true) },
	})
	return c
}

// wrapError marks err as an unknown outcome, unless the transport tried to connect and failed. A
// transport that does not support httptrace may have sent the request.
func (c *tracedContext) wrapError(err error) error {
	err = ctxutil.WithCause(c, err)
	if c.connRequested.Load() && !c.connected.Load() {
		return err
	}
	return &noResponseError{err}
}

// noResponseError wraps piton.ErrUnknown and preserves the Timeout method that url.Error uses.
type noResponseError struct{ err error }

func (e *noResponseError) Error() string {
	return "httpguard: the request may or may not have been applied: " + e.err.Error()
}
func (e *noResponseError) Unwrap() []error { return []error{piton.ErrUnknown, e.err} }
func (e *noResponseError) Timeout() bool {
	var t interface{ Timeout() bool }
	return errors.As(e.err, &t) && t.Timeout()
}
