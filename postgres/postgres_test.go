package postgres

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/pitonlock/piton/internal/connect"
)

func TestProxiedURLKeepsPasswordFromFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pgpass")
	if err := os.WriteFile(file, []byte("db.example:5432:*:app:s3\\:cr@t\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PGPASSFILE", file)
	for raw, want := range map[string]string{
		"postgres://app@db.example/lab?x=y": "postgres://app:s3%3Acr%40t@127.0.0.1:9/lab?x=y",
		"postgres://app:own@db.example/lab": "postgres://app:own@127.0.0.1:9/lab",
		"postgres://app@other.example/lab":  "postgres://app@127.0.0.1:9/lab",
	} {
		_, rewrite, ok := connect.Endpoints(raw)
		if !ok {
			t.Fatalf("%s cannot be proxied", raw)
		}
		if got := rewrite([]string{"127.0.0.1:9"}); got != want {
			t.Errorf("%s became %s, want %s", raw, got, want)
		}
	}
}

// The listener declines TLS and then hangs up, so the plaintext fallback fails too.
func TestTLSRefusalMattersOnlyIfRequired(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 1024))
			_, _ = c.Write([]byte("N")) // no TLS
			_ = c.Close()
		}
	}()
	for mode, want := range map[string]bool{"require": true, "prefer": false, "allow": false} {
		_, err := pgconn.Connect(t.Context(), "postgres://u@"+l.Addr().String()+"/db?sslmode="+mode)
		if err == nil {
			t.Fatal("connected")
		}
		if got := isRequiredTLSRefused(err); got != want {
			t.Errorf("sslmode=%s: %v, want %v: %v", mode, got, want, err)
		}
	}
}
