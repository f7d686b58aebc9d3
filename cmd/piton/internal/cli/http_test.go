//go:build unix

package cli

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/backend"
	"github.com/pitonlock/piton/httpguard"
	"github.com/pitonlock/piton/sqlguard"
)

// invoices is a service that keeps texts in SQLite, behind the lock invoices/ID.
type invoices struct {
	*httptest.Server
	guard *sqlguard.Guard
	seen  chan http.Header
}

func startInvoices(t *testing.T) *invoices {
	t.Helper()
	db, dialect, err := backend.OpenStorage(t.Context(), "sqlite://"+filepath.Join(t.TempDir(), "invoices.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	guard, err := sqlguard.New(db, dialect)
	if err == nil {
		err = guard.Migrate(t.Context())
	}
	if err == nil {
		_, err = db.ExecContext(t.Context(), "CREATE TABLE invoices (id TEXT PRIMARY KEY, text TEXT)")
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &invoices{guard: guard, seen: make(chan http.Header, 100)}
	mux := http.NewServeMux()
	mux.Handle("/fence", httpguard.SealHandler(guard))
	mux.Handle("/invoices/{id}", httpguard.Handler(func(r *http.Request) string { return "invoices/" + r.PathValue("id") }, guard.Tx, s.serve))
	mux.Handle("/old/{id}", http.RedirectHandler("/invoices/7", http.StatusMovedPermanently))
	mux.HandleFunc("/lost", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	s.Server = httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s
}

func (s *invoices) serve(w http.ResponseWriter, r *http.Request, tx *sql.Tx) error {
	s.seen <- r.Header
	id := r.PathValue("id")
	if r.Method == http.MethodPut {
		text, err := io.ReadAll(r.Body)
		if err == nil {
			_, err = tx.ExecContext(r.Context(), "INSERT OR REPLACE INTO invoices VALUES (?, ?)", id, string(text))
		}
		return err
	}
	var text string
	err := tx.QueryRowContext(r.Context(), "SELECT text FROM invoices WHERE id = ?", id).Scan(&text)
	if errors.Is(err, sql.ErrNoRows) {
		http.Error(w, "no such invoice", http.StatusNotFound)
		return nil
	}
	_, _ = io.WriteString(w, text)
	return err
}

// job runs a script under piton run, guarded by the service; piton is $PITON in it.
func (s *invoices) job(t *testing.T, script string) *program {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	env := []string{tempState(t), "PITON=" + exe, "URL=" + s.URL, "PITON_AUTHORIZATION=Bearer s3cret"}
	return start(t, env, "run", "--guard", s.URL+"/fence", "invoices/7", "--", "sh", "-c", script)
}

func TestHTTPFromScript(t *testing.T) {
	t.Parallel()
	s := startInvoices(t)
	p := s.job(t, `set -e
		"$PITON" http PUT $URL/invoices/7 -H 'Content-Type: text/plain' -d 'a,b'
		"$PITON" http GET $URL/invoices/7; echo
		echo from stdin | "$PITON" http put $URL/invoices/7 -f -
		"$PITON" http GET $URL/invoices/7`)
	p.wantExit(0)
	if got := p.stdout.String() + p.stderr.String(); got != "a,b\nfrom stdin\n" {
		t.Errorf("output %q", got)
	}
	if h := <-s.seen; h.Get("Content-Type") != "text/plain" || h.Get("Authorization") != "Bearer s3cret" || !strings.HasPrefix(h.Get(httpguard.Header), `1;lock="invoices/7";holder=`) {
		t.Errorf("the headers %v", h)
	}
}

func TestHTTPExitCodes(t *testing.T) {
	t.Parallel()
	s := startInvoices(t)
	for script, want := range map[string]struct {
		code   int
		stdout string
		stderr string
	}{
		"http GET $URL/invoices/7":         {1, "no such invoice\n", "GET URL/invoices/7: 404 Not Found"},
		"http PUT $URL/old/7 -d x":         {1, "", "PUT URL/old/7: 301 Moved Permanently: use /invoices/7"},
		"http PUT $URL/invoices/8 -d x":    {64, "", `PUT URL/invoices/8: httpguard: 403 The fence is for another lock: The fence is for lock "invoices/7"; want "invoices/8".`},
		"http PUT $URL/lost -d x":          {74, "", "PUT URL/lost: httpguard: the request may or may not have been applied: EOF"},
		"http GET http://127.0.0.1:1/x":    {69, "", "GET http://127.0.0.1:1/x: nothing was sent: dial tcp 127.0.0.1:1: connect: connection refused"},
		"sql -c 'SELECT 1'":                {64, "", "no database"},
		"http DELETE http://u:s3cret@[::1": {64, "", "is not an HTTP URL"},
	} {
		p := s.job(t, `exec "$PITON" `+script)
		p.wantExit(want.code)
		stderr := strings.ReplaceAll(p.stderr.String(), s.URL, "URL")
		if p.stdout.String() != want.stdout || !strings.Contains(stderr, want.stderr) || strings.Count(stderr, "\n") != 1 || strings.Contains(stderr, "s3cret") {
			t.Errorf("%s: stdout %q, stderr %q; want %q, %q", script, p.stdout.String(), stderr, want.stdout, want.stderr)
		}
	}
}

func TestHTTPStaleHolder(t *testing.T) {
	t.Parallel()
	s := startInvoices(t)
	dir := t.TempDir()
	p := s.job(t, `cd `+dir+`
		"$PITON" http PUT $URL/invoices/7 -d first
		echo ready
		while [ ! -e go ]; do sleep 0.1; done
		exec "$PITON" http PUT $URL/invoices/7 -d late`)
	p.waitOutput(&p.stdout, "ready")
	next := piton.Fence{Lock: "invoices/7", Token: 1 << 50, Holder: "next"}
	if err := s.guard.Seal(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.wantExit(exitRejected)
	if got := p.stderr.String(); !strings.Contains(got, `fence of "invoices/7" is stale: token 1, but the storage has recorded 1125899906842624; nothing was applied`) || strings.Count(got, "\n") != 1 {
		t.Errorf("stderr %q", got)
	}
	var text string
	err := s.guard.Tx(t.Context(), next, func(ctx context.Context, tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, "SELECT text FROM invoices").Scan(&text)
	})
	if err != nil || text != "first" {
		t.Errorf("the service has %q, %v; want what was written before", text, err)
	}
}

func TestLongInvalidHTTPGuards(t *testing.T) {
	t.Parallel()
	s := startInvoices(t)
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	other := httptest.NewServer(httpguard.Handler(func(*http.Request) string { return "l" }, s.guard.Tx, s.serve))
	defer other.Close()
	for url, want := range map[string]struct {
		code int
		text string
	}{
		other.URL + "/accounts/1":                  {64, "this endpoint requires a sealed fence; use the URL of the seal endpoint"},
		s.URL + "/nowhere":                         {64, "not found; use the URL of the seal endpoint"},
		strings.Replace(s.URL, "http", "https", 1): {64, "does not use TLS; use http://"},
		"http://127.0.0.1:1/fence":                 {69, "is unreachable: dial tcp 127.0.0.1:1: connect: connection refused"},
		"http://" + listener.Addr().String():       {69, "is unreachable: the server accepts connections but does not respond"},
		s.URL + "/invoices/7":                      {64, "this endpoint requires a sealed fence; use the URL of the seal endpoint"},
		"http:///fence":                            {64, "the host is missing"},
		s.URL + "/old/7":                           {69, "is not from a SealHandler; check the URL"},
	} {
		p := start(t, []string{tempState(t)}, "run", "--guard", url, "l", "--", "echo", "never")
		p.wantExit(want.code)
		if got := p.stderr.String(); p.stdout.String() != "" || strings.Count(got, "\n") != 1 || !strings.Contains(got, want.text) {
			t.Errorf("%s: stdout %q, stderr %q; want %q", url, p.stdout.String(), got, want.text)
		}
	}
}
