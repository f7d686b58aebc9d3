package consullock_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/consul/consullock"
	. "github.com/pitonlock/piton/internal/raftkv/raftkvtest"
	"github.com/pitonlock/piton/internal/servertest"
)

func TestMain(m *testing.M) { os.Exit(servertest.Main(m)) }

// client is a coordinator with its own connections. It implements raftkvtest.Client.
type client struct {
	*consullock.Coordinator
	consul    *api.Client
	transport interceptedTransport
}

func (c client) Close() error {
	c.transport.CloseIdleConnections()
	return nil
}

func connect(addr string) (client, error) {
	transport := interceptedTransport{&http.Transport{}}
	consul, err := api.NewClient(&api.Config{Address: addr, HttpClient: &http.Client{Transport: transport}})
	if err != nil {
		return client{}, err
	}
	c, err := consullock.New(consul)
	return client{c, consul, transport}, err
}

func open(t *testing.T, addr string) client {
	t.Helper()
	c, err := connect(addr)
	Must(t, err)
	t.Cleanup(c.transport.CloseIdleConnections)
	return c
}

// startParallel marks the test as parallel and gives it its own server.
func startParallel(t *testing.T, args ...string) client {
	t.Helper()
	t.Parallel()
	return open(t, servertest.StartConsul(t, args...).Addr())
}

var requestKinds = map[string]string{
	"/v1/txn":              Txn,
	"/v1/kv/":              Get,
	"/v1/session/create":   Create,
	"/v1/session/renew/":   Renew,
	"/v1/session/destroy/": Revoke,
}

type interceptedTransport struct{ *http.Transport }

func (t interceptedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	kind := Other
	for prefix, k := range requestKinds {
		if strings.HasPrefix(r.URL.Path, prefix) {
			kind = k
		}
	}
	var resp *http.Response
	err := Intercept(r.Context(), kind, func(ctx context.Context) (err error) {
		resp, err = t.Transport.RoundTrip(r.WithContext(ctx))
		return err
	})
	if err != nil && resp != nil {
		return nil, errors.Join(err, resp.Body.Close())
	}
	return resp, err
}

var consistent = &api.QueryOptions{RequireConsistent: true}

func lockDir(lock string) string { return "piton/lock/" + consullock.Escape(lock) }

func (c client) Waiters(t *testing.T, lock string) (holders []string) {
	prefix := lockDir(lock) + "/wait-"
	pairs, _, err := c.consul.KV().List(prefix, consistent)
	Must(t, err)
	slices.SortFunc(pairs, func(a, b *api.KVPair) int { return cmp.Compare(a.CreateIndex, b.CreateIndex) })
	for _, pair := range pairs {
		holders = append(holders, strings.TrimPrefix(pair.Key, prefix))
	}
	return holders
}

func (c client) Leases(t *testing.T) int {
	sessions, _, err := c.consul.Session().List(consistent)
	Must(t, err)
	return len(sessions)
}

func (c client) PermanentKeys(ctx context.Context, part string) (n int, err error) {
	pairs, _, err := c.consul.KV().List("piton/", consistent.WithContext(ctx))
	for _, pair := range pairs {
		if pair.Session == "" && strings.Contains(pair.Key, consullock.Escape(part)) {
			n++
		}
	}
	return n, err
}

func (c client) Revision(t *testing.T, lock string) int64 {
	pair, _, err := c.consul.KV().Get(lockDir(lock)+"/holder", consistent)
	Must(t, err)
	return int64(pair.ModifyIndex)
}

func (c client) Writes(t *testing.T) int {
	self, err := c.consul.Agent().Self()
	Must(t, err)
	raft, _ := self["Stats"]["raft"].(map[string]any)
	n, err := strconv.Atoi(fmt.Sprint(raft["last_log_index"]))
	Must(t, err)
	return n
}

func (c client) PutLock(t *testing.T, lock, value string) {
	session, _, err := c.consul.Session().CreateNoChecks(&api.SessionEntry{Node: "piton-locks", TTL: "60s"}, nil)
	Must(t, err)
	pair := &api.KVPair{Key: lockDir(lock) + "/holder", Value: []byte(value), Session: session}
	if ok, _, err := c.consul.KV().Acquire(pair, nil); !ok || err != nil {
		t.Fatalf("KV.Acquire = %v, %v, want true", ok, err)
	}
}
