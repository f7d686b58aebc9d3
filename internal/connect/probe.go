package connect

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
)

const (
	// Timeout limits the first request to a server.
	Timeout = 5 * time.Second

	diagnoseAfter   = 600 * time.Millisecond // a slower first request is diagnosed while it runs
	diagnoseTimeout = 4 * time.Second        // for a diagnosis after the request has failed
)

// A Server is what a URL claims to point to. The zero value disables diagnosis.
type Server struct {
	Kind  Kind
	TLS   bool     // the scheme selects TLS
	Addrs []string // host:port
}

// Probe calls ping, the first request to the server, with [Timeout]. If ping is slow or fails
// without a clear reason, Probe identifies what listens at the addresses. The error is a
// [*URLError] or wraps [piton.ErrUnavailable]; ping may return either kind to skip diagnosis.
func (t Target) Probe(ctx context.Context, want Server, ping func(context.Context) error) error {
	pingCtx, cancelPing := context.WithTimeout(ctx, Timeout)
	defer cancelPing()
	diagnosed := make(chan error, 1)
	timer := time.AfterFunc(diagnoseAfter, func() {
		err := t.diagnose(pingCtx, want)
		diagnosed <- err
		if err != nil && !errors.Is(err, errUnresponsive) && !isTimeout(err) {
			cancelPing() // some clients retry until the deadline even if nothing listens
		}
	})
	err := ping(pingCtx)
	diagnosing := !timer.Stop()
	switch {
	case err == nil, IsURLError(err), errors.Is(err, piton.ErrUnavailable):
		return err
	case refusalAdvice(err) != "", ctx.Err() != nil:
		return t.explain(err)
	}

	if !diagnosing {
		ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
		defer cancel()
		diagnosed <- t.diagnose(ctx, want)
	}
	switch diagnosis := <-diagnosed; {
	case IsURLError(diagnosis):
		return diagnosis
	case diagnosis != nil && ctx.Err() == nil:
		return t.explain(diagnosis)
	}
	return t.explain(err)
}

// diagnose returns a [*URLError] if any address has the wrong kind of server, nil if at least
// one has the right kind, and otherwise the reasons why none responds.
func (t Target) diagnose(ctx context.Context, want Server) error {
	kinds, errs := make([]Kind, len(want.Addrs)), make([]error, len(want.Addrs))
	var wg sync.WaitGroup
	for i, addr := range want.Addrs {
		wg.Go(func() { kinds[i], errs[i] = identify(ctx, addr) })
	}
	wg.Wait()
	wantKind := want.Kind
	if want.TLS {
		wantKind = kindTLS // identify stops at the handshake
	}
	var failures []string
	for i, addr := range want.Addrs {
		if errs[i] != nil {
			failures = append(failures, fmt.Sprintf("%s: %v", addr, errs[i]))
		} else if kinds[i] != wantKind {
			return t.wrongServerError(addr, kinds[i], want.Kind)
		}
	}
	switch {
	case len(failures) == 0, len(failures) < len(want.Addrs):
		return nil
	case len(failures) == 1:
		return errs[0]
	}
	return &summaryError{strings.Join(failures, "; "), errs}
}

func (t Target) wrongServerError(addr string, got, want Kind) error {
	base, _, _ := strings.Cut(t.Scheme(), "+")
	variant := strings.TrimPrefix(t.Scheme(), base) // such as "+cluster"
	switch {
	case got == want:
		return t.Errorf("the server does not use TLS; use %s%s://", strings.TrimSuffix(base, "s"), variant)
	case got == kindTLS && !want.isSQL: // SQL URLs select TLS with an option
		return t.Errorf("the server requires TLS; use %ss%s://", base, variant)
	}
	advice := "check the host and port"
	if got.scheme != "" && (t.Role == Coordinator || got.isSQL) {
		advice += fmt.Sprintf(", or use %s://%s", got.scheme, addr)
	}
	return t.Errorf("%s is %s, not %s; %s", addr, got.name, want.name, advice)
}

// explain describes a failed first request and suggests a fix.
func (t Target) explain(err error) error {
	problem, advice := "is unreachable", "check the address and that the server is running"
	switch refusal := refusalAdvice(err); {
	case refusal != "":
		problem, advice = "refused the request", refusal
	case Mentions(err, "tls:", "TLS", "x509:"):
		problem, advice = "refused the request", "check that both sides use TLS and the certificate is trusted"
	case errors.Is(err, errUnresponsive):
		advice = "check for a paused or overloaded server or proxy"
	case isTimeout(err):
		advice = "check for a firewall or proxy"
	}
	cause := strings.TrimRight(messageWithoutURL(err), ". \n")
	return Unavailable(err, "%s %s: %s; %s", t, problem, cause, advice)
}

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}
