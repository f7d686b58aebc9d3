package testbed

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/fault"
)

// Prepare must be called before a worker acquires the lease that f targets. For a failover it
// disconnects the replica, which then misses that lease. Other faults need no preparation.
func (b *Testbed) Prepare(f fault.Fault) error {
	if f.Kind != fault.Failover {
		return nil
	}
	cut, promote := make(chan struct{}), make(chan struct{})
	b.promote, b.promoted = promote, make(chan error, 1)
	done := b.promoted
	wait := func() {
		close(cut)
		select {
		case <-promote:
		case <-b.closing:
		}
	}
	go func() {
		done <- b.harness.do(func(tb servertest.TB) {
			if g := b.coordinator.managed; g.redisPair != nil {
				g.redisPair.LoseWrites(tb, wait)
				g.redis = []*servertest.Redis{g.redisPair.Primary}
				g.all = []*servertest.Server{g.redisPair.Primary.Server}
			} else {
				g.postgresPair.LoseWrites(tb, wait)
				g.all = []*servertest.Server{g.postgresPair.Standby.Server}
			}
		})
	}()
	select {
	case <-cut:
		return nil
	case err := <-done:
		b.promoted = nil
		return err
	}
}

// Inject starts a server or network fault and returns once it is in effect. For a fault with a
// duration, the caller must call end.
func (b *Testbed) Inject(f fault.Fault) (end func() error, err error) {
	p := b.endpointOf(f.Target)
	if f.IsNetwork() {
		return p.disruptNetwork(f), nil
	}
	end = func() error { return nil }
	all := p.managed.all
	each := func(do func(*servertest.Server, servertest.TB)) func() error {
		return func() error {
			return b.harness.do(func(tb servertest.TB) {
				for _, server := range all {
					do(server, tb)
				}
			})
		}
	}
	switch f.Kind {
	case fault.Pause:
		return each((*servertest.Server).Resume), each((*servertest.Server).Pause)()
	case fault.Kill:
		return each((*servertest.Server).Restart), each((*servertest.Server).Kill)()
	case fault.RestartEmpty:
		return end, each((*servertest.Server).RestartEmpty)()
	case fault.Failover:
		return end, b.promoteReplica()
	case fault.Evict:
		return end, b.harness.do(p.managed.forceEviction)
	case fault.Skew:
		return end, b.harness.do(func(tb servertest.TB) { p.managed.skew(tb, f.By) })
	}
	return end, fmt.Errorf("%s is not a server fault", f)
}

// promoteReplica completes the failover and redirects all clients to the new primary.
func (b *Testbed) promoteReplica() error {
	close(b.promote)
	err := <-b.promoted
	b.promoted = nil
	for _, proxies := range b.coordinator.proxies {
		proxies[0].Follow(b.coordinator.managed.all[0].Addr())
		proxies[0].ResetAll()
	}
	return err
}

// disruptNetwork applies f to the proxies of its workers. end fails if they saw no traffic.
func (p *endpoint) disruptNetwork(f fault.Fault) (end func() error) {
	modes := map[fault.Kind][2]faultproxy.Mode{ // to the server, to the client
		fault.Partition:     {faultproxy.Hole, faultproxy.Hole},
		fault.Hole:          {faultproxy.Hole, faultproxy.Pass},
		fault.DropResponses: {faultproxy.Pass, faultproxy.Drop},
		fault.Reset:         {faultproxy.Reset, faultproxy.Pass},
		fault.Delay:         {faultproxy.Delay(f.By), faultproxy.Delay(f.By)},
	}[f.Kind]
	var broken []*faultproxy.Proxy
	for worker, proxies := range p.proxies {
		if worker > 0 && (f.Worker == 0 || f.Worker == worker) {
			broken = append(broken, proxies...)
		}
	}
	sent := func() (bytes int64) {
		for worker := range p.proxies {
			if worker > 0 && (f.Worker == 0 || f.Worker == worker) {
				bytes += p.traffic[worker].Load()
			}
		}
		return bytes
	}
	before := sent()
	for _, proxy := range broken {
		proxy.Set(faultproxy.ToServer, modes[0])
		proxy.Set(faultproxy.ToClient, modes[1])
	}
	return func() error {
		hit := sent() > before
		for _, proxy := range broken {
			proxy.Heal()
			if f.Kind == fault.DropResponses { // a stream with missing bytes is unusable
				proxy.ResetAll()
			}
		}
		if !hit {
			return errors.New("the fault had no effect: no traffic was sent while it lasted")
		}
		return nil
	}
}

// forceEviction fills Redis far beyond a small memory limit so that it evicts existing keys.
func (g *serverGroup) forceEviction(tb servertest.TB) {
	const size, values = 50_000, 600
	filler := strings.Repeat("x", size)
	for _, r := range g.redis {
		r.Command(tb, "CONFIG", "SET", "maxmemory-policy", "allkeys-random")
		r.Command(tb, "CONFIG", "SET", "maxmemory", "4mb")
		for n := range values {
			r.Command(tb, "SET", "filler:"+strconv.Itoa(n), filler)
		}
		info, _ := r.Command(tb, "INFO", "stats").(string)
		r.Command(tb, "CONFIG", "SET", "maxmemory", "0")
		if strings.Contains(info, "evicted_keys:0\r\n") {
			tb.Fatalf("%s has evicted nothing", r.Addr())
		}
	}
}

// skew moves the servers' wall clocks by the given amount and verifies that they moved.
func (g *serverGroup) skew(tb servertest.TB, by time.Duration) {
	g.clockOffset += by
	for i, clock := range g.clocks {
		before, err := g.wallTime(tb, i)
		if err != nil {
			tb.Fatal(err)
		}
		clock.Set(tb, g.clockOffset)
		after, err := g.wallTime(tb, i)
		if err != nil {
			tb.Fatal(err)
		}
		if after.Equal(before) {
			tb.Fatalf("the clock of %s has not changed", g.all[i].Addr())
		}
	}
}

// wallTime reads the clock of server i, in whole seconds.
func (g *serverGroup) wallTime(tb servertest.TB, i int) (time.Time, error) {
	var text string
	var err error
	if g.now != nil {
		text, err = g.now()
	} else if reply, ok := g.redis[i].Command(tb, "TIME").([]any); ok && len(reply) > 0 {
		text, _ = reply[0].(string)
	}
	seconds, parseErr := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return time.Unix(seconds, 0), errors.Join(err, parseErr)
}
