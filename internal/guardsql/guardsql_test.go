package guardsql

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

func TestMillisRoundUp(t *testing.T) {
	for d, want := range map[time.Duration]int64{0: 0, 1: 1, time.Millisecond: 1, time.Millisecond + 1: 2, time.Second: 1000} {
		if got := Millis(d); got != want {
			t.Errorf("Millis(%v) = %d; want %d", d, got, want)
		}
	}
}

// Each setting adds to the cost of a transaction, so only necessary ones are sent.
func TestFirstAdmissionTimeouts(t *testing.T) {
	lease := Timeouts{LockWait: time.Second, Idle: time.Second, Statement: time.Second, Network: time.Second}
	none := Timeouts{LockWait: time.Second, Idle: time.Second, Network: time.Second}
	for name, c := range map[string]struct {
		own  SessionTimeouts
		b    Timeouts
		want []string
	}{
		"under a lease":                  {SessionTimeouts{}, lease, []string{"idle_in_transaction_session_timeout", "statement_timeout", "tcp_user_timeout"}},
		"without one":                    {SessionTimeouts{}, none, []string{"lock_timeout", "idle_in_transaction_session_timeout", "tcp_user_timeout"}},
		"a session with higher limits":   {SessionTimeouts{5000, 5000, 5000, 5000}, lease, []string{"idle_in_transaction_session_timeout", "statement_timeout", "tcp_user_timeout"}},
		"a session with lower limits":    {SessionTimeouts{500, 500, 500, 500}, lease, nil},
		"a system without the last one":  {SessionTimeouts{Network: -1}, lease, []string{"idle_in_transaction_session_timeout", "statement_timeout"}},
		"a transaction that is not open": {SessionTimeouts{}, Timeouts{Statement: time.Second}, []string{"statement_timeout"}},
	} {
		statement, args := c.own.FirstAdmission(piton.Fence{Lock: "l", Token: 1, Holder: "h"}, c.b)
		var set []string
		for _, setting := range timeoutSettings {
			if strings.Contains(statement, "set_config('"+setting+"', $6") {
				set = append(set, setting)
			}
		}
		if !slices.Equal(set, c.want) || (len(args) == 6) != (len(set) > 0) || len(args) == 6 && args[5] != "1000" {
			t.Errorf("%s: %v are set, with the arguments %v; want %v", name, set, args, c.want)
		}
	}
}
