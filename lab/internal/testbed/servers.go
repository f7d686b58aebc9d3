package testbed

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/lab/internal/fault"
)

const (
	redis    = "redis"
	redlock  = "redlock"
	etcd     = "etcd"
	consul   = "consul"
	postgres = "postgres"
	mysql    = "mysql"
	sqlite   = "sqlite"
)

// Coordinators lists the systems that a testbed can start as its coordinator.
var Coordinators = []string{redis, redlock, etcd, consul, postgres, mysql, sqlite}

// Storages lists the systems that a testbed can start as its storage.
var Storages = []string{postgres, mysql, sqlite}

// supportedBy lists the systems for each fault that not all systems support.
var supportedBy = map[fault.Kind][]string{
	fault.Evict:        {redis}, // Redlock needs an operator to recover from it
	fault.RestartEmpty: {redis, redlock, etcd, consul},
	fault.Failover:     {redis, postgres},
	fault.Skew:         {redis, redlock, postgres, mysql}, // these read the clock through libc
}

// A serverGroup is the server processes behind one endpoint.
type serverGroup struct {
	system      string
	urlFor      func(addresses []string) string
	all         []*servertest.Server
	clocks      []servertest.WallClock
	clockOffset time.Duration // sum of the skews so far

	redis        []*servertest.Redis
	redisPair    *servertest.RedisPair
	postgresPair *servertest.PostgresPair
	now          func() (unix string, err error) // queries a SQL server's clock
}

func (g *serverGroup) addresses() []string {
	var all []string
	for _, server := range g.all {
		all = append(all, server.Addr())
	}
	return all
}

func (g *serverGroup) url() string { return g.urlFor(g.addresses()) }

func hasFault(plan fault.Plan, k fault.Kind, target fault.Target) bool {
	return slices.ContainsFunc(slices.Concat(plan...), func(f fault.Fault) bool {
		return f.Kind == k && f.Target == target
	})
}

// start starts system, with a replica or an adjustable clock if plan needs one.
func (b *Testbed) start(system string, target fault.Target, plan fault.Plan) (*serverGroup, error) {
	g := &serverGroup{system: system, urlFor: func(a []string) string { return system + "://" + strings.Join(a, ",") }}
	err := b.harness.do(func(tb servertest.TB) {
		g.launch(tb, hasFault(plan, fault.Failover, target))
		if hasFault(plan, fault.Skew, target) {
			for _, server := range g.all {
				g.clocks = append(g.clocks, server.WallClock(tb))
			}
		}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot start %s as the %s: %w", system, target, err)
	}
	return g, nil
}

func (g *serverGroup) launch(tb servertest.TB, failover bool) {
	switch g.system {
	case redis:
		if failover {
			g.redisPair = servertest.StartRedisPair(tb)
			g.redis = []*servertest.Redis{g.redisPair.Primary}
		} else {
			g.redis = []*servertest.Redis{servertest.StartRedis(tb)}
		}
	case redlock:
		for range 3 {
			g.redis = append(g.redis, servertest.StartRedis(tb))
		}
	case etcd:
		g.all = []*servertest.Server{servertest.StartEtcd(tb).Server}
	case consul:
		g.all = []*servertest.Server{servertest.StartConsul(tb).Server}
	case postgres:
		g.launchPostgres(tb, failover)
	case mysql:
		m := servertest.StartMariaDB(tb)
		g.all = []*servertest.Server{m.Server}
		g.useDatabase(m.NewDatabase(tb), m.Addr(), "SELECT CAST(UNIX_TIMESTAMP(SYSDATE()) AS SIGNED)")
	}
	for _, r := range g.redis {
		g.all = append(g.all, r.Server)
	}
}

func (g *serverGroup) launchPostgres(tb servertest.TB, failover bool) {
	const clock = "SELECT CAST(EXTRACT(EPOCH FROM clock_timestamp()) AS BIGINT)"
	if !failover {
		p := servertest.StartPostgres(tb)
		g.all = []*servertest.Server{p.Server}
		g.useDatabase(p.NewDatabase(tb), p.Addr(), clock)
		return
	}
	pair, name := servertest.StartPostgresPair(tb)
	g.postgresPair = &pair
	g.all = []*servertest.Server{pair.Primary.Server}
	g.urlFor = func(a []string) string { return "postgres://postgres@" + a[0] + "/" + name + "?sslmode=disable" }
}

func (g *serverGroup) useDatabase(d *servertest.Database, address, clock string) {
	g.urlFor = func(a []string) string { return strings.Replace(d.URL(), address, a[0], 1) }
	g.now = func() (string, error) { return d.Run(clock) }
}
