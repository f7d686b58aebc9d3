// Package connect is the registry behind package backend.
//
// The top package of each backend module calls [Register], and uses [Target] to parse URLs and
// [Target.Probe] to diagnose failed connections. The CLI and the lab call this package directly
// for what the public API leaves out, such as warnings and the cleanup of test locks.
package connect

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pitonlock/piton"
	"github.com/pitonlock/piton/sqlguard"
)

// A Backend describes one kind of server. Only Name, Schemes and Example are required.
type Backend struct {
	Name    string   // as shown in documentation: "PostgreSQL"
	Schemes []string // in lowercase
	Example string   // a short URL, suggested when a scheme is unknown

	OpenCoordinator func(context.Context, Target) (Conn, error)
	Profile         Profile

	// A SQL backend sets OpenDB and Dialect, and is guarded by sqlguard. Others set OpenGuard.
	OpenDB    func(context.Context, Target) (*sql.DB, error)
	Dialect   sqlguard.Dialect
	OpenGuard func(context.Context, Target) (piton.Guard, func() error, error)

	// BlockedSealAdvice says how to end a SQL transaction that blocks a seal.
	BlockedSealAdvice string
	// Advice suggests a fix if err is a refusal by this kind of server, and returns "" otherwise.
	Advice func(err error) string
	// TTLError returns the error in err's chain that rejects a TTL, or nil.
	TTLError func(err error) error
	// ConnectionErrors are the client's own sentinel errors for a broken connection.
	ConnectionErrors []error

	// RequireExisting returns an error if opening the target would create it.
	RequireExisting func(Target) error
	// Proxyable returns a URL that still works when its hosts are replaced by TCP proxies, and
	// the default port. ok is false if there is no such URL.
	Proxyable func(Target) (url, defaultPort string, ok bool)
}

// A Profile holds the fixed properties of a coordinator that the CLI allows for.
type Profile struct {
	Local     bool          // locks exclude only goroutines of this process
	ExpiryLag time.Duration // how long a lease may outlive its TTL
	DoubleTTL bool          // a lease may last twice its TTL
	TradeOff  string        // the gives_up field of piton check
}

var (
	mu       sync.RWMutex
	backends []Backend // append-only
)

// Register adds a backend. It panics if one of its schemes is empty or already registered.
func Register(b Backend) {
	mu.Lock()
	defer mu.Unlock()
	for _, scheme := range b.Schemes {
		if _, taken := find(backends, scheme); taken || scheme == "" {
			panic(fmt.Sprintf("backend: scheme %q is empty or already registered", scheme))
		}
	}
	backends = append(backends, b)
}

// Backends returns the registered backends, sorted by their first scheme.
func Backends() []Backend {
	mu.RLock()
	defer mu.RUnlock()
	return slices.SortedFunc(slices.Values(backends), func(a, b Backend) int {
		return cmp.Compare(a.Schemes[0], b.Schemes[0])
	})
}

func find(all []Backend, scheme string) (Backend, bool) {
	for _, b := range all {
		if slices.Contains(b.Schemes, scheme) {
			return b, true
		}
	}
	return Backend{}, false
}

func (b Backend) supports(role Role) bool {
	switch role {
	case Coordinator:
		return b.OpenCoordinator != nil
	case Guard:
		return b.OpenGuard != nil || b.OpenDB != nil
	}
	return b.OpenDB != nil
}

// knownModules lets an error name the missing import. A backend works without being listed.
var knownModules = map[string]string{
	"redis": "redis", "redis+sentinel": "redis", "redis+cluster": "redis", "redlock": "redis",
	"rediss": "redis", "rediss+sentinel": "redis", "rediss+cluster": "redis", "redlocks": "redis",
	"etcd": "etcd", "etcds": "etcd",
	"consul": "consul", "consuls": "consul",
	"postgres": "postgres", "postgresql": "postgres",
	"mysql": "mysql", "mariadb": "mysql",
	"sqlite": "sqlite",
}

// Lookup validates the URL of t and returns the backend that can open it in its role.
func Lookup(t Target) (Backend, error) {
	u, err := t.Parse()
	if err != nil {
		return Backend{}, err
	}
	b, registered := find(Backends(), u.Scheme)
	switch module := knownModules[u.Scheme]; {
	case b.supports(t.Role):
		return b, nil
	case registered:
		err = t.Errorf("%s cannot be used as a %s; use %s", b.Name, t.Role, examples(t.Role))
	case module != "":
		err = t.Errorf(`backend is not linked; add import _ "github.com/pitonlock/piton/%s"`, module)
	case u.Scheme == "":
		err = t.Errorf("missing scheme; use %s", examples(t.Role))
	default:
		err = t.Errorf("unknown scheme %q; use %s", u.Scheme, examples(t.Role))
	}
	return Backend{}, err
}

// examples lists a URL for each registered backend that supports role.
func examples(role Role) string {
	var urls []string
	for _, b := range Backends() {
		if b.supports(role) {
			urls = append(urls, b.Example)
		}
	}
	return cmp.Or(strings.Join(urls, ", "), "a SQL database, and import its backend")
}

// RequireExisting returns a [*URLError] if opening url would create a file. It leaves other
// problems for the Open functions to report.
func RequireExisting(role Role, url string) error {
	t := Target{Role: role, URL: url}
	if b, _ := Lookup(t); b.RequireExisting != nil {
		return b.RequireExisting(t)
	}
	return nil
}

// Endpoints returns the host:port addresses in url, and a function that rewrites url to use
// proxies for them. ok is false if the servers cannot be proxied: files, TLS connections that
// verify the host name, and servers that redirect their clients.
func Endpoints(url string) (addrs []string, rewrite func(proxies []string) string, ok bool) {
	t := Target{Role: Coordinator, URL: url}
	b, _ := Lookup(t)
	if b.Proxyable == nil {
		return nil, nil, false
	}
	url, port, ok := b.Proxyable(t)
	_, addrs, err := t.ParseHosts(port)
	if !ok || err != nil {
		return nil, nil, false
	}
	head, _, tail := cutHosts(url)
	return addrs, func(proxies []string) string { return head + strings.Join(proxies, ",") + tail }, true
}
