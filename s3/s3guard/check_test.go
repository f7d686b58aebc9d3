package s3guard_test

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// faultyStore is a minimal in-memory S3 server with a configurable defect. It ignores signatures.
type faultyStore struct {
	fault string
	mu    sync.Mutex
	kept  map[string]string
	wait  sync.WaitGroup // makes concurrent PUTs check their conditions before any writes
	puts  int
}

func (c *faultyStore) begin() {
	c.puts = 0
	c.wait.Add(8)
}

func (c *faultyStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	content, there := c.kept[r.URL.Path]
	switch r.Method {
	case http.MethodGet:
		if !there {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("ETag", c.etag(content))
		_, _ = io.WriteString(w, content)
	case http.MethodDelete:
		delete(c.kept, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case http.MethodPut:
		none, match := r.Header.Get("If-None-Match") != "", r.Header.Get("If-Match")
		switch {
		case none && c.fault == "knows no If-None-Match", match != "" && c.fault == "knows no If-Match":
			w.WriteHeader(http.StatusNotImplemented)
			return
		case none && there && c.fault != "ignores If-None-Match", match != "" && match != c.etag(content) && c.fault != "ignores If-Match":
			w.WriteHeader(http.StatusPreconditionFailed)
			return
		case match != "" && c.fault == "refuses every If-Match":
			w.WriteHeader(http.StatusPreconditionFailed)
			return
		}
		if c.puts++; c.puts > 2 && c.fault == "compares first and writes later" {
			c.mu.Unlock()
			c.wait.Done()
			c.wait.Wait()
			c.mu.Lock()
		}
		if c.fault != "forgets" || !there {
			c.kept[r.URL.Path] = string(body)
		}
		w.Header().Set("ETag", c.etag(string(body)))
	}
}

func (c *faultyStore) etag(content string) string {
	if c.fault == "keeps the ETag" {
		return `"always"`
	}
	sum := md5.Sum([]byte(content))
	return `"` + hex.EncodeToString(sum[:]) + `"`
}

// A store without conditional writes is rejected on first use, with a one-line error that names
// it. The check leaves no objects behind.
func TestCheckRejectsFaultyStores(t *testing.T) {
	for fault, says := range map[string]string{
		"":                                "",
		"ignores If-None-Match":           "ignores If-None-Match on PUT",
		"ignores If-Match":                "ignores If-Match on PUT",
		"knows no If-None-Match":          "does not support PUT with If-None-Match",
		"knows no If-Match":               "does not support PUT with If-Match",
		"refuses every If-Match":          "rejects PUT with If-Match",
		"keeps the ETag":                  "keeps the ETag",
		"forgets":                         "returns stale reads",
		"compares first and writes later": "applied 8 of 8 concurrent PUTs",
	} {
		t.Run(fault, func(t *testing.T) {
			store := &faultyStore{fault: fault, kept: map[string]string{}}
			server := httptest.NewServer(store)
			defer server.Close()
			p := openBucket(t, server.URL, "bucket")
			if fault == "" {
				must(t, p.guard.Check(t.Context()), p.guard.Check(t.Context()))
				return
			}
			f := fence("a", 1)
			for what, use := range map[string]func() error{
				"seal": func() error { return p.guard.Seal(t.Context(), f) },
				"tx":   func() error { return put(t.Context(), p.guard, f, "x", "1") },
			} {
				store.begin()
				err := use()
				if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), says) || !strings.Contains(err.Error(), server.URL) || !strings.Contains(err.Error(), `"bucket"`) || strings.Contains(err.Error(), "\n") {
					t.Errorf("%s: %v; want one line that names the store and says %q", what, err, says)
				}
			}
			if len(store.kept) > 0 {
				t.Errorf("left: %v", store.kept)
			}
		})
	}
}

// An unreachable store or a missing bucket is not reported as unsupported.
func TestLongCheckUnreachableStore(t *testing.T) {
	p := open(t)
	for what, testBucket := range map[string]*testBucket{"away": openBucket(t, "http://127.0.0.1:1", p.bucket), "without the bucket": openBucket(t, p.endpoint, "nowhere-at-all")} {
		err := testBucket.guard.Seal(t.Context(), fence("a", 1))
		if err == nil || errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("a store that is %s: %v", what, err)
		}
		if what == "without the bucket" && !strings.Contains(err.Error(), `has no bucket "nowhere-at-all"`) {
			t.Errorf("a store without the bucket: %v", err)
		}
	}
	must(t, p.guard.Check(t.Context()))
	if left := p.keys(t, ""); len(left) != 0 {
		t.Errorf("%q is left of the check", left)
	}
}
