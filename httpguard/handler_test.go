package httpguard_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
)

func wantProblem(t *testing.T, w *httptest.ResponseRecorder, want httpguard.Problem) {
	t.Helper()
	var got httpguard.Problem
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Header().Get("Content-Type") != "application/problem+json" {
		t.Fatalf("response %d %q, %v; want a problem", w.Code, w.Body, err)
	}
	if got.Title == "" || got.Detail == "" {
		t.Errorf("the problem lacks a title or a detail: %s", w.Body)
	}
	got.Title, got.Detail = "", ""
	if got != want || w.Code != want.Status {
		t.Errorf("response %d %+v; want %+v", w.Code, got, want)
	}
	if w.Header().Get("Cache-Control") != "no-store" {
		t.Errorf("a problem may be cached: %v", w.Header())
	}
}

// Rejections are the same for every method and never disclose the current holder.
func TestRejections(t *testing.T) {
	twin := piton.Fence{Lock: held.Lock, Token: held.Token, Holder: "twin"}
	other := piton.Fence{Lock: "invoices/8", Token: held.Token, Holder: held.Holder}
	s := newStore(held)
	h := service(s, func(http.ResponseWriter, *http.Request, *memTx) error {
		t.Error("the handler of a rejected request was called")
		return nil
	})
	for _, method := range []string{"GET", "HEAD", "OPTIONS", "PUT", "POST", "PATCH", "DELETE"} {
		for name, c := range map[string]struct {
			fences []piton.Fence
			want   httpguard.Problem
		}{
			"missing":    {nil, httpguard.Problem{Type: httpguard.TypeRequired, Status: 428}},
			"two":        {[]piton.Fence{held, other}, httpguard.Problem{Type: httpguard.TypeMalformed, Status: 400}},
			"wrong lock": {[]piton.Fence{other}, httpguard.Problem{Type: httpguard.TypeWrongLock, Status: 403, Lock: held.Lock, Token: 42}},
			"stale":      {[]piton.Fence{old}, httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Lock: held.Lock, Token: 41, Mark: 42}},
			"twin":       {[]piton.Fence{twin}, httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Lock: held.Lock, Token: 42, Mark: 42}},
			"not sealed": {[]piton.Fence{newer}, httpguard.Problem{Type: httpguard.TypeNotSealed, Status: 412, Lock: held.Lock, Token: 43}},
		} {
			t.Run(method+" "+name, func(t *testing.T) {
				w := record(h, request(t, method, "/invoices/7", nil, c.fences...))
				wantProblem(t, w, c.want)
				if strings.Contains(w.Body.String(), held.Holder) || strings.Contains(fmt.Sprint(w.Header()), held.Holder) {
					t.Errorf("the response discloses the holder: %v %s", w.Header(), w.Body)
				}
			})
		}
	}
}

func TestResponseIsSentAfterCommit(t *testing.T) {
	s := newStore(held)
	h := service(s, write)
	w := httptest.NewRecorder()
	s.onCommit = func() error {
		if w.Body.Len() > 0 || len(w.Header()) > 0 {
			t.Errorf("before COMMIT %v %q was sent", w.Header(), w.Body)
		}
		return nil
	}
	h.ServeHTTP(w, request(t, "PUT", "/invoices/7", strings.NewReader("paid"), held))
	if w.Code != 201 || w.Body.String() != "written" || w.Header().Get("X-Handler") != "yes" || s.value("v") != "paid" {
		t.Errorf("response %d %v %q, stored %q", w.Code, w.Header(), w.Body, s.value("v"))
	}
	if w.Header().Get("Cache-Control") != "no-store" {
		t.Error("a cache may answer the next request, without asking the storage")
	}
}

func TestFailedCommitDiscardsResponse(t *testing.T) {
	for name, c := range map[string]struct {
		commit, late error
		want         httpguard.Problem
	}{
		"unknown":  {nil, fmt.Errorf("lost: %w", piton.ErrUnknown), httpguard.Problem{Type: httpguard.TypeUnknown, Status: 500}},
		"rejected": {errors.New("SQLSTATE 40001"), nil, httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 503}},
		"stale":    {&piton.StaleError{Fence: held, Mark: newer}, nil, httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Mark: 43}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(held)
			s.late = c.late
			if c.commit != nil {
				s.onCommit = func() error { return c.commit }
			}
			var logged bytes.Buffer
			h := service(s, write, httpguard.WithLogger(slog.New(slog.NewTextHandler(&logged, nil))))
			w := record(h, request(t, "PUT", "/invoices/7", strings.NewReader("paid"), held))
			c.want.Lock, c.want.Token = held.Lock, held.Token
			wantProblem(t, w, c.want)
			if w.Header().Get("X-Handler") != "" || strings.Contains(w.Body.String(), "SQLSTATE") {
				t.Errorf("the response shows the handler's header or the error: %v %s", w.Header(), w.Body)
			}
			if c.want.Status >= 500 && !strings.Contains(logged.String(), "lock="+held.Lock) {
				t.Errorf("logged: %s", &logged)
			}
		})
	}
}

// A faulty Tx that skips the handler or drops its error must not produce a 200.
func TestFaultyTxIsUnknown(t *testing.T) {
	lock := func(*http.Request) string { return held.Lock }
	for name, tx := range map[string]httpguard.Tx[int]{
		"calls nothing": func(context.Context, piton.Fence, func(context.Context, int) error) error { return nil },
		"drops the error": func(ctx context.Context, _ piton.Fence, fn func(context.Context, int) error) error {
			_ = fn(ctx, 1)
			return nil
		},
	} {
		h := httpguard.Handler(lock, tx, func(w http.ResponseWriter, _ *http.Request, _ int) error {
			w.WriteHeader(http.StatusOK)
			return errors.New("failed")
		})
		t.Run(name, func(t *testing.T) {
			wantProblem(t, record(h, request(t, "PUT", "/", nil, held)), httpguard.Problem{Type: httpguard.TypeUnknown, Status: 500, Lock: held.Lock, Token: 42})
		})
	}
}

func TestFailureStatusRollsBack(t *testing.T) {
	for status, stored := range map[int]string{200: "x", 204: "x", 303: "x", 400: "", 404: "", 409: "", 503: ""} {
		s := newStore(held)
		h := service(s, func(w http.ResponseWriter, _ *http.Request, tx *memTx) error {
			tx.writes["v"] = "x"
			w.Header().Set("Content-Type", "text/plain")
			w.WriteHeader(103)
			w.WriteHeader(status)
			w.WriteHeader(200) // too late, as with net/http
			_, _ = io.WriteString(w, "own words")
			return nil
		})
		w := record(h, request(t, "PUT", "/invoices/7", nil, held))
		if w.Code != status || status != 204 && w.Body.String() != "own words" || s.value("v") != stored {
			t.Errorf("status %d: response %d %q, stored %q; want stored %q", status, w.Code, w.Body, s.value("v"), stored)
		}
	}
}

func TestHandlerErrorRollsBack(t *testing.T) {
	for name, c := range map[string]struct {
		err  error
		want httpguard.Problem
	}{
		"its own":             {errors.New("secret of the database"), httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 500}},
		"a row's rejection":   {&piton.StaleError{Fence: held, Mark: newer}, httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Mark: 43}},
		"another fence's":     {&piton.StaleError{Fence: old, Mark: newer}, httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 500}},
		"unknown side effect": {fmt.Errorf("payment: %w", piton.ErrUnknown), httpguard.Problem{Type: httpguard.TypeUnknown, Status: 500}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(held)
			h := service(s, func(w http.ResponseWriter, r *http.Request, tx *memTx) error {
				return errors.Join(write(w, r, tx), c.err)
			})
			w := record(h, request(t, "PUT", "/invoices/7", strings.NewReader("paid"), held))
			c.want.Lock, c.want.Token = held.Lock, held.Token
			wantProblem(t, w, c.want)
			if s.value("v") != "" || strings.Contains(w.Body.String(), "secret") || w.Header().Get("X-Handler") != "" {
				t.Errorf("stored %q, answered %v %s", s.value("v"), w.Header(), w.Body)
			}
		})
	}
}

// The panic reaches net/http, which closes the connection.
func TestPanicRollsBack(t *testing.T) {
	s := newStore(held)
	server := start(t, service(s, func(w http.ResponseWriter, r *http.Request, tx *memTx) error {
		_ = write(w, r, tx)
		panic("mistake")
	}))
	resp, err := http.DefaultClient.Do(request(t, "PUT", server.URL+"/invoices/7", strings.NewReader("paid"), held))
	if err == nil {
		_ = resp.Body.Close()
		t.Fatalf("response %s after a panic", resp.Status)
	}
	if err := s.Seal(t.Context(), newer); err != nil || s.value("v") != "" {
		t.Errorf("after the panic %q is stored, and the next seal says: %v", s.value("v"), err)
	}
}

func TestLimits(t *testing.T) {
	s := newStore(held)
	h := service(s, write, httpguard.WithMaxRequest(4))
	w := record(h, request(t, "PUT", "/invoices/7", strings.NewReader("12345"), held))
	wantProblem(t, w, httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 413, Lock: held.Lock, Token: 42})
	if s.transactions() != 0 {
		t.Error("a transaction was begun for a body that is too long")
	}
	if w := record(h, request(t, "PUT", "/invoices/7", strings.NewReader("1234"), held)); w.Code != 201 {
		t.Errorf("a body within the limit: %d %s", w.Code, w.Body)
	}

	s = newStore(held)
	h = service(s, func(w http.ResponseWriter, _ *http.Request, tx *memTx) error {
		tx.writes["v"] = "x"
		_, _ = w.Write([]byte("123"))
		if _, err := w.Write([]byte("45")); err == nil {
			t.Error("a write beyond the limit succeeded")
		}
		return nil // ignores the write error
	}, httpguard.WithMaxResponse(4))
	w = record(h, request(t, "GET", "/invoices/7", nil, held))
	wantProblem(t, w, httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 500, Lock: held.Lock, Token: 42})
	if s.value("v") != "" {
		t.Error("committed, though the response is cut")
	}
}

func TestTimeoutRollsBack(t *testing.T) {
	s := newStore(held)
	wait := func(ctx context.Context) error {
		<-ctx.Done()
		return context.Cause(ctx)
	}
	h := service(s, func(_ http.ResponseWriter, r *http.Request, tx *memTx) error {
		tx.writes["v"] = "x"
		return wait(r.Context())
	}, httpguard.WithTimeout(time.Millisecond))
	want := httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 503, Lock: held.Lock, Token: 42}
	wantProblem(t, record(h, request(t, "PUT", "/invoices/7", nil, held)), want)
	s.onBegin = wait
	wantProblem(t, record(h, request(t, "PUT", "/invoices/7", nil, held)), want)
	if s.value("v") != "" {
		t.Error("committed after the time limit")
	}
}

// Each retry gets the whole request body and an empty response buffer.
func TestTxRetry(t *testing.T) {
	s := newStore(held)
	s.tries = 2
	w := record(service(s, write), request(t, "PUT", "/invoices/7", strings.NewReader("paid"), held))
	if w.Code != 201 || w.Body.String() != "written" || s.value("v") != "paid" {
		t.Errorf("response %d %q, stored %q", w.Code, w.Body, s.value("v"))
	}
}
