//go:build unix

package cli

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
)

// The server notices the dead client, so the next holder need not wait for the statement.
func TestSQLKilledDuringStatement(t *testing.T) {
	t.Parallel()
	d := servertest.SharedPostgres(t).NewDatabase(t)
	j := newJob(t, d.URL())
	p := j.start("sql", "-c", "SELECT pg_sleep(120)")
	servertest.Eventually(t, waitTimeout, func() bool {
		return strings.TrimSpace(d.Query(t, "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(120)' AND datname = current_database()")) == "1"
	}, "the statement")
	p.signal(syscall.SIGKILL)
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
	defer cancel()
	if err := j.guard.Seal(ctx, piton.Fence{Lock: "l", Token: 6, Holder: "next"}); err != nil {
		t.Errorf("the next holder's seal: %v", err)
	}
}

// --timeout limits an unresponsive server, not a slow statement.
func TestLongSQLTimeout(t *testing.T) {
	t.Parallel()
	for name, sleep := range map[string]string{"PostgreSQL": "SELECT pg_sleep(12)", "MariaDB": "SELECT SLEEP(12)"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, _, _ := sqlServers[name](t)
			j := newJob(t, url)
			j.sql(0, "", "-c", "CREATE TABLE a (v int); INSERT INTO a VALUES (1)")
			j.sql(0, "1\n", "--timeout", "9s", "-c", sleep+"; SELECT v FROM a")
			proxy := faultproxy.Start(t, address.FindString(url))
			proxy.OnData(func(dir faultproxy.Direction, data []byte) {
				if dir == faultproxy.ToServer && bytes.Contains(data, []byte("UPDATE a SET v = 2")) {
					proxy.Cut()
				}
			})
			directURL := j.url
			j.url = address.ReplaceAllString(url, proxy.Addr())
			j.sql(exitUnavailable, "the server has not responded for 9s; nothing was written", "--timeout", "9s", "-c", "UPDATE a SET v = 2")
			proxy.Close()
			j.url = directURL
			j.sql(0, "1\n", "-c", "SELECT v FROM a")
		})
	}
}

// The service stalls before its response, or in the middle of it.
func TestLongHTTPTimeout(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	half := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "half")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	defer half.Close()
	for url, want := range map[string]string{
		"http://" + listener.Addr().String() + "/x": ": no response for 5s; the request may have been applied\n",
		half.URL + "/x": ": the response (200 OK) was cut off: ",
	} {
		p := start(t, []string{`PITON_FENCE=7;lock="a";holder="h"`, "PITON_TIMEOUT=5s"}, "http", "PUT", url, "-d", "x")
		p.wantExit(exitUnknown)
		if got := p.stderr.String(); !strings.Contains(got, want) {
			t.Errorf("%s: %q; want %q", url, got, want)
		}
	}
}
