package mysql

import (
	"testing"

	"github.com/pitonlock/piton/internal/connect"
)

func TestTLSVerifiesHostFromURL(t *testing.T) {
	cfg, err := parseURL(connect.Target{Role: connect.Storage, URL: "mysql://app@db.example/app?tls=true"})
	if err != nil {
		t.Fatal(err)
	}
	if got := cfg.TLS.ServerName; got != "db.example" {
		t.Errorf("TLS server name = %q, want db.example", got)
	}
}
