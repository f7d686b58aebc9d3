package httpguard_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
)

// store is a guarded storage in memory. An open transaction blocks seals.
type store struct {
	marking sync.RWMutex
	marks   map[string]piton.Fence

	mu       sync.Mutex
	values   map[string]string
	begun    int
	onBegin  func(ctx context.Context) error
	onCommit func() error // an error fails the commit
	late     error        // returned by Tx after a successful commit
	tries    int          // number of times that Tx rolls back and retries
}

type memTx struct {
	*store
	writes map[string]string
}

func newStore(marks ...piton.Fence) *store {
	s := &store{marks: map[string]piton.Fence{}, values: map[string]string{}}
	for _, f := range marks {
		s.marks[f.Lock] = f
	}
	return s
}

func (s *store) Seal(_ context.Context, f piton.Fence) error {
	s.marking.Lock()
	defer s.marking.Unlock()
	if mark := s.marks[f.Lock]; mark != f && mark.Token >= f.Token {
		return &piton.StaleError{Fence: f, Mark: mark}
	}
	s.marks[f.Lock] = f
	return nil
}

func (s *store) Tx(ctx context.Context, f piton.Fence, fn func(ctx context.Context, tx *memTx) error) error {
	s.marking.RLock()
	defer s.marking.RUnlock()
	s.mu.Lock()
	s.begun++
	s.mu.Unlock()
	if s.onBegin != nil {
		if err := s.onBegin(ctx); err != nil {
			return err
		}
	}
	switch mark := s.marks[f.Lock]; {
	case mark.Token < f.Token:
		return fmt.Errorf("the mark is %d: %w", mark.Token, piton.ErrNotSealed)
	case mark != f:
		return &piton.StaleError{Fence: f, Mark: mark}
	}
	for range s.tries {
		_ = fn(ctx, &memTx{s, map[string]string{}})
	}
	tx := &memTx{s, map[string]string{}}
	if err := fn(ctx, tx); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if s.onCommit != nil {
		if err := s.onCommit(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, value := range tx.writes {
		s.values[key] = value
	}
	return s.late
}

func (s *store) value(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[key]
}

func (s *store) transactions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun
}

var (
	old   = piton.Fence{Lock: "invoices/7", Token: 41, Holder: "holder-of-41"}
	held  = piton.Fence{Lock: "invoices/7", Token: 42, Holder: "holder-of-42"}
	newer = piton.Fence{Lock: "invoices/7", Token: 43, Holder: "holder-of-43"}
)

var quiet = log.New(io.Discard, "", 0)

type handle = func(w http.ResponseWriter, r *http.Request, tx *memTx) error

// write is a handler that stores the request body under "v".
func write(w http.ResponseWriter, r *http.Request, tx *memTx) error {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	tx.writes["v"] = string(body)
	w.Header().Set("X-Handler", "yes")
	w.WriteHeader(http.StatusCreated)
	_, err = io.WriteString(w, "written")
	return err
}

// service routes seals and invoices to s. Each invoice has its own lock.
func service(s *store, h handle, opts ...httpguard.Option) *http.ServeMux {
	mux := http.NewServeMux()
	lock := func(r *http.Request) string { return "invoices/" + r.PathValue("id") }
	mux.Handle("/invoices/{id}", httpguard.Handler(lock, s.Tx, h, opts...))
	mux.Handle("/fence", httpguard.SealHandler(s, opts...))
	return mux
}

func start(t *testing.T, h http.Handler) *httptest.Server {
	t.Helper()
	server := httptest.NewUnstartedServer(h)
	server.Config.ErrorLog = quiet
	server.Start()
	t.Cleanup(server.Close)
	return server
}

func request(tb testing.TB, method, url string, body io.Reader, fences ...piton.Fence) *http.Request {
	tb.Helper()
	r, err := http.NewRequestWithContext(tb.Context(), method, url, body)
	if err != nil {
		tb.Fatal(err)
	}
	for _, f := range fences {
		r.Header.Add(httpguard.Header, f.String())
	}
	return r
}

// record calls h directly and returns its response.
func record(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	if r.Body == nil {
		r.Body = http.NoBody // as a server does
	}
	h.ServeHTTP(w, r)
	return w
}
