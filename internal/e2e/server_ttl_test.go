package e2e

import (
	"errors"
	"testing"
	"time"

	"github.com/pitonlock/piton"
)

// The granted TTL and the TTL on the server are at most the requested one, and within 200 ms of it.
// etcd rounds up to whole seconds.
func TestLongServerKeepsRequestedTTL(t *testing.T) {
	t.Parallel()
	eachRemote(t, func(t *testing.T, r remote) {
		c := r.direct(t)
		for _, ttl := range []time.Duration{time.Millisecond, 999 * time.Millisecond, 1500 * time.Millisecond, 2 * time.Second} {
			want := ttl
			if r.name == "etcdlock" {
				want = (ttl + time.Second - 1).Truncate(time.Second)
			}
			request := piton.Request{Lock: t.Name() + ttl.String(), Holder: "h", TTL: ttl}
			sent := time.Now() // before the latest request that started the TTL
			check := func(what string, g piton.Grant, err error) {
				t.Helper()
				must(t, err)
				if g.TTL > want || g.TTL < want-200*time.Millisecond {
					t.Errorf("%s for %v: granted %v", what, ttl, g.TTL)
				}
				held, ok, err := c.Get(t.Context(), request.Lock)
				least := want - 200*time.Millisecond - time.Since(sent) // negative if it may have expired
				if err != nil || held.Remaining > want || held.Remaining < least {
					t.Errorf("%s for %v: %v left, held %v, %v", what, ttl, held.Remaining, ok, err)
				}
			}
			g, err := c.Acquire(t.Context(), request)
			if r.name == "consullock" && ttl < time.Second { // below the test server's minimum
				if err == nil || errors.Is(err, piton.ErrHeld) {
					t.Errorf("%v: %v; want a refusal that says why", ttl, err)
				}
				continue
			}
			if r.name == "redlock" && err != nil && time.Since(sent) >= ttl && !errors.Is(err, piton.ErrHeld) {
				continue // expired between the two phases
			}
			check("acquired", g, err)
			renew := func(what string) {
				t.Helper()
				start := time.Now()
				renewed, err := c.Renew(t.Context(), g)
				if err != nil && time.Since(sent) >= request.TTL {
					return // it expired first
				}
				sent = start
				check(what, renewed, err)
			}
			if ttl < time.Second/2 {
				continue
			}
			renew("renewed")
			if r.name == "etcdlock" || r.name == "consullock" {
				continue // a session keeps its TTL
			}
			ttl += time.Second
			want, g.TTL = ttl, ttl
			renew("renewed for longer")
		}
	})
}
