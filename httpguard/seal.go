package httpguard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/pitonlock/piton"
)

// SealHandler lets clients seal the service's storage with a PUT request that carries a fence.
// It responds with:
//
//   - 204 and the same header if the fence is now the high-water mark;
//   - 412 and [TypeStale] if the storage has a newer token, or the same one from another holder;
//   - 503 and [TypeUnknown] if guard failed, in which case a retry is safe;
//   - 405 for other methods, and the errors of [FromRequest] for a bad header.
//
// It does no authorization. To restrict which locks a client may seal, wrap it in middleware that
// calls [FromRequest].
func SealHandler(guard piton.Guard, opts ...Option) http.Handler {
	s := newSettings(opts)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPut {
			w.Header().Set("Allow", http.MethodPut)
			http.Error(w, http.StatusText(http.StatusMethodNotAllowed), http.StatusMethodNotAllowed)
			return
		}
		f, err := FromRequest(r)
		var problem *Problem
		if errors.As(err, &problem) {
			problem.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.timeout)
		defer cancel()
		err = guard.Seal(ctx, f)
		if err == nil {
			w.Header().Set(Header, f.String())
			w.Header().Set("Cache-Control", "no-store")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		s.sealProblem(r, f, err).ServeHTTP(w, r)
	})
}

func (s *settings) sealProblem(r *http.Request, f piton.Fence, err error) *Problem {
	if p := rejectionProblem(f, err); p != nil && p.Type == TypeStale && !errors.Is(err, piton.ErrUnknown) {
		return p
	}
	s.logger.ErrorContext(r.Context(), "seal failed", "lock", f.Lock, "token", int64(f.Token), "err", err)
	return newProblem(TypeUnknown, http.StatusServiceUnavailable,
		"The seal may have been recorded; it is safe to retry.", f)
}

// Guard seals a service that has a [SealHandler]. It implements [piton.Guard] and is
// safe for concurrent use.
type Guard struct {
	client http.Client
	url    string
}

var _ piton.Guard = (*Guard)(nil)

// NewGuard returns a guard for the [SealHandler] at address, an http or https URL. A nil client
// means [http.DefaultClient]. NewGuard sends no request. The guard never follows redirects, which
// could leak the fence to another service.
func NewGuard(client *http.Client, address string) (*Guard, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, fmt.Errorf("httpguard: invalid seal URL: %w", err)
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("httpguard: invalid seal URL %q; want http(s)://HOST/PATH", u.Redacted())
	}
	if client == nil {
		client = http.DefaultClient
	}
	g := &Guard{client: *client, url: address}
	g.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return g, nil
}

// Seal raises the service's high-water mark for f.Lock to f. If f is stale, it returns a
// *[piton.StaleError] with an empty Mark.Holder, which the service does not disclose. After any
// other error, including cancellation, the seal may have been recorded and a retry is safe.
func (g *Guard) Seal(ctx context.Context, f piton.Fence) error {
	if err := validate(f); err != nil {
		return err
	}
	traced := withTrace(ctx)
	req, err := http.NewRequestWithContext(traced, http.MethodPut, g.url, http.NoBody)
	if err != nil {
		return sealError(f, err)
	}
	req.Header.Set(Header, f.String())
	resp, err := g.client.Do(req)
	if err != nil {
		return sealError(f, traced.wrapError(err))
	}
	defer func() {
		_, _ = io.CopyN(io.Discard, resp.Body, maxProblemBytes) // allows connection reuse
		_ = resp.Body.Close()
	}()
	// A proxy or catch-all route can also return 2xx. Only a SealHandler echoes the fence.
	mark, err := piton.ParseFence(resp.Header.Get(Header))
	if resp.StatusCode == http.StatusNoContent && err == nil && mark == f {
		return nil
	}
	problem := CheckResponse(resp)
	var stale *piton.StaleError
	switch {
	case errors.As(problem, &stale):
		return stale
	case problem != nil:
		return sealError(f, problem)
	}
	return sealError(f, fmt.Errorf("response %s is not from a SealHandler; check the URL", resp.Status))
}

func sealError(f piton.Fence, err error) error {
	return fmt.Errorf("httpguard: seal of %q with token %d: %w", f.Lock, f.Token, err)
}
