package s3guard_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/s3/s3guard"
)

// hookTransport intercepts one PUT of a manifest, and can modify the responses to reads.
type hookTransport struct {
	http.RoundTripper
	hook  func(send func() (*http.Response, error)) (*http.Response, error) // once
	reads func(*http.Response)
}

func (w *hookTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if hook := w.hook; hook != nil && r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/manifest/") {
		w.hook = nil
		return hook(func() (*http.Response, error) { return w.RoundTripper.RoundTrip(r) })
	}
	answer, err := w.RoundTripper.RoundTrip(r)
	if err == nil && r.Method == http.MethodGet && w.reads != nil {
		w.reads(answer)
	}
	return answer, err
}

// withHook returns p with a new guard that uses a hookTransport. It serves one request at a time.
func withHook(tb testing.TB, p *testBucket) (*testBucket, *hookTransport) {
	tb.Helper()
	other := openBucket(tb, p.endpoint, p.bucket)
	w := &hookTransport{RoundTripper: other.transport.RoundTripper}
	other.transport.RoundTripper = w
	tb.Cleanup(func() { other.transport.RoundTripper = w.RoundTripper })
	return other, w
}

var errLost = errors.New("the answer is lost")

// The response to a commit is lost, and a successor seals before the old holder checks the
// outcome. The reported outcome matches what the successor reads.
func TestLongSealAfterLostCommit(t *testing.T) {
	for name, arrives := range map[string]bool{"after it arrived": true, "before it arrived": false} {
		t.Run(name, func(t *testing.T) {
			p, ctx := open(t), t.Context()
			old, young := fence("a", 1), fence("a", 2)
			q, w := withHook(t, p)
			must(t, p.guard.Seal(ctx, old), put(ctx, q.guard, old, "x", "before"))
			w.hook = func(send func() (*http.Response, error)) (*http.Response, error) {
				if arrives {
					discard(t, send)
				}
				must(t, p.guard.Seal(ctx, young), put(ctx, p.guard, young, "y", "2"))
				if !arrives { // deliver the request late
					discard(t, send)
				}
				return nil, errLost
			}
			err := put(ctx, q.guard, old, "x", "late")
			if arrives {
				must(t, err)
				p.wants(t, "a", "x", "late")
				return
			}
			wantStale(t, err, old, young)
			p.wants(t, "a", "x", "before")
			if left := p.keys(t, "app/data/"); len(left) != 2 {
				t.Errorf("%q is left; want two objects", left)
			}
		})
	}
}

func discard(tb testing.TB, send func() (*http.Response, error)) {
	tb.Helper()
	answer, err := send()
	must(tb, err)
	_, err = io.Copy(io.Discard, answer.Body)
	must(tb, err, answer.Body.Close())
}

func reply(status int, code string) *http.Response {
	return &http.Response{
		StatusCode: status, Header: http.Header{"Content-Type": {"application/xml"}},
		Body: io.NopCloser(strings.NewReader("<Error><Code>" + code + "</Code><Message>as told</Message></Error>")),
	}
}

// A commit is retried after a transient error, but not after a permanent one.
func TestLongCommitResponses(t *testing.T) {
	for code, c := range map[string]struct {
		status  int
		commits bool
	}{
		"ConditionalRequestConflict": {http.StatusConflict, true}, "OperationAborted": {http.StatusConflict, true},
		"RequestTimeout": {http.StatusBadRequest, true}, "SlowDown": {http.StatusServiceUnavailable, true}, "InternalError": {http.StatusInternalServerError, true},
		"PreconditionFailed": {http.StatusPreconditionFailed, true}, // from a lagging store
		"AccessDenied":       {http.StatusForbidden, false}, "InvalidRequest": {http.StatusBadRequest, false}, "NoSuchBucket": {http.StatusNotFound, false},
	} {
		t.Run(code, func(t *testing.T) {
			p, f, ctx := open(t), fence("a", 2), t.Context()
			q, w := withHook(t, p)
			must(t, q.guard.Check(ctx))
			hook := func(func() (*http.Response, error)) (*http.Response, error) { return reply(c.status, code), nil }
			w.hook = hook
			if err := q.guard.Seal(ctx, f); (err == nil) != c.commits || errors.Is(err, piton.ErrStale) {
				t.Errorf("seal: %v; want success: %v", err, c.commits)
			}
			must(t, q.guard.Seal(ctx, f))
			w.hook = hook
			err := put(ctx, q.guard, f, "x", "1")
			if (err == nil) != c.commits || errors.Is(err, piton.ErrUnknown) || errors.Is(err, piton.ErrStale) {
				t.Errorf("commit: %v; want success: %v", err, c.commits)
			}
			if code == "AccessDenied" && !strings.Contains(err.Error(), "s3:ListBucket") {
				t.Errorf("the error does not name what is needed: %v", err)
			}
			if err != nil && !strings.Contains(err.Error(), code) {
				t.Errorf("the error does not name %s: %v", code, err)
			}
			if left := p.keys(t, "app/data/"); (len(left) == 1) != c.commits {
				t.Errorf("%q is left", left)
			}
		})
	}
}

// A rejected commit has an unknown outcome if other commits have overflowed the manifest's
// history, unless the transaction reread the manifest just before committing.
func TestLongCommitBeyondHistory(t *testing.T) {
	for name, looks := range map[string]bool{"looks again": true, "does not look": false} {
		t.Run(name, func(t *testing.T) {
			freshFor := time.Hour
			if looks {
				freshFor = 0
			}
			defer s3guard.SetFreshFor(freshFor)()
			p, f, ctx := open(t), fence("a", 1), t.Context()
			must(t, p.guard.Seal(ctx, f))
			runs := 0
			err := p.guard.Tx(ctx, f, func(ctx context.Context, tx *s3guard.Tx) error {
				runs++
				for range s3guard.KeptCommits + 1 {
					must(t, put(ctx, p.guard, f, "y", "1"))
				}
				return tx.Put(ctx, "x", text("1"))
			})
			if looks {
				must(t, err)
				p.wants(t, "a", "x", "1")
				return
			}
			if !errors.Is(err, piton.ErrUnknown) || runs != 1 {
				t.Errorf("after %d runs: %v; want piton.ErrUnknown after one", runs, err)
			}
			if outcome, err := p.guard.Outcome(ctx, err); outcome != s3guard.Undecided || err != nil {
				t.Errorf("the outcome is %v (%v); want undecided", outcome, err)
			}
		})
	}
	if _, err := open(t).guard.Outcome(t.Context(), errLost); err == nil {
		t.Error("Outcome takes any error")
	}
}

// Losing the lease does not cancel a commit in flight.
func TestLongCommitIgnoresCancellation(t *testing.T) {
	p, f := open(t), fence("a", 1)
	q, w := withHook(t, p)
	must(t, p.guard.Seal(t.Context(), f))
	ctx, cancel := context.WithCancel(t.Context())
	w.hook = func(func() (*http.Response, error)) (*http.Response, error) {
		cancel()
		return nil, errLost
	}
	must(t, put(ctx, q.guard, f, "x", "1"))
	p.wants(t, "a", "x", "1")
}

// A read with a truncated response body is retried.
func TestLongTruncatedReadIsRetried(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	must(t, p.guard.Seal(ctx, f), put(ctx, p.guard, f, "x", "123456"))
	q, w := withHook(t, p)
	reads := 0
	w.reads = func(answer *http.Response) {
		if reads++; reads%2 == 1 {
			answer.Body = io.NopCloser(io.MultiReader(io.LimitReader(answer.Body, 3), broken{}))
		}
	}
	q.wants(t, "a", "x", "123456")
	if reads != 4 {
		t.Errorf("%d reads; want two of each object", reads)
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// A foreign object at the manifest's key is an error. It is not treated as a mark or as absent.
func TestLongForeignManifestIsRejected(t *testing.T) {
	p, f, ctx := open(t), fence("a", 1), t.Context()
	for _, content := range []string{"", "{}", "no JSON", `{"piton":2,"lock":"a","token":1,"holder":"h"}`, `{"piton":1,"lock":"b","token":1,"holder":"h"}`, `{"piton":1,"lock":"a"}`} {
		must(t, p.upload(ctx, "app/manifest/a", content))
		_, _, err := p.guard.Mark(ctx, "a")
		_, collectErr := p.guard.Collect(ctx, "a", 0)
		_, readErr := p.guard.Read(ctx, "a", "x")
		for what, err := range map[string]error{"Seal": p.guard.Seal(ctx, f), "Tx": put(ctx, p.guard, f, "x", "1"), "Mark": err, "Collect": collectErr, "Read": readErr} {
			if err == nil || errors.Is(err, piton.ErrStale) || errors.Is(err, piton.ErrNotSealed) || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s on %q: %v; want it refused as no manifest of the lock", what, content, err)
			}
		}
	}
}
