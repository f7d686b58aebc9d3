package httpguard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// client returns an HTTP client whose connections are closed when the test ends.
func client(t *testing.T) *http.Client {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func status(t *testing.T, c *http.Client, r *http.Request) int {
	t.Helper()
	resp, err := c.Do(r)
	if err != nil {
		t.Error(err)
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// No in-flight request of the old holder changes a value after the new holder's seal.
func TestStaleRequestsRaceWithASeal(t *testing.T) {
	for range 20 {
		s := newStore(held)
		h := service(s, write)
		var started, done sync.WaitGroup
		for i := range 8 {
			started.Add(1)
			done.Go(func() {
				for n := 0; ; n++ {
					w := record(h, request(t, "PUT", "/invoices/7", strings.NewReader(strconv.Itoa(i*1000+n)), held))
					if n == 0 {
						started.Done()
					}
					switch w.Code {
					case 201:
					case 412:
						return
					default:
						t.Errorf("response %d %s", w.Code, w.Body)
						return
					}
				}
			})
		}
		started.Wait()
		if w := record(h, request(t, "PUT", "/fence", nil, newer)); w.Code != 204 {
			t.Fatalf("seal: %d %s", w.Code, w.Body)
		}
		before := s.value("v")
		done.Wait()
		if after := s.value("v"); before == "" || after != before {
			t.Fatalf("after the seal the value went from %q to %q", before, after)
		}
	}
}

func TestSealWaitsForRequestInFlight(t *testing.T) {
	s := newStore(held)
	inside, resume := make(chan struct{}), make(chan struct{})
	server := start(t, service(s, func(w http.ResponseWriter, r *http.Request, tx *memTx) error {
		close(inside)
		<-resume
		return write(w, r, tx)
	}))
	c := client(t)
	written, sealed := make(chan int, 1), make(chan int, 1)
	go func() {
		written <- status(t, c, request(t, "PUT", server.URL+"/invoices/7", strings.NewReader("paid"), held))
	}()
	<-inside
	go func() { sealed <- status(t, c, request(t, "PUT", server.URL+"/fence", nil, newer)) }()
	select {
	case code := <-sealed:
		t.Fatalf("the seal got status %d in the middle of the old holder's request", code)
	default:
	}
	close(resume)
	if w, s := <-written, <-sealed; w != 201 || s != 204 {
		t.Errorf("request %d, seal %d", w, s)
	}
	if s.value("v") != "paid" {
		t.Errorf("stored %q", s.value("v"))
	}
}

func TestStalledUploadDoesNotBlockSeal(t *testing.T) {
	s := newStore(held)
	arrived := make(chan struct{})
	mux := service(s, write)
	server := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = &signalingBody{ReadCloser: r.Body, read: arrived}
		mux.ServeHTTP(w, r)
	}))
	c := client(t)
	body, rest := io.Pipe()
	late := make(chan int, 1)
	go func() { late <- status(t, c, request(t, "PUT", server.URL+"/invoices/7", body, held)) }()
	if _, err := io.WriteString(rest, "pa"); err != nil {
		t.Fatal(err)
	}
	<-arrived
	if s.transactions() != 0 {
		t.Error("the transaction began before the body was complete")
	}
	if err := s.Seal(t.Context(), newer); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(rest, "id"); err != nil {
		t.Fatal(err)
	}
	_ = rest.Close()
	if code := <-late; code != 412 || s.value("v") != "" {
		t.Errorf("the rest, after the seal, got status %d; stored %q", code, s.value("v"))
	}
}

// signalingBody closes its channel when the first bytes are read.
type signalingBody struct {
	io.ReadCloser
	read chan struct{}
	once sync.Once
}

func (n *signalingBody) Read(p []byte) (int, error) {
	got, err := n.ReadCloser.Read(p)
	if got > 0 {
		n.once.Do(func() { close(n.read) })
	}
	return got, err
}

// A disconnect rolls back only if COMMIT has not been sent.
func TestClientDisconnect(t *testing.T) {
	for name, c := range map[string]struct {
		inCommit bool
		stored   string
	}{"before COMMIT": {false, ""}, "during COMMIT": {true, "paid"}} {
		t.Run(name, func(t *testing.T) {
			s := newStore(held)
			ended := make(chan struct{})
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			gone := make(chan struct{})
			s.onCommit = func() error {
				if c.inCommit {
					leave()
					<-gone
				}
				return nil
			}
			mux := service(s, func(w http.ResponseWriter, r *http.Request, tx *memTx) error {
				context.AfterFunc(r.Context(), func() { close(gone) })
				if !c.inCommit {
					leave()
					<-gone
				}
				return write(w, r, tx)
			})
			server := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				defer close(ended)
				mux.ServeHTTP(w, r)
			}))
			r := request(t, "PUT", server.URL+"/invoices/7", strings.NewReader("paid"), held).WithContext(ctx)
			resp, err := client(t).Do(r)
			if err == nil {
				_ = resp.Body.Close()
			}
			if !errors.Is(err, context.Canceled) {
				t.Fatalf("the client got %v", err)
			}
			<-ended
			if s.value("v") != c.stored {
				t.Errorf("stored %q; want %q", s.value("v"), c.stored)
			}
		})
	}
}

func TestWrongLockSkipsBody(t *testing.T) {
	s := newStore(held)
	body := &signalingBody{ReadCloser: io.NopCloser(strings.NewReader("paid")), read: make(chan struct{})}
	r := request(t, "PUT", "/invoices/8", body, held)
	if w := record(service(s, write), r); w.Code != 403 {
		t.Errorf("response %d %s", w.Code, w.Body)
	}
	select {
	case <-body.read:
		t.Error("the body was read")
	default:
	}
}
