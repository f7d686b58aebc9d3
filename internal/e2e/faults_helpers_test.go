package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/consul/consullock"
	"github.com/pitonlock/piton/internal/faultproxy"
	"github.com/pitonlock/piton/internal/servertest"
	"github.com/pitonlock/piton/postgres/pgxlock"
	"github.com/pitonlock/piton/redis/redislock"
	"github.com/pitonlock/piton/redis/redlock"
	"github.com/pitonlock/piton/sqllock"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// network routes one client's connections through fault proxies, so that a test can break all of
// them at once.
type network struct {
	mu      sync.Mutex
	proxies map[string]*faultproxy.Proxy // by the server's address
	modes   [2]faultproxy.Mode
	seen    func(faultproxy.Direction)
}

// proxyFor returns the address of the proxy for a server, starting it if necessary.
func (w *network) proxyFor(addr string) (string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.proxies[addr]; p != nil {
		return p.Addr(), nil
	}
	p, err := faultproxy.New(context.Background(), addr)
	if err != nil {
		return "", err
	}
	w.proxies[addr] = p
	w.prepare(p)
	return p.Addr(), nil
}

func (w *network) prepare(p *faultproxy.Proxy) {
	if seen := w.seen; seen != nil {
		p.OnData(func(dir faultproxy.Direction, _ []byte) { seen(dir) })
	} else {
		p.OnData(nil)
	}
	p.Set(faultproxy.ToServer, w.modes[faultproxy.ToServer])
	p.Set(faultproxy.ToClient, w.modes[faultproxy.ToClient])
}

// set sets the fault for each direction, including on proxies that are started later.
func (w *network) set(toServer, toClient faultproxy.Mode) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.modes = [2]faultproxy.Mode{faultproxy.ToServer: toServer, faultproxy.ToClient: toClient}
	for _, p := range w.proxies {
		p.Set(faultproxy.ToServer, toServer)
		p.Set(faultproxy.ToClient, toClient)
	}
}

func (w *network) heal() { w.set(faultproxy.Pass, faultproxy.Pass) }

func (w *network) resetAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.proxies {
		p.ResetAll()
	}
}

// watch calls seen whenever bytes arrive, until it is called with nil.
func (w *network) watch(seen func(faultproxy.Direction)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen = seen
	for _, p := range w.proxies {
		w.prepare(p)
	}
}

// requests returns a channel that is signaled when the client sends data.
func (w *network) requests() <-chan struct{} {
	requests := make(chan struct{}, 1)
	w.watch(func(dir faultproxy.Direction) {
		if dir == faultproxy.ToServer {
			select {
			case requests <- struct{}{}:
			default:
			}
		}
	})
	return requests
}

func newNetwork(tb testing.TB) *network {
	w := &network{proxies: map[string]*faultproxy.Proxy{}}
	tb.Cleanup(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, p := range w.proxies {
			p.Close()
		}
	})
	return w
}

// remote is a running coordinator backend.
type remote struct {
	name        string
	doubleTTL   bool // a grant may last twice its TTL
	expiryDelay time.Duration

	// behind opens a client that connects through w. direct opens one that bypasses it.
	behind func(tb testing.TB, w *network) coordinator
	direct func(tb testing.TB) coordinator
}

// maxLifetime returns how long a grant can last without renewal.
func (r remote) maxLifetime(ttl time.Duration) time.Duration {
	if r.doubleTTL {
		ttl *= 2
	}
	return ttl + r.expiryDelay
}

type startRemote struct {
	name string
	open func(t *testing.T) remote
}

// remotes lists the coordinators that are reached over a network. Some share their server with
// other tests, so lock names must be unique.
var remotes = []startRemote{
	{"redislock", func(t *testing.T) remote {
		return redisRemote(redis.UniversalOptions{Addrs: []string{servertest.SharedRedis(t).Addr()}})
	}},
	{"redislock by rueidis", func(t *testing.T) remote {
		return byAddress([]string{servertest.SharedRedis(t).Addr()}, func(tb testing.TB, addrs []string) coordinator {
			return onRueidis(tb, rueidis.ClientOption{InitAddress: addrs})
		})
	}},
	{"redlock", func(t *testing.T) remote {
		_, addrs := startRedlock(t, 3)
		return byAddress(addrs, onRedlock)
	}},
	{"etcdlock", func(t *testing.T) remote {
		r := byAddress([]string{servertest.SharedEtcd(t).Addr()}, func(tb testing.TB, addrs []string) coordinator { return onEtcd(tb, "http://"+addrs[0]) })
		r.expiryDelay = time.Second
		return r
	}},
	{"consullock", func(t *testing.T) remote {
		r := byAddress([]string{servertest.SharedConsul(t).Addr()}, func(tb testing.TB, addrs []string) coordinator { return onConsul(tb, addrs[0]) })
		r.doubleTTL, r.expiryDelay = true, time.Second
		return r
	}},
	{"sqllock on PostgreSQL", func(t *testing.T) remote {
		return sqlRemote(t, "postgres-pgx", servertest.SharedPostgres(t).NewDatabase(t).DSN())
	}},
	{"sqllock on MariaDB", func(t *testing.T) remote {
		return sqlRemote(t, "mariadb-found-rows", servertest.SharedMariaDB(t).NewDatabase(t).DSN())
	}},
	{"pgxlock", func(t *testing.T) remote {
		return byDSN(t, servertest.SharedPostgres(t).NewDatabase(t).DSN(), onPgx)
	}},
}

// several runs up to four subtests at a time, regardless of -parallel, and waits for them. It is
// for subtests that mostly wait.
func several(t *testing.T, names []string, test func(t *testing.T, n int)) {
	slots := make(chan struct{}, 4)
	var all sync.WaitGroup
	for n, name := range names {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { test(t, n) })
		})
	}
	all.Wait()
}

// eachRemote runs test on remotes and on more.
func eachRemote(t *testing.T, test func(t *testing.T, r remote), more ...startRemote) {
	starts := slices.Concat(more, remotes) // the slowest to start come first
	var names []string
	for _, one := range starts {
		names = append(names, one.name)
	}
	several(t, names, func(t *testing.T, n int) {
		r := starts[n].open(t)
		r.name = names[n]
		test(t, r)
	})
}

// byAddress returns a remote whose clients connect only to the given addresses.
func byAddress(addrs []string, open func(tb testing.TB, addrs []string) coordinator) remote {
	return remote{
		direct: func(tb testing.TB) coordinator { return open(tb, addrs) },
		behind: func(tb testing.TB, w *network) coordinator {
			var by []string
			for _, addr := range addrs {
				proxy, err := w.proxyFor(addr)
				must(tb, err)
				by = append(by, proxy)
			}
			return open(tb, by)
		},
	}
}

var serverInDSN = regexp.MustCompile(`127\.0\.0\.1:\d+`)

func byDSN(t *testing.T, dsn string, open func(tb testing.TB, dsn string) coordinator) remote {
	must(t, open(t, dsn).(interface {
		Migrate(ctx context.Context) error
	}).Migrate(t.Context()))
	return byAddress([]string{serverInDSN.FindString(dsn)}, func(tb testing.TB, addrs []string) coordinator {
		return open(tb, serverInDSN.ReplaceAllString(dsn, addrs[0]))
	})
}

func sqlRemote(t *testing.T, backend, dsn string) remote {
	return byDSN(t, dsn, func(tb testing.TB, dsn string) coordinator { return onSQL(tb, backend, dsn) })
}

func sqlBackendNamed(name string) sqlBackend {
	return sqlBackends[slices.IndexFunc(sqlBackends, func(b sqlBackend) bool { return b.name == name })]
}

func onSQL(tb testing.TB, backend, dsn string, opts ...sqllock.Option) sqlClient {
	tb.Helper()
	c, err := sqlBackendNamed(backend).client(dsn, opts...)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close()) })
	return c
}

// migrated creates the lock tables and returns dsn.
func migrated(t *testing.T, backend, dsn string) string {
	t.Helper()
	c, err := sqlBackendNamed(backend).client(dsn)
	must(t, err, c.Migrate(t.Context()), c.Close())
	return dsn
}

// sqlClients creates the lock tables and returns a function that opens a client.
func sqlClients(t *testing.T, backend, dsn string, opts ...sqllock.Option) func() coordinator {
	migrated(t, backend, dsn)
	return func() coordinator { return onSQL(t, backend, dsn, opts...) }
}

// redisRemote proxies in the dialer, because Sentinel and Cluster clients discover more addresses.
func redisRemote(o redis.UniversalOptions) remote {
	open := func(tb testing.TB, w *network) coordinator {
		o := o
		if w != nil {
			o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				proxy, err := w.proxyFor(addr)
				if err != nil {
					return nil, err
				}
				return (&net.Dialer{}).DialContext(ctx, network, proxy)
			}
		}
		return onGoRedis(tb, o)
	}
	return remote{behind: open, direct: func(tb testing.TB) coordinator { return open(tb, nil) }}
}

func onGoRedis(tb testing.TB, o redis.UniversalOptions) coordinator {
	tb.Helper()
	o.ContextTimeoutEnabled = true
	client := redis.NewUniversalClient(&o)
	c, err := redislock.New(client)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close(), client.Close()) })
	return c
}

func onRueidis(tb testing.TB, o rueidis.ClientOption) coordinator {
	tb.Helper()
	client, err := rueidis.NewClient(o)
	must(tb, err)
	tb.Cleanup(client.Close)
	c, err := redislock.NewRueidis(client)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close()) })
	return c
}

var redisLibraries = []string{"go-redis", "rueidis"}

// redisClients returns a function that opens a client with one of redisLibraries.
func redisClients(t *testing.T, library string, o redis.UniversalOptions) func() coordinator {
	return func() coordinator {
		if library == "go-redis" {
			return onGoRedis(t, o)
		}
		return onRueidis(t, rueidis.ClientOption{InitAddress: o.Addrs, Sentinel: rueidis.SentinelOption{MasterSet: o.MasterName}})
	}
}

// startStableCluster starts a Redis Cluster that never fails over, however slow its nodes are.
func startStableCluster(t *testing.T) *servertest.RedisCluster {
	cluster := servertest.StartRedisCluster(t)
	for _, node := range cluster.Nodes() {
		node.Command(t, "CONFIG", "SET", "cluster-node-timeout", "600000")
	}
	return cluster
}

func startRedlock(t *testing.T, n int, args ...string) (servers []*servertest.Redis, addrs []string) {
	for range n {
		s := servertest.StartRedis(t, args...)
		servers, addrs = append(servers, s), append(addrs, s.Addr())
	}
	return servers, addrs
}

func onRedlock(tb testing.TB, addrs []string) coordinator {
	tb.Helper()
	var clients []redis.UniversalClient
	for _, addr := range addrs {
		client := redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true})
		tb.Cleanup(func() { must(tb, client.Close()) })
		clients = append(clients, client)
	}
	c, err := redlock.New(clients)
	must(tb, err)
	tb.Cleanup(func() { must(tb, c.Close()) })
	return c
}

func onConsul(tb testing.TB, addr string) coordinator {
	tb.Helper()
	transport := &http.Transport{}
	client, err := api.NewClient(&api.Config{Address: addr, HttpClient: &http.Client{Transport: transport}})
	must(tb, err)
	c, err := consullock.New(client)
	must(tb, err)
	tb.Cleanup(transport.CloseIdleConnections)
	return c
}

func onPgx(tb testing.TB, dsn string) coordinator {
	tb.Helper()
	pool, err := pgxpool.New(context.Background(), dsn)
	must(tb, err)
	c, err := pgxlock.New(pool)
	must(tb, err)
	tb.Cleanup(func() {
		must(tb, c.Close())
		pool.Close()
	})
	return c
}

// labeledTB prefixes failures with the name of one concurrent part of a test.
type labeledTB struct {
	testing.TB
	name string
}

func (p labeledTB) Error(args ...any) {
	p.Helper()
	p.TB.Errorf("%s: %s", p.name, fmt.Sprint(args...))
}

func (p labeledTB) Errorf(format string, args ...any) {
	p.Helper()
	p.TB.Errorf("%s: "+format, append([]any{p.name}, args...)...)
}

func (p labeledTB) Fatal(args ...any) {
	p.Helper()
	p.Error(args...)
	p.FailNow()
}

func (p labeledTB) Fatalf(format string, args ...any) {
	p.Helper()
	p.Errorf(format, args...)
	p.FailNow()
}

const stopwatchTick = 10 * time.Millisecond

// startStopwatch returns a function that reports the elapsed time minus scheduling delays. It
// counts short sleeps, so it follows real time on an idle machine and slows down on a busy one.
// Use it for upper bounds only.
func startStopwatch(tb testing.TB) (elapsed func() time.Duration) {
	var ticks atomic.Int64
	ctx := tb.Context()
	go func() {
		for ctx.Err() == nil {
			<-time.After(stopwatchTick)
			ticks.Add(1)
		}
	}()
	return func() time.Duration { return time.Duration(ticks.Load()) * stopwatchTick }
}

// await receives from c or fails the test. Like a stopwatch, it does not count scheduling delays
// toward the timeout.
func await[T any](tb testing.TB, c <-chan T, within time.Duration, what string) T {
	tb.Helper()
	for range max(within/stopwatchTick, 1) {
		select {
		case v := <-c:
			return v
		case <-time.After(stopwatchTick):
		}
	}
	tb.Fatalf("no %s within %v", what, within)
	panic("unreachable")
}

// awaitRenewal waits until the lease's deadline is later than past, or the lease is lost.
func awaitRenewal(tb testing.TB, lease *piton.Lease, past time.Time) {
	tb.Helper()
	servertest.Eventually(tb, time.Minute, func() bool { return lease.Err() != nil || lease.Until().After(past) }, "a renewal")
}

// expectHeld checks that l cannot acquire lock because it is held.
func expectHeld(tb testing.TB, l *piton.Locker, lock string) {
	tb.Helper()
	lease, err := l.TryAcquire(tb.Context(), lock)
	if err == nil {
		tb.Errorf("a contender got the lock with token %d", lease.Token())
		release(tb, lease)
	} else if !errors.Is(err, piton.ErrHeld) {
		tb.Errorf("a contender got: %v", err)
	}
}
