//go:build linux

package site

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/fault"
)

// Prepare does what f needs before the workers take the locks that it is about: a replica
// that shall lack them is cut off. It does nothing for most.
func (s *Site) Prepare(f fault.Fault) error {
	if f.Kind != fault.Failover {
		return nil
	}
	cut, over := make(chan struct{}), make(chan struct{})
	s.failover, s.failed = over, make(chan error, 1)
	done := s.failed
	wait := func() {
		close(cut)
		select {
		case <-over:
		case <-s.closing:
		}
	}
	go func() {
		done <- s.bench.do(func(tb servertest.TB) {
			if o := s.coordinator.own; o.pair != nil {
				o.pair.LoseWrites(tb, wait)
				o.redis = []*servertest.Redis{o.pair.Primary}
				o.all = []*servertest.Server{o.pair.Primary.Server}
			} else {
				o.both.LoseWrites(tb, wait)
				o.all = []*servertest.Server{o.both.Standby.Server}
			}
		})
	}()
	select {
	case <-cut:
		return nil
	case err := <-done:
		s.failed = nil
		return err
	}
}

// Begin makes f, and returns when it has taken effect. end ends it, where it lasts, and says
// whether anybody was hit. Faults of workers, and flush, are made elsewhere.
func (s *Site) Begin(f fault.Fault) (end func() error, err error) {
	p := s.of(f.Target)
	if f.OnLink() {
		return p.breakWays(f), nil
	}
	end = func() error { return nil }
	all := p.own.all
	each := func(do func(*servertest.Server, servertest.TB)) func() error {
		return func() error {
			return s.bench.do(func(tb servertest.TB) {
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
		return end, s.takeOver()
	case fault.Evict:
		return end, s.bench.do(p.own.fill)
	case fault.Skew:
		return end, s.bench.do(func(tb servertest.TB) { p.own.skew(tb, f.By) })
	}
	return end, fmt.Errorf("%s is not for servers", f)
}

// takeOver lets the replica take over, and everybody go there.
func (s *Site) takeOver() error {
	close(s.failover)
	err := <-s.failed
	s.failed = nil
	for _, way := range s.coordinator.ways {
		way[0].Follow(s.coordinator.own.all[0].Addr())
		way[0].ResetAll()
	}
	return err
}

// breakWays breaks the connections of f.Worker, or of all workers.
func (p *place) breakWays(f fault.Fault) (end func() error) {
	modes := map[fault.Kind][2]faultproxy.Mode{ // to the server, to the client
		fault.Partition:   {faultproxy.Hole, faultproxy.Hole},
		fault.Hole:        {faultproxy.Hole, faultproxy.Pass},
		fault.LoseAnswers: {faultproxy.Pass, faultproxy.Drop},
		fault.Reset:       {faultproxy.Reset, faultproxy.Pass},
		fault.Delay:       {faultproxy.Delay(f.By), faultproxy.Delay(f.By)},
	}[f.Kind]
	var broken []*faultproxy.Proxy
	for worker, way := range p.ways {
		if worker > 0 && (f.Worker == 0 || f.Worker == worker) {
			broken = append(broken, way...)
		}
	}
	sent := func() (bytes int64) {
		for worker := range p.ways {
			if worker > 0 && (f.Worker == 0 || f.Worker == worker) {
				bytes += p.passed[worker].Load()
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
			if f.Kind == fault.LoseAnswers { // their streams have a gap
				proxy.ResetAll()
			}
		}
		if !hit {
			return errors.New("nothing was sent meanwhile, so that nobody noticed")
		}
		return nil
	}
}

// fill makes the servers throw out all that they had before, as a cache does that is full.
func (o *servers) fill(tb servertest.TB) {
	const size, values = 50_000, 600
	filler := strings.Repeat("x", size)
	for _, r := range o.redis {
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

// skew sets the wall clocks by so much from where they are, and sees that the servers have the
// new time.
func (o *servers) skew(tb servertest.TB, by time.Duration) {
	o.ahead += by
	for i, clock := range o.clocks {
		before, err := o.time(tb, i)
		if err != nil {
			tb.Fatal(err)
		}
		clock.Set(tb, o.ahead)
		after, err := o.time(tb, i)
		if err != nil {
			tb.Fatal(err)
		}
		if after.Equal(before) {
			tb.Fatalf("the clock of %s has not changed", o.all[i].Addr())
		}
	}
}

// time is that of server i.
func (o *servers) time(tb servertest.TB, i int) (time.Time, error) {
	var text string
	var err error
	if o.now != nil {
		text, err = o.now()
	} else if reply, ok := o.redis[i].Command(tb, "TIME").([]any); ok && len(reply) > 0 {
		text, _ = reply[0].(string)
	}
	seconds, parseErr := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return time.Unix(seconds, 0), errors.Join(err, parseErr)
}
