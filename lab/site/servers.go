//go:build linux

package site

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/fault"
)

// The systems.
const (
	redis    = "redis"
	redlock  = "redlock"
	etcd     = "etcd"
	consul   = "consul"
	postgres = "postgres"
	mysql    = "mysql"
	sqlite   = "sqlite"
)

// Coordinators are what can be started as a coordinator; sqlite is a file.
var Coordinators = []string{redis, redlock, etcd, consul, postgres, mysql, sqlite}

// Storages are what can be started as a storage.
var Storages = []string{postgres, mysql, sqlite}

// only has the faults that not every system can have.
var only = map[fault.Kind][]string{
	fault.Evict:        {redis}, // servers of Redlock lose their memory one by one then, which is for an operator
	fault.RestartEmpty: {redis, redlock, etcd, consul},
	fault.Failover:     {redis, postgres},
	fault.Skew:         {redis, redlock, postgres, mysql}, // C programs, whose clock can be set
}

// servers are those of one place.
type servers struct {
	system string
	scheme func(addresses []string) string // the URL
	all    []*servertest.Server
	clocks []servertest.WallClock
	ahead  time.Duration // of the machine's clock

	redis []*servertest.Redis
	pair  *servertest.RedisPair
	both  *servertest.PostgresPair
	now   func() (unix string, err error)
}

func (s *servers) addresses() []string {
	var all []string
	for _, server := range s.all {
		all = append(all, server.Addr())
	}
	return all
}

func (s *servers) url() string { return s.scheme(s.addresses()) }

// needs reports whether plan has a fault of that kind for party.
func needs(plan fault.Plan, k fault.Kind, party fault.Party) bool {
	return slices.ContainsFunc(slices.Concat(plan...), func(f fault.Fault) bool { return f.Kind == k && f.Target == party })
}

// start starts a system for one trial.
func (s *Site) start(system string, party fault.Party, plan fault.Plan) (*servers, error) {
	o := &servers{system: system, scheme: func(a []string) string { return system + "://" + strings.Join(a, ",") }}
	err := s.bench.do(func(tb servertest.TB) {
		o.launch(tb, needs(plan, fault.Failover, party))
		if needs(plan, fault.Skew, party) {
			for _, server := range o.all {
				o.clocks = append(o.clocks, server.WallClock(tb))
			}
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%s for the %s cannot be started: %w", system, party, err)
	}
	return o, nil
}

func (o *servers) launch(tb servertest.TB, failover bool) {
	switch o.system {
	case redis:
		if failover {
			o.pair = servertest.StartRedisPair(tb)
			o.redis = []*servertest.Redis{o.pair.Primary}
		} else {
			o.redis = []*servertest.Redis{servertest.StartRedis(tb)}
		}
	case redlock:
		for range 3 {
			o.redis = append(o.redis, servertest.StartRedis(tb))
		}
	case etcd:
		o.all = []*servertest.Server{servertest.StartEtcd(tb).Server}
	case consul:
		o.all = []*servertest.Server{servertest.StartConsul(tb).Server}
	case postgres:
		o.launchPostgres(tb, failover)
	case mysql:
		m := servertest.StartMariaDB(tb)
		o.all = []*servertest.Server{m.Server}
		o.database(m.NewDatabase(tb), m.Addr(), "SELECT CAST(UNIX_TIMESTAMP(SYSDATE()) AS SIGNED)")
	}
	for _, r := range o.redis {
		o.all = append(o.all, r.Server)
	}
}

func (o *servers) launchPostgres(tb servertest.TB, failover bool) {
	const clock = "SELECT CAST(EXTRACT(EPOCH FROM clock_timestamp()) AS BIGINT)"
	if !failover {
		p := servertest.StartPostgres(tb)
		o.all = []*servertest.Server{p.Server}
		o.database(p.NewDatabase(tb), p.Addr(), clock)
		return
	}
	pair, name := servertest.StartPostgresPair(tb)
	o.both = &pair
	o.all = []*servertest.Server{pair.Primary.Server}
	o.scheme = func(a []string) string { return "postgres://postgres@" + a[0] + "/" + name + "?sslmode=disable" }
}

func (o *servers) database(d *servertest.Database, address, clock string) {
	o.scheme = func(a []string) string { return strings.Replace(d.URL(), address, a[0], 1) }
	o.now = func() (string, error) { return d.Run(clock) }
}
