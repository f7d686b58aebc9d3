package e2e

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/internal/faultproxy"
)

// If the service loses the response to COMMIT, its client gets an unknown outcome.
func TestLongHTTPGuardCommitResponseLost(t *testing.T) {
	eachInParallel(t, serverGuards, func(t *testing.T, b sqlBackend, dsn string, s *sqlStore) {
		proxied, p := b.openProxied(t, dsn)
		f := fence("lost", 1, "a")
		must(t, s.Seal(t.Context(), f))
		faultAtCommit(p, faultproxy.ToClient, faultproxy.Reset)
		server := httptest.NewServer(httpguard.Handler(
			func(*http.Request) string { return f.Lock }, proxied.Tx,
			func(w http.ResponseWriter, r *http.Request, tx *sql.Tx) error {
				w.WriteHeader(http.StatusOK)
				return numbers{tx, b.dialect}.Write(r.Context(), "k", 9)
			}))
		defer server.Close()
		err := guardedPut(t, server, f)
		var problem *httpguard.Problem
		if !errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) || !errors.As(err, &problem) || problem.Status != http.StatusInternalServerError {
			t.Errorf("the client got %v; want a problem that is unknown", err)
		}
		p.Heal()
		eventually(t, func() bool { return s.value(t, "k") == 9 }, "the transaction did not commit")
	})
}

// guardedPut sends a request under f and returns the result of CheckResponse.
func guardedPut(t *testing.T, server *httptest.Server, f piton.Fence) error {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, server.URL, strings.NewReader("{}"))
	must(t, err)
	req.Header.Set(httpguard.Header, f.String())
	resp, err := server.Client().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return httpguard.CheckResponse(resp)
}

// A handler that ignores its context blocks the next holder only until the timeout.
func TestLongHTTPGuardHandlerHangs(t *testing.T) {
	eachInParallel(t, guardBackends, func(t *testing.T, b sqlBackend, _ string, s *sqlStore) {
		f, next := fence("hangs", 1, "a"), fence("hangs", 2, "b")
		must(t, s.Seal(t.Context(), f))
		inside, proceed := make(chan struct{}), make(chan struct{})
		server := httptest.NewServer(httpguard.Handler(
			func(*http.Request) string { return f.Lock }, s.Tx,
			func(w http.ResponseWriter, _ *http.Request, tx *sql.Tx) error {
				if _, err := (numbers{tx, b.dialect}).Read(t.Context(), "k"); err != nil { // pgxguard begins with the first statement
					return err
				}
				close(inside)
				<-proceed
				_ = numbers{tx, b.dialect}.Write(t.Context(), "k", 9)
				w.WriteHeader(http.StatusOK)
				return nil
			}, httpguard.WithTimeout(5*time.Second)))
		defer server.Close()
		result := make(chan error, 1)
		go func() { result <- guardedPut(t, server, f) }()
		select {
		case <-inside:
		case err := <-result:
			t.Fatalf("the request ended early: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // below the default timeout
		defer cancel()
		if err := s.Seal(ctx, next); err != nil {
			t.Errorf("the next holder's seal: %v", err)
		}
		close(proceed)
		err := <-result
		var problem *httpguard.Problem
		if !errors.As(err, &problem) || problem.Type != httpguard.TypeRolledBack || problem.Status != http.StatusServiceUnavailable {
			t.Errorf("the late request got %v; want 503, rolled back", err)
		}
		if v := s.value(t, "k"); v != 0 {
			t.Errorf("the late handler wrote %d", v)
		}
		if err := guardedPut(t, server, f); !errors.Is(err, piton.ErrStale) {
			t.Errorf("the next request of the old holder: %v", err)
		}
	})
}
