package piton_test

import (
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

func TestOptionsAreChecked(t *testing.T) {
	for _, c := range []struct {
		name string
		opts []piton.Option
		want []string // substrings of the error; nil if the options are valid
	}{
		{"defaults", nil, nil},
		{"TTL 0", []piton.Option{piton.WithTTL(0)}, []string{"TTL 0s", "20ms"}},
		{"TTL negative", []piton.Option{piton.WithTTL(-time.Second)}, []string{"TTL -1s"}},
		{"TTL = a day", []piton.Option{piton.WithTTL(24 * time.Hour)}, nil},
		{"TTL > a day", []piton.Option{piton.WithTTL(24*time.Hour + 1)}, []string{"TTL 24h0m0.000000001s", "24h0m0s"}},
		{"heartbeat = TTL", []piton.Option{piton.WithTTL(10 * time.Second), piton.WithHeartbeat(10 * time.Second)}, []string{"10s", "5s"}},
		{"heartbeat = 0.9 TTL", []piton.Option{piton.WithTTL(10 * time.Second), piton.WithHeartbeat(9 * time.Second)}, []string{"9s", "10s", "5s"}},
		{"heartbeat > TTL", []piton.Option{piton.WithHeartbeat(time.Minute)}, []string{"1m0s", "30s"}},
		{"heartbeat negative", []piton.Option{piton.WithHeartbeat(-1)}, []string{"-1ns"}},
		{"heartbeat = TTL/2", []piton.Option{piton.WithHeartbeat(15 * time.Second)}, nil},
		{"nil guard", []piton.Option{piton.WithGuards(nil)}, []string{"nil guard"}},
		{"nil option", []piton.Option{piton.WithTTL(time.Second), nil}, []string{"option 2"}},
	} {
		_, err := piton.New(newCoordinator(), c.opts...)
		if (err == nil) != (c.want == nil) {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		for _, part := range c.want {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %q does not contain %q", c.name, err, part)
			}
		}
	}
	if _, err := piton.New(nil); err == nil {
		t.Error("a nil coordinator is accepted")
	}
}
