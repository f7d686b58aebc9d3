//go:build unix

package supervise

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestCleanupTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		interrupted bool
		signalAfter time.Duration
		want        time.Duration
	}{
		"no signal":             {false, time.Hour, 5 * time.Second},
		"signal before cleanup": {true, time.Hour, 500 * time.Millisecond},
		"signal during cleanup": {false, time.Second, 1500 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Supervisor{signals: make(chan os.Signal, 1), interrupted: c.interrupted}
			time.AfterFunc(c.signalAfter, func() { s.signals <- syscall.SIGINT })
			start := time.Now()
			<-s.startCleanupTimer().Done()
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: cleanup may take %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestKillMargin(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{
		100 * time.Millisecond: 10 * time.Millisecond,
		300 * time.Millisecond: 20 * time.Millisecond,
		3 * time.Second:        100 * time.Millisecond,
		time.Hour:              500 * time.Millisecond,
	} {
		if got := killMargin(ttl); got != want {
			t.Errorf("killMargin(%v) = %v, want %v", ttl, got, want)
		}
	}
}
