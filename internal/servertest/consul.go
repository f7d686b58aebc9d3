package servertest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// Consul is a running Consul server with its agent, alone or as a member of a
// [ConsulCluster].
type Consul struct {
	*Server
	name string
	rpc  int // port for RPC and Raft
}

// consulPorts are a member's ports other than HTTP.
type consulPorts struct{ rpc, serf int }

// consulSettings allow short TTLs, speed up failure detection and keep dead members registered.
const consulSettings = `session_ttl_min = "1s" performance { raft_multiplier = 1 } autopilot { cleanup_dead_servers = false }`

var sharedConsul shared[*Consul]

// StartConsul starts a single Consul server for this test, with a minimum TTL of one second.
// args override the default flags, for example "-hcl", `session_ttl_min = "10s"`.
func StartConsul(tb TB, args ...string) *Consul {
	tb.Helper()
	server, err := startConsul(args...)
	return own(tb, server, err)
}

// SharedConsul returns the server shared by all tests of the binary. Use unique keys.
func SharedConsul(tb TB) *Consul {
	tb.Helper()
	return sharedConsul.get(tb, func() (*Consul, error) { return startConsul() })
}

// URL is consul://127.0.0.1:PORT.
func (c *Consul) URL() string { return "consul://" + c.Addr() }

// Data returns the data directory, which a test may change while the server is stopped.
func (c *Consul) Data() string { return filepath.Join(c.dir, "data") }

func startConsul(args ...string) (*Consul, error) {
	all, err := newConsuls(1, args)
	if err != nil {
		return nil, err
	}
	return all[0], all[0].start(freePort)
}

// newConsuls prepares the members of a cluster.
func newConsuls(size int, args []string) ([]*Consul, error) {
	ports := make([]consulPorts, size)
	for n := range ports {
		for _, port := range []*int{&ports[n].rpc, &ports[n].serf} {
			var err error
			if *port, err = freePort(); err != nil {
				return nil, err
			}
		}
	}
	all := make([]*Consul, size)
	for n := range all {
		var err error
		if all[n], err = newConsul(n, ports, args); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func newConsul(n int, ports []consulPorts, args []string) (*Consul, error) {
	binary, err := findConsul()
	if err != nil {
		return nil, err
	}
	dir, err := newDir("consul")
	if err != nil {
		return nil, err
	}
	name := fmt.Sprint("m", n)
	fixed := []string{
		"agent", "-server", "-bootstrap-expect", strconv.Itoa(len(ports)), "-node", name, "-disable-host-node-id",
		"-data-dir", filepath.Join(dir, "data"), "-bind", "127.0.0.1", "-client", "127.0.0.1",
		"-dns-port", "-1", "-grpc-port", "-1", "-serf-wan-port", "-1",
		"-server-port", strconv.Itoa(ports[n].rpc), "-serf-lan-port", strconv.Itoa(ports[n].serf),
		"-retry-interval", "1s", "-hcl", consulSettings,
	}
	for other, p := range ports {
		if other != n {
			fixed = append(fixed, "-retry-join", "127.0.0.1:"+strconv.Itoa(p.serf))
		}
	}
	return &Consul{name: name, rpc: ports[n].rpc, Server: &Server{
		kind: "consul", binary: binary, dir: dir, stopSignal: syscall.SIGTERM,
		probe: func(conn net.Conn) error { return probeConsul(conn, name) },
		args: func(port int) []string {
			return append(append(fixed[:len(fixed):len(fixed)], "-http-port", strconv.Itoa(port)), args...)
		},
	}}, nil
}

// findConsul also searches the directories that consul.sh installs to.
func findConsul() (string, error) {
	path, err := find("consul", "consul, of Debian 11 only; sh internal/servertest/install.sh")
	if err == nil || errors.Is(err, errUnsupported) {
		return path, err
	}
	dirs := []string{"/usr/local/bin"}
	if cache, noCache := os.UserCacheDir(); noCache == nil {
		dirs = append(dirs, filepath.Join(cache, "piton", "bin"))
	}
	for _, dir := range dirs {
		if found, missing := exec.LookPath(filepath.Join(dir, "consul")); missing == nil {
			return found, nil
		}
	}
	return "", err
}

// probeConsul checks that the member is in the catalog; until then it rejects sessions.
func probeConsul(conn net.Conn, name string) error {
	body, err := httpGet(conn, "/v1/catalog/node/"+name+"?consistent", http.StatusOK)
	if err != nil {
		return err
	}
	var entry struct{ Node *struct{ Node string } }
	if err := json.Unmarshal(body, &entry); err != nil {
		return err
	}
	if entry.Node == nil {
		return fmt.Errorf("%s is not in the catalog", name)
	}
	return nil
}

// ConsulCluster is a cluster of Consul servers.
type ConsulCluster struct{ Members []*Consul }

// StartConsulCluster starts three servers for this test. An unresponsive leader is replaced
// after a second or two.
func StartConsulCluster(tb TB, args ...string) *ConsulCluster {
	tb.Helper()
	members, err := newConsuls(3, args)
	check(tb, err)
	startMembers(tb, members)
	return &ConsulCluster{members}
}

// Leader waits until a majority agrees on a responsive leader and returns it.
func (c *ConsulCluster) Leader(tb TB) *Consul {
	tb.Helper()
	return awaitLeader(tb, c.Members)
}

func (c *Consul) status() (id, leader string, err error) {
	reply, err := statusClient.Get("http://" + c.Addr() + "/v1/status/leader")
	if err != nil {
		return "", "", err
	}
	defer reply.Body.Close()
	err = json.NewDecoder(reply.Body).Decode(&leader)
	return "127.0.0.1:" + strconv.Itoa(c.rpc), strings.TrimSpace(leader), err
}
