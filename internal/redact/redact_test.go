package redact

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pitonlock/piton"
)

func TestURL(t *testing.T) {
	for raw, want := range map[string]string{
		"redis://u:s3cret@h:1/0":              "redis://u:xxxxx@h:1/0",
		"redis://:s3cret@h":                   "redis://:xxxxx@h",
		"redis://h:6379":                      "redis://h:6379",
		"redis://u:s3/c#r?et@h":               "redis://u:xxxxx@h",
		"redis://u:a@s3cret@h":                "redis://u:xxxxx@h",
		"postgres://h/db?password=s3cret&x=1": "postgres://h/db?password=xxxxx&x=1",
		"postgres://h/db?sslpassword=s3cret":  "postgres://h/db?sslpassword=xxxxx",
		"u:s3cret@tcp(h:1)/db":                "u:xxxxx@tcp(h:1)/db",
		"sqlite:///a/b@c.db":                  "sqlite:///a/b@c.db",
		"redis://u:s3cret":                    "redis://u:xxxxx",
		"redis://u:12s3cret/x":                "redis://u:xxxxx",
		"redis://[::1]:63/0":                  "redis://[::1]:63/0",
		"redis://h:63/0?x=a:b":                "redis://h:63/0?x=a:b",
		"memory:":                             "memory:",
		"redis+sentinel://h:1,h:2/name":       "redis+sentinel://h:1,h:2/name",
		"redis+cluster://[::1]:1,h,g:2?x=a:b": "redis+cluster://[::1]:1,h,g:2?x=a:b",
		"redis+cluster://u:s3,c@h:1,g:2":      "redis+cluster://u:xxxxx@h:1,g:2",
		"redis+cluster://u:s3cret,h":          "redis+cluster://u:xxxxx",
		"consul://:s3cret@h":                  "consul://:xxxxx@h",
		"consul://s3cret@h:8500":              "consul://xxxxx@h:8500",
		"redis://u:12,s3cret":                 "redis://u:xxxxx",
	} {
		if got := URL(raw); got != want {
			t.Errorf("URL(%q) = %q, want %q", raw, got, want)
		}
		if HasPassword(raw) != (raw != want) {
			t.Errorf("HasPassword(%q) is wrong", raw)
		}
	}
}

func TestErrorKeepsChain(t *testing.T) {
	raw := "redis://u:s3%20cret@h:1"
	err := Error(fmt.Errorf("dial %s with s3 cret or s3%%20cret: %w", raw, piton.ErrUnavailable), raw)
	if strings.Contains(err.Error(), "cret") {
		t.Fatalf("password in %q", err)
	}
	if !errors.Is(err, piton.ErrUnavailable) {
		t.Fatalf("%v is not ErrUnavailable", err)
	}
	if plain := errors.New("x"); Error(plain, raw) != plain {
		t.Fatal("an error without secrets was changed")
	}
}

func TestCommonWordsAreMaskedOnlyAsPasswords(t *testing.T) {
	for _, c := range []struct{ raw, text, want string }{
		{"redis://:redis@redis:1", "redis://:redis@redis:1 does not answer: lookup redis", "redis://:xxxxx@redis:1 does not answer: lookup redis"},
		{"postgres://app:postgres@h/postgres", "`user=app database=postgres`: password=postgres", "`user=app database=postgres`: password=xxxxx"},
		{"mysql://app:answer@h/db", "app:answer@tcp(h:1)/db does not answer", "app:xxxxx@tcp(h:1)/db does not answer"},
		{"redis://:6379@h", "dial tcp 127.0.0.1:6379: refused", "dial tcp 127.0.0.1:6379: refused"},
		{"redis://:db-1@db-1", "lookup db-1", "lookup db-1"},
		{"consul://token@h", "http://token@h: token", "http://xxxxx@h: token"},
		{"redis://u:s3cret@h", "lookup s3cret", "lookup xxxxx"},
	} {
		if got := Error(errors.New(c.text), c.raw).Error(); got != c.want {
			t.Errorf("Error(%q, %q) = %q, want %q", c.text, c.raw, got, c.want)
		}
	}
}
