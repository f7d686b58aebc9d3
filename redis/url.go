package redis

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/pitonlock/piton/internal/connect"
	"github.com/redis/go-redis/v9"
)

const (
	defaultPort  = "6379"
	sentinelPort = "26379"

	// These defaults keep a dead server from using up a lease. A Cluster client waits out its
	// whole read timeout on a frozen node before it asks the next one for the slot map.
	dialTimeout        = 2 * time.Second
	clusterReadTimeout = time.Second
)

// A topology is the kind of deployment that a scheme selects.
type topology int

const (
	standalone topology = iota
	sentinel
	cluster
	independent // Redlock
)

var syntax = map[topology]string{
	standalone:  "redis://USER:PASSWORD@HOST:6379/DB",
	sentinel:    "redis+sentinel://USER:PASSWORD@SENTINEL:26379,SENTINEL:26379/NAME",
	cluster:     "redis+cluster://USER:PASSWORD@HOST:6379,HOST:6379",
	independent: "redlock://USER:PASSWORD@HOST:6379,HOST:6379,HOST:6379/DB",
}

func topologyOf(t connect.Target) topology {
	switch t.Scheme() {
	case "redis+sentinel", "rediss+sentinel":
		return sentinel
	case "redis+cluster", "rediss+cluster":
		return cluster
	case "redlock", "redlocks":
		return independent
	}
	return standalone
}

func usesTLS(t connect.Target) bool {
	return strings.HasPrefix(t.Scheme(), "rediss") || t.Scheme() == "redlocks"
}

// nodeScheme returns the scheme for a single server of t.
func nodeScheme(t connect.Target) string {
	if usesTLS(t) {
		return "rediss"
	}
	return "redis"
}

func parseHosts(t connect.Target) (*url.URL, []string, error) {
	if topologyOf(t) == sentinel {
		return t.ParseHosts(sentinelPort)
	}
	return t.ParseHosts(defaultPort)
}

// NewClient returns a go-redis client for a redis, redis+sentinel or redis+cluster URL, configured
// to honor context deadlines. It does not wait for a connection. Any error is a *backend.URLError.
func NewClient(rawURL string) (client redis.UniversalClient, err error) {
	t := connect.Target{Role: connect.Coordinator, URL: rawURL}
	if _, err := t.Parse(); err != nil {
		return nil, err
	}
	switch topologyOf(t) {
	case sentinel:
		var opts *redis.FailoverOptions
		if opts, err = sentinelOptions(t); err == nil {
			client = redis.NewFailoverClient(opts)
		}
	case cluster:
		client, err = newClusterClient(t)
	default:
		if t.HasMultipleHosts() {
			return nil, t.Errorf("redis:// takes one host; for several use redis+cluster://, redis+sentinel:// or redlock://")
		}
		client, err = newStandaloneClient(rawURL)
	}
	return client, t.SyntaxError(err, syntax[topologyOf(t)])
}

// NewRedlockClients is like [NewClient], but returns one client for each host of a redlock URL.
func NewRedlockClients(rawURL string) ([]redis.UniversalClient, error) {
	t := connect.Target{Role: connect.Coordinator, URL: rawURL}
	u, addrs, err := parseHosts(t)
	switch n := len(addrs); {
	case err != nil:
		return nil, err
	case topologyOf(t) != independent:
		return nil, t.Errorf("wrong scheme; use %s", syntax[independent])
	case n < 3:
		return nil, t.Errorf("Redlock needs at least 3 servers, got %d; use %s", n, syntax[independent])
	case n%2 == 0:
		return nil, t.Errorf("%d servers tolerate no more failures than %d; use an odd number", n, n-1)
	}
	var clients []redis.UniversalClient
	for _, addr := range addrs {
		u.Scheme, u.Host = nodeScheme(t), addr
		client, err := newStandaloneClient(u.String())
		if err != nil {
			_ = closeAll(clients)
			return nil, t.SyntaxError(err, syntax[independent])
		}
		clients = append(clients, client)
	}
	return clients, nil
}

func newStandaloneClient(rawURL string) (redis.UniversalClient, error) {
	opts, err := redis.ParseURL(rawURL)
	if err != nil {
		return nil, err
	}
	opts.ContextTimeoutEnabled = true
	opts.DialTimeout = cmp.Or(opts.DialTimeout, dialTimeout)
	return redis.NewClient(opts), nil
}

func newClusterClient(t connect.Target) (redis.UniversalClient, error) {
	u, err := goRedisURL(t)
	if err != nil {
		return nil, err
	}
	if db := strings.TrimPrefix(u.Path, "/"); db != "" && db != "0" {
		return nil, fmt.Errorf("a Cluster has no database %s", db)
	}
	if u.Fragment != "" {
		return nil, errors.New("unexpected #fragment")
	}
	u.Path = ""
	opts, err := redis.ParseClusterURL(u.String())
	if err != nil {
		return nil, err
	}
	opts.ContextTimeoutEnabled = true
	opts.DialTimeout = cmp.Or(opts.DialTimeout, dialTimeout)
	opts.ReadTimeout = cmp.Or(opts.ReadTimeout, clusterReadTimeout)
	return redis.NewClusterClient(opts), nil
}

func sentinelOptions(t connect.Target) (*redis.FailoverOptions, error) {
	u, err := goRedisURL(t)
	if err != nil {
		return nil, err
	}
	name, db, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	if name == "" {
		return nil, errors.New("the name of the primary is missing")
	}
	u.Path = "/" + db
	u.RawQuery += "&master_name=" + url.QueryEscape(name)
	opts, err := redis.ParseFailoverURL(u.String())
	if err != nil {
		return nil, err
	}
	// go-redis sends USER:PASSWORD only to the Sentinels. By default, use it for the primary too.
	if query := u.Query(); !query.Has("username") && !query.Has("password") {
		opts.Username, opts.Password = opts.SentinelUsername, opts.SentinelPassword
	}
	opts.ContextTimeoutEnabled = true
	opts.DialTimeout = cmp.Or(opts.DialTimeout, dialTimeout)
	return opts, nil
}

// goRedisURL converts a list of hosts to the form that go-redis parses: redis://A?addr=B&addr=C.
func goRedisURL(t connect.Target) (*url.URL, error) {
	u, addrs, err := parseHosts(t)
	if err != nil {
		return nil, err
	}
	query := u.Query()
	for _, addr := range addrs[1:] {
		query.Add("addr", addr)
	}
	u.Scheme, u.Host, u.RawQuery = nodeScheme(t), addrs[0], query.Encode()
	return u, nil
}
