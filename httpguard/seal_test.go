package httpguard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/memlock"
)

func TestSealHandler(t *testing.T) {
	s := newStore(held)
	h := service(s, write)
	for range 2 {
		w := record(h, request(t, "PUT", "/fence", nil, held))
		if w.Code != 204 || w.Header().Get(httpguard.Header) != held.String() {
			t.Errorf("seal of the mark: %d %v", w.Code, w.Header())
		}
	}
	w := record(h, request(t, "PUT", "/fence", nil, old))
	wantProblem(t, w, httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Lock: held.Lock, Token: 41, Mark: 42})
	if strings.Contains(w.Body.String(), held.Holder) || w.Header().Get(httpguard.Header) != "" {
		t.Errorf("the rejection discloses the mark's holder: %v %s", w.Header(), w.Body)
	}
	wantProblem(t, record(h, request(t, "PUT", "/fence", nil)), httpguard.Problem{Type: httpguard.TypeRequired, Status: 428})
	for _, method := range []string{"GET", "HEAD", "POST", "DELETE"} {
		if w := record(h, request(t, method, "/fence", nil, newer)); w.Code != 405 || w.Header().Get("Allow") != "PUT" {
			t.Errorf("%s: %d %v", method, w.Code, w.Header())
		}
	}
	if s.marks[held.Lock] != held {
		t.Errorf("the mark is %v", s.marks[held.Lock])
	}
}

type guardFunc func(ctx context.Context, f piton.Fence) error

func (g guardFunc) Seal(ctx context.Context, f piton.Fence) error { return g(ctx, f) }

// Any guard error other than a rejection of this fence is an unknown outcome.
func TestFailedSealIsUnknown(t *testing.T) {
	for _, err := range []error{errors.New("down"), piton.ErrNotSealed, errors.Join(piton.ErrUnknown, &piton.StaleError{Fence: held, Mark: newer}), &piton.StaleError{Fence: old, Mark: newer}} {
		h := httpguard.SealHandler(guardFunc(func(context.Context, piton.Fence) error { return err }))
		wantProblem(t, record(h, request(t, "PUT", "/", nil, held)), httpguard.Problem{Type: httpguard.TypeUnknown, Status: 503, Lock: held.Lock, Token: 42})
	}
}

func guardOf(t *testing.T, url string) *httpguard.Guard {
	t.Helper()
	g, err := httpguard.NewGuard(client(t), url)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestGuardSeal(t *testing.T) {
	s := newStore(held)
	g := guardOf(t, start(t, service(s, write)).URL+"/fence")
	if err := errors.Join(g.Seal(t.Context(), held), g.Seal(t.Context(), newer)); err != nil || s.marks[held.Lock] != newer {
		t.Errorf("seal: %v; the mark is %v", err, s.marks[held.Lock])
	}
	err := g.Seal(t.Context(), held)
	var stale *piton.StaleError
	if !errors.As(err, &stale) || stale.Fence != held || stale.Mark != (piton.Fence{Lock: held.Lock, Token: 43}) {
		t.Errorf("seal of a stale fence: %v", err)
	}
	g = guardOf(t, start(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("it was sent") })).URL)
	for _, f := range []piton.Fence{{Lock: "", Token: 1, Holder: "h"}, {Lock: "a\xff", Token: 1, Holder: "h"}, {Lock: "a", Token: 0, Holder: "h"}, {Lock: "a", Token: 1}} {
		if err := g.Seal(t.Context(), f); err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrUnknown) {
			t.Errorf("seal of %+v: %v; want it rejected before it is sent", f, err)
		}
	}
}

// Only a SealHandler's response about the same fence counts as success or rejection.
func TestSealIgnoresForeignResponses(t *testing.T) {
	problem := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	stale := `{"type":"` + httpguard.TypeStale + `","lock":"invoices/7","token":42,`
	for name, h := range map[string]http.HandlerFunc{
		"200 of a catch-all page": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "welcome") },
		"204 of something else":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(204) },
		"204 about another fence": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(httpguard.Header, newer.String())
			w.WriteHeader(204)
		},
		"404":                      http.NotFound,
		"412 of something else":    func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(412) },
		"412 with an older mark":   problem(412, stale+`"mark":41}`),
		"412 without a mark":       problem(412, stale+`"x":1}`),
		"412 with a mark too high": problem(412, stale+`"mark":9007199254740992}`),
		"412 about another lock":   problem(412, `{"type":"`+httpguard.TypeStale+`","lock":"invoices/8","token":42,"mark":43}`),
		"412 cut off":              problem(412, stale),
		"a stale problem as 409":   problem(409, stale+`"mark":43}`),
		"502 of a proxy":           func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(502) },
		"a connection that ends":   func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			err := guardOf(t, start(t, h).URL).Seal(t.Context(), held)
			if err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) {
				t.Errorf("seal: %v; want an error that is no rejection", err)
			}
		})
	}
}

func TestSealDoesNotFollowRedirects(t *testing.T) {
	elsewhere := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the redirect was followed, with %v", r.Header)
		w.Header().Set(httpguard.Header, r.Header.Get(httpguard.Header))
		w.WriteHeader(204)
	}))
	g := guardOf(t, start(t, http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect)).URL)
	if err := g.Seal(t.Context(), held); err == nil {
		t.Error("a redirect was taken for a seal")
	}
}

func TestNewGuardRejectsInvalidURL(t *testing.T) {
	for _, address := range []string{"", "billing.example/fence", "ftp://billing.example", "http://", "unix:///run/x", "http://a\x00b"} {
		if _, err := httpguard.NewGuard(nil, address); err == nil {
			t.Errorf("the address %q was accepted", address)
		}
	}
}

// The token in a rejection is enough to repair a coordinator that lost its data.
func TestTokenRepairOverHTTP(t *testing.T) {
	s := newStore(piton.Fence{Lock: held.Lock, Token: 5000, Holder: "before"})
	server := start(t, service(s, write))
	locker, err := piton.New(memlock.New(), piton.WithGuards(guardOf(t, server.URL+"/fence")))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = locker.Close(t.Context()) }()
	c := &http.Client{Transport: &httpguard.Transport{Base: client(t).Transport}}
	err = locker.Do(t.Context(), held.Lock, func(ctx context.Context, lease *piton.Lease) error {
		if lease.Token() <= 5000 || s.marks[held.Lock] != lease.Fence() {
			t.Errorf("lease %v, mark %v", lease.Fence(), s.marks[held.Lock])
		}
		resp, err := c.Do(request(t, "PUT", server.URL+"/invoices/7", strings.NewReader("paid")).WithContext(ctx))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		return httpguard.CheckResponse(resp)
	})
	if err != nil || s.value("v") != "paid" {
		t.Errorf("%v; stored %q", err, s.value("v"))
	}
}

func TestCheckResponse(t *testing.T) {
	for name, c := range map[string]struct {
		handler http.Handler
		kind    string // "" for no problem
		is      error
	}{
		"done":        {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(201) }), "", nil},
		"its own 404": {http.HandlerFunc(http.NotFound), "", nil},
		"its own 412": {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(412) }), "", nil},
		"a proxy's":   {http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(504) }), "about:blank", piton.ErrUnknown},
		"stale":       {&httpguard.Problem{Type: httpguard.TypeStale, Status: 412, Lock: held.Lock, Token: 42, Mark: 43}, httpguard.TypeStale, piton.ErrStale},
		"not sealed":  {&httpguard.Problem{Type: httpguard.TypeNotSealed, Status: 412, Lock: held.Lock, Token: 42}, httpguard.TypeNotSealed, piton.ErrNotSealed},
		"another's":   {&httpguard.Problem{Type: httpguard.TypeNotSealed, Status: 412, Lock: held.Lock, Token: 7}, httpguard.TypeNotSealed, piton.ErrUnknown},
		"unknown":     {&httpguard.Problem{Type: httpguard.TypeUnknown, Status: 500}, httpguard.TypeUnknown, piton.ErrUnknown},
		"rolled back": {&httpguard.Problem{Type: httpguard.TypeRolledBack, Status: 503}, httpguard.TypeRolledBack, nil},
		"required":    {&httpguard.Problem{Type: httpguard.TypeRequired, Status: 428}, httpguard.TypeRequired, nil},
		"a new type":  {&httpguard.Problem{Type: "https://example.com/x", Status: 409}, "", nil},
		"foreign 500": {&httpguard.Problem{Type: "https://example.com/x", Status: 500}, "about:blank", piton.ErrUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			r := request(t, "PUT", "/", nil, held)
			w := httptest.NewRecorder()
			c.handler.ServeHTTP(w, r)
			resp := w.Result()
			resp.Request = r
			body := w.Body.String()
			err := httpguard.CheckResponse(resp)
			var p *httpguard.Problem
			if errors.As(err, &p) != (c.kind != "") || p != nil && p.Type != c.kind {
				t.Fatalf("%v; want a problem of the type %q", err, c.kind)
			}
			for _, one := range []error{piton.ErrStale, piton.ErrNotSealed, piton.ErrUnknown} {
				if errors.Is(err, one) != (one == c.is) {
					t.Errorf("%v; is it %v?", err, one)
				}
			}
			if rest, err := io.ReadAll(resp.Body); err != nil || string(rest) != body {
				t.Errorf("the body reads %q afterwards, %v; want %q", rest, err, body)
			}
			if err != nil && err.Error() == "" {
				t.Error("empty error message")
			}
		})
	}
}

// A response to HEAD has no body, so the problem travels in a header.
func TestRejectedHeadRequest(t *testing.T) {
	odd := piton.Fence{Lock: "invoices/é \x7f\n\"7\"", Token: 41, Holder: "h"}
	s := newStore(held, piton.Fence{Lock: odd.Lock, Token: 42, Holder: "other"})
	mux := service(s, write)
	mux.Handle("/odd", httpguard.Handler(func(*http.Request) string { return odd.Lock }, s.Tx, write))
	url, c := start(t, mux).URL, client(t)
	for path, f := range map[string]piton.Fence{"/invoices/7": old, "/odd": odd} {
		resp, err := c.Do(request(t, "HEAD", url+path, nil, f))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		var stale *piton.StaleError
		if err := httpguard.CheckResponse(resp); !errors.As(err, &stale) || stale.Fence != f || stale.Mark.Token != 42 {
			t.Errorf("%s: %d: %v; want that %v is stale", path, resp.StatusCode, err, f)
		}
	}
}
