package redis

import (
	"testing"

	"github.com/pitonlock/piton/internal/connect"
)

func TestProxiedURLKeepsUserAndOptions(t *testing.T) {
	_, rewrite, ok := connect.Endpoints("redis://app@db.example:5432/0?protocol")
	if !ok {
		t.Fatal("a standalone server cannot be proxied")
	}
	if got, want := rewrite([]string{"127.0.0.1:9"}), "redis://app@127.0.0.1:9/0?protocol"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
