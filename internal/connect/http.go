package connect

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
)

const (
	// sealTimeout exceeds the default time that a service waits for earlier holders' transactions.
	sealTimeout = 40 * time.Second
	sealAdvice  = "use the URL of the seal endpoint (httpguard.SealHandler)"
)

func init() {
	Register(Backend{
		Name:      "HTTP",
		Schemes:   []string{"http", "https"},
		Example:   "https://HOST/PATH",
		OpenGuard: openHTTPGuard,
	})
}

// IsHTTP reports whether url names an HTTP service.
func IsHTTP(url string) bool {
	scheme := Target{URL: url}.Scheme()
	return scheme == "http" || scheme == "https"
}

func openHTTPGuard(ctx context.Context, t Target) (piton.Guard, func() error, error) {
	guard, err := httpguard.NewGuard(&http.Client{Timeout: sealTimeout}, t.URL)
	if err != nil {
		return nil, nil, t.Errorf("the host is missing; %s", sealAdvice)
	}
	server := Server{Kind: kindHTTP, TLS: t.Scheme() == "https"}
	port := "80"
	if server.TLS {
		port = "443"
	}
	if _, server.Addrs, err = t.ParseHosts(port); err != nil {
		return nil, nil, err
	}
	g := httpGuard{guard, t}
	if err := t.Probe(ctx, server, g.ping); err != nil {
		return nil, nil, err
	}
	return g, func() error { return nil }, nil
}

// httpGuard reports a URL that is not a seal endpoint as a [*URLError].
type httpGuard struct {
	piton.Guard
	target Target
}

// ping checks that the endpoint exists, without sealing anything.
func (g httpGuard) ping(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, g.target.URL, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return g.target.Errorf("not found; %s", sealAdvice)
	}
	return nil
}

func (g httpGuard) Seal(ctx context.Context, f piton.Fence) error {
	err := g.Guard.Seal(ctx, f)
	// Only guarded endpoints respond with these problem types.
	problem, ok := errors.AsType[*httpguard.Problem](err)
	if ok && (problem.Type == httpguard.TypeNotSealed || problem.Type == httpguard.TypeWrongLock) {
		return g.target.Errorf("this endpoint requires a sealed fence; %s", sealAdvice)
	}
	return err
}
