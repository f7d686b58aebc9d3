package servertest

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// Etcd is a running etcd, alone or as a member of an [EtcdCluster].
type Etcd struct{ *Server }

var sharedEtcd shared[*Etcd]

// StartEtcd starts a single etcd member for this test. args override the default flags.
func StartEtcd(tb TB, args ...string) *Etcd {
	tb.Helper()
	server, err := startEtcd(args...)
	return own(tb, server, err)
}

// SharedEtcd returns the server shared by all tests of the binary. Use unique keys.
func SharedEtcd(tb TB) *Etcd {
	tb.Helper()
	return sharedEtcd.get(tb, func() (*Etcd, error) { return startEtcd() })
}

// URL is etcd://127.0.0.1:PORT.
func (e *Etcd) URL() string { return "etcd://" + e.Addr() }

// Endpoint is http://127.0.0.1:PORT.
func (e *Etcd) Endpoint() string { return "http://" + e.Addr() }

// Data returns the data directory, which a test may change while the server is stopped.
func (e *Etcd) Data() string { return filepath.Join(e.dir, "data") }

// soloTiming lets a single member elect itself quickly.
var soloTiming = []string{"--heartbeat-interval", "20", "--election-timeout", "100"}

func startEtcd(args ...string) (*Etcd, error) {
	peer, err := freePort()
	if err != nil {
		return nil, err
	}
	members := map[string]int{"m0": peer}
	e, err := newEtcd("m0", members, append(soloTiming[:len(soloTiming):len(soloTiming)], args...))
	if err != nil {
		return nil, err
	}
	if err := e.start(freePort); err != nil {
		return nil, err
	}
	return e, nil
}

// newEtcd prepares one member. members maps each name to its peer port.
func newEtcd(name string, members map[string]int, args []string) (*Etcd, error) {
	binary, err := find("etcd", "etcd-server")
	if err != nil {
		return nil, err
	}
	dir, err := newDir("etcd")
	if err != nil {
		return nil, err
	}
	var cluster []string
	for member, port := range members {
		cluster = append(cluster, fmt.Sprintf("%s=http://127.0.0.1:%d", member, port))
	}
	peer := fmt.Sprintf("http://127.0.0.1:%d", members[name])
	return &Etcd{&Server{
		kind: "etcd", binary: binary, dir: dir, probe: probeEtcd, stopSignal: syscall.SIGTERM,
		// Releases before 3.5 require this on anything but amd64.
		env: []string{"ETCD_UNSUPPORTED_ARCH=" + runtime.GOARCH},
		args: func(port int) []string {
			client := "http://127.0.0.1:" + strconv.Itoa(port)
			return append([]string{
				"--name", name, "--data-dir", filepath.Join(dir, "data"),
				"--listen-client-urls", client, "--advertise-client-urls", client,
				"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
				"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-state", "new",
			}, args...)
		},
	}}, nil
}

// probeEtcd checks that the member has a leader and can serve requests.
func probeEtcd(conn net.Conn) error {
	_, err := httpGet(conn, "/health", http.StatusOK)
	return err
}

// EtcdCluster is a cluster of etcd members.
type EtcdCluster struct{ Members []*Etcd }

// StartEtcdCluster starts three members for this test. An unresponsive leader is replaced
// after about half a second.
func StartEtcdCluster(tb TB, args ...string) *EtcdCluster {
	tb.Helper()
	peers := map[string]int{"m0": FreePort(tb), "m1": FreePort(tb), "m2": FreePort(tb)}
	args = append([]string{"--heartbeat-interval", "50", "--election-timeout", "500"}, args...)
	c := &EtcdCluster{}
	for n := range len(peers) {
		m, err := newEtcd(fmt.Sprint("m", n), peers, args)
		check(tb, err)
		c.Members = append(c.Members, m)
	}
	startMembers(tb, c.Members)
	return c
}

// Endpoints are the members' client addresses.
func (c *EtcdCluster) Endpoints() []string {
	var all []string
	for _, m := range c.Members {
		all = append(all, m.Endpoint())
	}
	return all
}

// Leader waits until a majority agrees on a responsive leader and returns it.
func (c *EtcdCluster) Leader(tb TB) *Etcd {
	tb.Helper()
	return awaitLeader(tb, c.Members)
}

func (e *Etcd) status() (id, leader string, err error) {
	reply, err := statusClient.Post(e.Endpoint()+"/v3/maintenance/status", "application/json", strings.NewReader("{}"))
	if err != nil {
		return "", "", err
	}
	defer reply.Body.Close()
	var status struct {
		Header struct {
			Member string `json:"member_id"`
		}
		Leader string
	}
	if err := json.NewDecoder(reply.Body).Decode(&status); err != nil {
		return "", "", err
	}
	return status.Header.Member, status.Leader, nil
}
