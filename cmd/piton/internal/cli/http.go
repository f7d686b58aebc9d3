package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/cmd/piton/internal/httptimeout"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/internal/redact"
)

type httpCmd struct {
	fenceFlag
	Header        []string      `short:"H" sep:"none" placeholder:"HEADER" help:"Request header, as NAME: VALUE. Repeatable."`
	Authorization string        `env:"PITON_AUTHORIZATION" placeholder:"VALUE" help:"Authorization header. Prefer the variable: other users can read the command line."`
	Data          *string       `short:"d" placeholder:"TEXT" help:"Request body."`
	File          *string       `short:"f" placeholder:"FILE" help:"Read the body from a file, or - for stdin."`
	Timeout       time.Duration `env:"PITON_TIMEOUT" default:"30s" placeholder:"DUR" help:"Give up if the service is unresponsive this long. Default: ${default}."`
	Method        string        `arg:"" help:"HTTP method, like GET or PUT."`
	URL           string        `arg:"" name:"url" help:"Request URL."`
}

func (httpCmd) Help() string {
	return `For scripts under "piton run --guard SERVICE". Sends the Fencing-Token header to a
service that uses httpguard and prints the response body. Redirects are not followed.

    piton http PUT https://billing.example/invoices/7 -d '{"paid":true}'

Exit codes: 0 success; 1 error status or redirect; 64 usage, wrong lock, or
service not sealed; 69 not applied, safe to retry; 74 may have been applied, so
check before retrying; 77 fence rejected; 128+n signal n.`
}

// Run sends the request and prints the response body.
func (c *httpCmd) Run(ctx context.Context) error {
	f, err := c.parseFence()
	if err != nil {
		return err
	}
	if err := validateTimeout(c.Timeout); err != nil {
		return err
	}
	req, err := c.newRequest(ctx)
	if err != nil {
		return err
	}
	req.Header.Set(httpguard.Header, f.String())
	client := &http.Client{
		Transport: &httpguard.Transport{Base: httptimeout.NewTransport(c.Timeout)},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	resp, err := client.Do(req)
	if err != nil {
		return c.transportError(ctx, err)
	}
	defer resp.Body.Close()
	if err := c.guardError(resp); err != nil {
		return err
	}
	if _, err := io.Copy(os.Stdout, resp.Body); err != nil {
		return c.exitf(exitUnknown, "the response (%s) was cut off: %v", resp.Status, err)
	}
	switch location := resp.Header.Get("Location"); {
	case resp.StatusCode >= 400:
		return c.exitf(exitFailure, "%s", resp.Status)
	case resp.StatusCode >= 300 && location != "" && resp.StatusCode != http.StatusSeeOther:
		return c.exitf(exitFailure, "%s: use %s", resp.Status, backend.Redact(location))
	}
	return nil
}

// exitf prefixes the message with the request's method and URL.
func (c *httpCmd) exitf(code int, format string, args ...any) error {
	return exitf(code, "%s %s: %s",
		strings.ToUpper(c.Method), backend.Redact(c.URL), fmt.Sprintf(format, args...))
}

// newRequest builds the request. It reads the whole body first, so a read error sends nothing.
func (c *httpCmd) newRequest(ctx context.Context) (*http.Request, error) {
	if first, err := url.Parse(c.Method); err == nil && first.Host != "" {
		return nil, usagef("the method comes first; use piton http %s %s",
			strings.ToUpper(backend.Redact(c.URL)), backend.Redact(c.Method))
	}
	method := strings.ToUpper(c.Method)
	u, err := url.Parse(c.URL)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" {
		return nil, usagef("%s is not an HTTP URL; use piton http %s https://HOST/PATH",
			backend.Redact(c.URL), method)
	}
	var body []byte
	switch {
	case c.Data != nil && c.File != nil:
		return nil, usagef("--data and --file cannot be combined")
	case c.Data != nil:
		body = []byte(*c.Data)
	case c.File != nil:
		if body, err = readFile(*c.File); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.URL, bytes.NewReader(body))
	if err != nil {
		return nil, usagef("%q is not an HTTP method", c.Method)
	}
	if c.Authorization != "" {
		req.Header.Set("Authorization", c.Authorization)
	}
	for _, header := range c.Header {
		name, value, ok := strings.Cut(header, ":")
		switch name = http.CanonicalHeaderKey(strings.TrimSpace(name)); {
		case !ok || name == "":
			return nil, usagef("invalid header %q; use 'NAME: VALUE'", header)
		case name == httpguard.Header:
			return nil, usagef("header %s is set by piton; use --fence", name)
		case name == "Host":
			req.Host = strings.TrimSpace(value)
		default:
			req.Header.Add(name, strings.TrimSpace(value))
		}
	}
	return req, nil
}

// transportError distinguishes a request that was never sent from one that got no response.
func (c *httpCmd) transportError(ctx context.Context, err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err // c.exitf adds the URL
	}
	sent := errors.Is(err, piton.ErrUnknown)
	var caveat string
	if sent {
		caveat = "; the request may have been applied"
	}
	text := redact.Error(err, c.URL).Error()
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		text = fmt.Sprintf("no response for %v%s", c.Timeout, caveat)
	}
	switch {
	case ctx.Err() != nil:
		return interrupted(ctx, caveat)
	case sent:
		return c.exitf(exitUnknown, "%s", text)
	}
	return c.exitf(exitUnavailable, "nothing was sent: %s", text)
}

// guardError assigns an exit code to an error response from the service's guard. It returns nil
// if the response came from the application.
func (c *httpCmd) guardError(resp *http.Response) error {
	err := httpguard.CheckResponse(resp)
	var stale *piton.StaleError
	var problem *httpguard.Problem
	switch {
	case err == nil:
		return nil
	case errors.As(err, &stale):
		return c.exitf(exitRejected, "%v; nothing was applied", stale)
	case errors.Is(err, piton.ErrNotSealed):
		return c.exitf(exitUsage, "the service has not recorded the fence; pass its seal URL "+
			"to piton run as --guard, or restart the job if it lost recent commits")
	case errors.Is(err, piton.ErrUnknown):
		return c.exitf(exitUnknown, "%v", err)
	case errors.As(err, &problem) && problem.Type != httpguard.TypeRolledBack:
		return c.exitf(exitUsage, "%v", err)
	case resp.StatusCode < 500: // a retry would fail again
		return c.exitf(exitFailure, "%v", err)
	}
	return c.exitf(exitUnavailable, "%v", err)
}
