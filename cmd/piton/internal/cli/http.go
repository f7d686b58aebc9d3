package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/cmd/piton/internal/backend"
	"github.com/pitonlock/piton/httpguard"
)

type httpCmd struct {
	Fence         string        `env:"PITON_FENCE" placeholder:"FENCE" help:"The fence. Default: that of the piton run around this command."`
	Header        []string      `short:"H" sep:"none" placeholder:"HEADER" help:"A header, as Content-Type: application/json. May be repeated."`
	Authorization string        `env:"PITON_AUTHORIZATION" placeholder:"VALUE" help:"The header Authorization, as Bearer and a token. Better given by the variable, since others can read the command line."`
	Data          *string       `short:"d" placeholder:"TEXT" help:"The body."`
	File          *string       `short:"f" placeholder:"FILE" help:"Read the body from this file; - is the standard input."`
	Timeout       time.Duration `env:"PITON_TIMEOUT" default:"30s" placeholder:"DURATION" help:"How long the service may be silent before and within its answer. Default ${default}."`
	Method        string        `arg:"" help:"GET, PUT, POST, PATCH, DELETE or another one."`
	URL           string        `arg:"" name:"url" help:"https://HOST/PATH."`
}

func (httpCmd) Help() string {
	return `For scripts under piton run: a request that shows the fence, in the header Fencing-Token, to a service that
refuses stale holders (package httpguard). The service has to be a --guard of the piton run, which seals it:

    piton run --guard https://billing.example/fence invoices/7 -- ./job.sh

and in job.sh:

    piton http GET https://billing.example/invoices/7 > invoice.json
    piton http PUT https://billing.example/invoices/7 -H 'Content-Type: application/json' -d '{"paid":true}'
    make-invoice | piton http POST https://billing.example/invoices -f - || exit

The body of the answer is printed, also that of an error of the service's own. Redirections are not followed.

Exit codes: 0 an answer below 400; 1 an answer of the service's own of 400 or above, or that it is elsewhere;
64 usage, and a fence that the service does not want; 69 no answer, nothing was carried out, send it again;
74 unknown: it may have been carried out, look before you repeat it; 77 refused, another holder has followed;
128+n signal n.`
}

// Run sends the request and prints the answer.
func (c *httpCmd) Run(ctx context.Context) error {
	f, err := shownFence(c.Fence)
	if err == nil {
		err = checkTimeout(c.Timeout)
	}
	if err != nil {
		return err
	}
	req, err := c.request(ctx)
	if err != nil {
		return err
	}
	req.Header.Set(httpguard.Header, f.String())
	client := &http.Client{
		Transport:     &httpguard.Transport{Base: impatient(c.Timeout)},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(req)
	if err != nil {
		return c.unanswered(ctx, err)
	}
	defer resp.Body.Close()
	if err := c.refused(resp); err != nil {
		return err
	}
	if _, err := io.Copy(os.Stdout, resp.Body); err != nil {
		return &exitError{exitUnknown, fmt.Sprintf("%s: the answer, %s, was cut off: %v", c.what(), resp.Status, err)}
	}
	switch elsewhere := resp.Header.Get("Location"); {
	case resp.StatusCode >= 400:
		return &exitError{1, fmt.Sprintf("%s: %s", c.what(), resp.Status)}
	case resp.StatusCode >= 300 && elsewhere != "" && resp.StatusCode != http.StatusSeeOther:
		return &exitError{1, fmt.Sprintf("%s: %s: write %s", c.what(), resp.Status, backend.Redact(elsewhere))}
	}
	return nil
}

func (c *httpCmd) what() string { return strings.ToUpper(c.Method) + " " + backend.Redact(c.URL) }

// request reads everything that it needs before anything is sent.
func (c *httpCmd) request(ctx context.Context) (*http.Request, error) {
	usage := func(format string, args ...any) error { return &exitError{exitUsage, fmt.Sprintf(format, args...)} }
	if first, err := url.Parse(c.Method); err == nil && first.Host != "" {
		return nil, usage("the method comes first; write piton http %s %s", strings.ToUpper(backend.Redact(c.URL)), backend.Redact(c.Method))
	}
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, usage("%s is no address of a service; write piton http %s https://HOST/PATH", backend.Redact(c.URL), strings.ToUpper(c.Method))
	}
	var body []byte
	switch {
	case c.Data != nil && c.File != nil:
		return nil, usage("--data and --file contradict each other; write one of them")
	case c.Data != nil:
		body = []byte(*c.Data)
	case c.File != nil:
		if body, err = readFile(*c.File); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, strings.ToUpper(c.Method), c.URL, bytes.NewReader(body))
	if err != nil {
		return nil, usage("%q is no method of HTTP; write piton http GET %s", c.Method, backend.Redact(c.URL))
	}
	if c.Authorization != "" {
		req.Header.Set("Authorization", c.Authorization)
	}
	for _, header := range c.Header {
		name, value, ok := strings.Cut(header, ":")
		switch name = http.CanonicalHeaderKey(strings.TrimSpace(name)); {
		case !ok || name == "":
			return nil, usage("the header %q has no colon; write 'NAME: VALUE'", header)
		case name == httpguard.Header:
			return nil, usage("the header %s is piton's own; write --fence", name)
		case name == "Host":
			req.Host = strings.TrimSpace(value)
		default:
			req.Header.Add(name, strings.TrimSpace(value))
		}
	}
	return req, nil
}

// unanswered tells a request that was not sent from one whose answer is missing.
func (c *httpCmd) unanswered(ctx context.Context, err error) error {
	var inner *url.Error
	if errors.As(err, &inner) {
		err = inner.Err // without the address, which is said already
	}
	text := backend.Scrub(err, c.URL).Error()
	unknown := errors.Is(err, piton.ErrUnknown)
	if silent(err) {
		text = fmt.Sprintf("no answer for %v", c.Timeout)
		if unknown {
			text += "; the request may have been carried out or not"
		}
	}
	switch {
	case ctx.Err() != nil && unknown:
		return interrupted(ctx, "; the request may have been carried out or not")
	case ctx.Err() != nil:
		return interrupted(ctx, "")
	case unknown:
		return &exitError{exitUnknown, c.what() + ": " + text}
	}
	return &exitError{exitUnavailable, fmt.Sprintf("%s: nothing was sent: %s", c.what(), text)}
}

// refused is what the service says about the fence, or about the request as a whole; nil
// for answers of its own.
func (c *httpCmd) refused(resp *http.Response) error {
	err := httpguard.CheckResponse(resp)
	var stale *piton.StaleError
	var problem *httpguard.Problem
	switch {
	case err == nil:
		return nil
	case errors.As(err, &stale):
		return &exitError{exitRefused, fmt.Sprintf("%s: %v; nothing was carried out", c.what(), stale)}
	case errors.Is(err, piton.ErrNotSealed):
		return &exitError{exitUsage, c.what() + ": the service has not recorded this fence; either the address of its seal is no --guard of the piton run, or its storage has lost its newest commits: start the job again"}
	case errors.Is(err, piton.ErrUnknown):
		return &exitError{exitUnknown, c.what() + ": " + err.Error()}
	case errors.As(err, &problem) && problem.Type != httpguard.TypeRolledBack:
		return &exitError{exitUsage, c.what() + ": " + err.Error()}
	case resp.StatusCode < 500: // which would be so again
		return &exitError{1, c.what() + ": " + err.Error()}
	}
	return &exitError{exitUnavailable, c.what() + ": " + err.Error()}
}
