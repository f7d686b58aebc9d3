package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/pitonlock/piton/consul/consullock"
)

const consulForm = "consul://:ACLTOKEN@HOST:8500 (consuls:// for TLS, with ?cacert=FILE&cert=FILE&key=FILE; also ?datacenter=, ?namespace=, ?partition=)"

func (b *Backend) openConsul(ctx context.Context, raw string) error {
	client, address, err := consulClient(raw)
	if err != nil {
		return err
	}
	c, err := consullock.New(client)
	if err != nil {
		return err
	}
	there := contact{"coordinator", b.Redacted, consulSystem, strings.HasPrefix(strings.ToLower(raw), "consuls"), []string{address}}
	err = there.reach(ctx, func(ctx context.Context) error {
		// A read that only a leader answers which a majority has just confirmed. What it
		// does not find is answered with an index, too.
		_, meta, err := client.KV().Keys("piton/", "/", consulRead(ctx))
		if err == nil && meta.LastIndex == 0 {
			return errors.New("it answers, but not as Consul does")
		}
		return err
	})
	if err != nil {
		return err
	}
	check, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	b.Warnings, _ = c.Check(check) // an ACL token that may not ask has no use for them
	b.Traces = consulTraces{client}
	b.Coordinator, b.Close = c, noClose
	return nil
}

// OpenConsul returns a client of the Consul at raw. What raw leaves open is as Consul's
// own programs have it: from the environment (CONSUL_HTTP_TOKEN, CONSUL_CACERT and the
// others). Whether anybody answers there is not looked at. A mistake in raw is a
// [*URLError].
func OpenConsul(raw string) (*api.Client, error) {
	client, _, err := consulClient(raw)
	return client, err
}

func consulClient(raw string) (client *api.Client, address string, err error) {
	u, err := parse("coordinator", firstHost(raw))
	if err != nil {
		return nil, "", err
	}
	cfg := api.DefaultConfig()
	cfg.Address, cfg.Scheme = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "8500")), "http"
	given := optionsOf(u)
	given.take(&cfg.Datacenter, "datacenter")
	given.take(&cfg.Namespace, "namespace")
	given.take(&cfg.Partition, "partition")
	if u.Scheme == "consuls" {
		cfg.Scheme = "https"
		given.take(&cfg.TLSConfig.CAFile, "cacert")
		given.take(&cfg.TLSConfig.CertFile, "cert")
		given.take(&cfg.TLSConfig.KeyFile, "key")
	}
	token, ok := u.User.Password()
	if ok {
		cfg.Token, cfg.TokenFile = token, ""
	}
	err = given.nothingLeft("Consul")
	switch _, hosts, _ := cutHosts(raw); {
	case u.Hostname() == "":
		err = errors.New("the host is missing")
	case strings.Contains(hosts, ","):
		err = errors.New("it names several hosts; name one agent, which finds the servers by itself")
	case u.User.Username() != "":
		err = errors.New("it has a user, and Consul has ACL tokens and no users")
	}
	if err == nil {
		client, err = api.NewClient(cfg)
	}
	if err != nil {
		return nil, "", &URLError{fmt.Sprintf("coordinator %s: %s; write %s", Redact(raw), reason(err), consulForm)}
	}
	return client, cfg.Address, nil
}

func consulRead(ctx context.Context) *api.QueryOptions {
	return (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx)
}

// TTLProblem says, when that is what err is about, that the coordinator takes no TTL as
// short, or as long, as the one that it was asked for, and what to do.
func TTLProblem(err error) (text string, ok bool) {
	var ttl *consullock.TTLError
	if !errors.As(err, &ttl) {
		return "", false
	}
	return ttl.Error() + "; write a longer --ttl, or lower that setting on all servers", true
}

type consulTraces struct{ client *api.Client }

// consulFolder is where the keys of locks whose names begin with prefix are, as
// package consullock describes it.
func consulFolder(prefix string) string {
	return "piton/lock/" + strings.ReplaceAll(prefix, "/", "~2F")
}

func (t consulTraces) Kept(ctx context.Context, prefix string) (int, error) {
	kept := 0
	pairs, _, err := t.client.KV().List(consulFolder(prefix), consulRead(ctx))
	for _, pair := range pairs {
		if pair.Session == "" {
			kept++
		}
	}
	return kept, err
}

func (t consulTraces) Sweep(ctx context.Context, prefix string) error {
	write := new(api.WriteOptions).WithContext(ctx)
	pairs, _, err := t.client.KV().List(consulFolder(prefix), consulRead(ctx))
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		if pair.Session == "" {
			continue
		}
		if _, err := t.client.Session().Destroy(pair.Session, write); err != nil {
			return err
		}
	}
	_, err = t.client.KV().DeleteTree(consulFolder(prefix), write)
	return err
}
