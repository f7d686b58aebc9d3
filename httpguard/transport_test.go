package httpguard_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/memlock"
)

type roundTripFunc func(r *http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// acquire returns a lease on held.Lock.
func acquire(t *testing.T, c piton.Coordinator, opts ...piton.Option) *piton.Lease {
	t.Helper()
	locker, err := piton.New(c, opts...)
	if err != nil {
		t.Fatal(err)
	}
	lease, err := locker.Acquire(t.Context(), held.Lock)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = lease.Release(context.Background())
		_ = locker.Close(context.Background())
	})
	return lease
}

func TestTransportSetsHeader(t *testing.T) {
	lease := acquire(t, memlock.New())
	for name, c := range map[string]struct {
		ctx   context.Context
		hosts []string
		set   string // by the caller
		want  []string
	}{
		"of the lease":         {lease.Context(), nil, "", []string{lease.Fence().String()}},
		"none without a lease": {t.Context(), nil, "", nil},
		"the caller's own":     {lease.Context(), nil, old.String(), []string{old.String()}},
		"its own, no lease":    {t.Context(), nil, old.String(), []string{old.String()}},
		"a host of the list":   {lease.Context(), []string{"x", "Billing.example:80"}, "", []string{lease.Fence().String()}},
		"no host of the list":  {lease.Context(), []string{"billing.example", "x"}, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			transport := &httpguard.Transport{Hosts: c.hosts, Base: roundTripFunc(func(r *http.Request) (*http.Response, error) {
				got = r.Header.Values(httpguard.Header)
				return &http.Response{StatusCode: 200, Body: http.NoBody, Request: r}, nil
			})}
			r := request(t, "PUT", "http://billing.example:80/invoices/7", nil).WithContext(c.ctx)
			r.Header.Set("X-Other", "kept")
			if c.set != "" {
				r.Header.Set(httpguard.Header, c.set)
			}
			before := r.Header.Clone()
			if _, err := transport.RoundTrip(r); err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("sent %q; want %q", got, c.want)
			}
			if !reflect.DeepEqual(r.Header, before) {
				t.Errorf("the caller's request was changed to %v", r.Header)
			}
		})
	}
}

// This holds whether the transport or the caller set the header.
func TestCrossOriginRedirectDropsFence(t *testing.T) {
	lease := acquire(t, memlock.New())
	show := func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Seen", r.Header.Get(httpguard.Header)) }
	away := http.NewServeMux()
	away.HandleFunc("/", show)
	away.Handle("/on", http.RedirectHandler("/", http.StatusTemporaryRedirect))
	elsewhere := start(t, away)
	mux := http.NewServeMux()
	mux.HandleFunc("/here", show)
	mux.Handle("/inside", http.RedirectHandler("/here", http.StatusTemporaryRedirect))
	mux.Handle("/outside", http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect))
	mux.Handle("/far", http.RedirectHandler(elsewhere.URL+"/on", http.StatusTemporaryRedirect))
	home := start(t, mux)
	away.Handle("/back", http.RedirectHandler(home.URL+"/here", http.StatusTemporaryRedirect))
	mux.Handle("/through", http.RedirectHandler(elsewhere.URL+"/back", http.StatusTemporaryRedirect))
	c := &http.Client{Transport: &httpguard.Transport{Base: client(t).Transport}}
	for path, want := range map[string]bool{"/here": true, "/inside": true, "/outside": false, "/far": false, "/through": false} {
		for _, own := range []bool{false, true} {
			r := request(t, "PUT", home.URL+path, nil).WithContext(lease.Context())
			if own {
				r.Header.Set(httpguard.Header, lease.Fence().String())
			}
			resp, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if got := resp.Header.Get("Seen"); (got == lease.Fence().String()) != want || got != "" && !want {
				t.Errorf("%s, set by the caller: %v: the final server saw %q", path, own, got)
			}
		}
	}
}

type failingRenewals struct{ piton.Coordinator }

func (failingRenewals) Renew(context.Context, piton.Grant) (piton.Grant, error) {
	return piton.Grant{}, errors.New("away")
}

func TestNothingIsSentAfterLeaseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport := &httpguard.Transport{Base: roundTripFunc(func(*http.Request) (*http.Response, error) {
			t.Error("sent")
			return nil, errors.New("sent")
		})}
		wantNot := func(what string, ctx context.Context, want error) {
			t.Helper()
			body := &closeRecorder{}
			r := request(t, "PUT", "http://billing.example/", body).WithContext(ctx)
			_, err := (&http.Client{Transport: transport}).Do(r)
			if !errors.Is(err, want) || errors.Is(err, piton.ErrUnknown) {
				t.Errorf("%s: %v; want %v, and not unknown", what, err, want)
			}
			if !body.closed {
				t.Errorf("%s: the body was left open", what)
			}
		}
		lost := acquire(t, failingRenewals{memlock.New()}, piton.WithTTL(3*time.Second))
		time.Sleep(4 * time.Second)
		wantNot("a lost lease", lost.Context(), piton.ErrLost)
		wantNot("a lost lease, without cancellation", context.WithoutCancel(lost.Context()), piton.ErrLost)

		released := acquire(t, memlock.New())
		if err := released.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantNot("a released lease", released.Context(), piton.ErrReleased)

		canceled, cancel := context.WithCancel(acquire(t, memlock.New()).Context())
		cancel()
		wantNot("a canceled context", canceled, context.Canceled)
	})
}

type closeRecorder struct{ closed bool }

func (c *closeRecorder) Read([]byte) (int, error) { return 0, errors.New("read") }
func (c *closeRecorder) Close() error             { c.closed = true; return nil }

// A missing response is an unknown outcome, unless no connection was made.
func TestLostResponseIsUnknown(t *testing.T) {
	lease := acquire(t, memlock.New())
	cut := start(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	// The deadline passes only after the request has arrived.
	short, expire := context.WithCancelCause(lease.Context())
	defer expire(nil)
	silent := start(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		expire(context.DeadlineExceeded)
		<-r.Context().Done()
	}))
	nobody := httptest.NewServer(http.NotFoundHandler())
	nobody.Close()
	c := &http.Client{Transport: &httpguard.Transport{Base: client(t).Transport}}
	for name, try := range map[string]struct {
		url     string
		ctx     context.Context
		unknown bool
		is      func(err error) bool
	}{
		"cut off":   {cut.URL, lease.Context(), true, func(error) bool { return true }},
		"too late":  {silent.URL, short, true, func(err error) bool { return errors.Is(err, context.DeadlineExceeded) && err.(*url.Error).Timeout() }},
		"no server": {nobody.URL, lease.Context(), false, func(err error) bool { var op *net.OpError; return errors.As(err, &op) }},
	} {
		resp, err := c.Do(request(t, "PUT", try.url, nil).WithContext(try.ctx))
		if err == nil {
			_ = resp.Body.Close()
			t.Fatalf("%s: %s", name, resp.Status)
		}
		if errors.Is(err, piton.ErrUnknown) != try.unknown || !try.is(err) {
			t.Errorf("%s: %v; want unknown: %v", name, err, try.unknown)
		}
	}
}

// A transport without httptrace support may have sent the request.
func TestCustomTransportErrorIsUnknown(t *testing.T) {
	failed := errors.New("failed")
	transport := &httpguard.Transport{Base: roundTripFunc(func(*http.Request) (*http.Response, error) { return nil, failed })}
	_, err := transport.RoundTrip(request(t, "PUT", "http://billing.example/", nil, held))
	if !errors.Is(err, piton.ErrUnknown) || !errors.Is(err, failed) {
		t.Errorf("got %v", err)
	}
	if _, err := transport.RoundTrip(request(t, "GET", "http://billing.example/", nil)); err != failed {
		t.Errorf("an unguarded request got %v; want the base's own error", err)
	}
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	closed := make(chan struct{}, 1)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.Start()
	defer server.Close()
	c := &http.Client{Transport: &httpguard.Transport{Base: &http.Transport{}}}
	resp, err := c.Do(request(t, "GET", server.URL, nil))
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		t.Fatal(err)
	}
	c.CloseIdleConnections()
	select {
	case <-closed:
	case <-time.After(10 * time.Second):
		t.Error("the connection stays open")
	}
}
