package backend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/pitonlock/piton/etcd/etcdlock"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const etcdForm = "etcd://USER:PASSWORD@HOST:2379,HOST:2379 (etcds:// for TLS, with ?cacert=FILE&cert=FILE&key=FILE as etcdctl has them)"

func (b *Backend) openEtcd(ctx context.Context, raw string) error {
	cfg, err := etcdURL(raw)
	if err != nil {
		return err
	}
	var client *clientv3.Client
	var c *etcdlock.Coordinator
	there := contact{"coordinator", b.Redacted, etcdSystem, cfg.TLS != nil, cfg.Endpoints}
	err = there.reach(ctx, func(ctx context.Context) error {
		// The client asks again and again where nobody listens, and says "in time" then.
		if client, err = clientv3.New(cfg); err != nil {
			return err
		}
		if c, err = etcdlock.New(client); err == nil {
			_, err = client.Get(ctx, "piton/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		}
		return err
	})
	if err != nil {
		if client != nil {
			_ = client.Close()
		}
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ReachTimeout)
	defer cancel()
	b.Faults, _ = c.Check(ctx) // a user that may not ask has no use for them
	b.Traces = etcdTraces{client}
	b.Coordinator, b.Close = c, client.Close
	return nil
}

// OpenEtcd returns a client of the etcd at raw. Whether anybody answers there is not
// looked at. A mistake in raw is a [*URLError].
func OpenEtcd(raw string) (*clientv3.Client, error) {
	cfg, err := etcdURL(raw)
	if err != nil {
		return nil, err
	}
	return clientv3.New(cfg)
}

func etcdURL(raw string) (clientv3.Config, error) {
	cfg, err := etcdConfig(raw)
	var mistake *URLError
	if err != nil && !errors.As(err, &mistake) {
		err = &URLError{fmt.Sprintf("coordinator %s: %s; write %s", Redact(raw), reason(err), etcdForm)}
	}
	return cfg, err
}

func etcdConfig(raw string) (clientv3.Config, error) {
	cfg := clientv3.Config{
		DialTimeout: 2 * time.Second,
		// A member that is frozen or cut off is left after 12 s, gRPC's least; until then
		// etcdlock asks others beside it.
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second,
		Logger: zap.NewNop(), // stderr belongs to the command
	}
	u, hosts, err := splitHosts("coordinator", raw, "2379")
	if err != nil {
		return cfg, err
	}
	cfg.Endpoints = hosts
	cfg.Username = u.User.Username()
	cfg.Password, _ = u.User.Password()
	given := optionsOf(u)
	if u.Scheme == "etcds" {
		var info transport.TLSInfo
		given.take(&info.TrustedCAFile, "cacert")
		given.take(&info.CertFile, "cert")
		given.take(&info.KeyFile, "key")
		cfg.TLS = &tls.Config{}
		if !info.Empty() || info.TrustedCAFile != "" {
			if cfg.TLS, err = info.ClientConfig(); err != nil {
				return cfg, err
			}
		}
	}
	switch err := given.nothingLeft("etcd"); {
	case err != nil:
		return cfg, err
	case (cfg.Username == "") != (cfg.Password == ""):
		return cfg, errors.New("of user and password one is missing")
	}
	return cfg, nil
}

type etcdTraces struct{ client *clientv3.Client }

// The keys of locks are described in package etcdlock.
func etcdKeys(prefix string) [2]string {
	return [2]string{"piton/lock/" + prefix, "piton/offset/" + prefix}
}

func (t etcdTraces) Kept(ctx context.Context, prefix string) (int, error) {
	kept := 0
	for _, key := range etcdKeys(prefix) {
		answer, err := t.client.Get(ctx, key, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return 0, err
		}
		kept += int(answer.Count)
	}
	return kept, nil
}

// Sweep leaves the etcd leases of locks that are held: without a key they only end.
func (t etcdTraces) Sweep(ctx context.Context, prefix string) error {
	for _, key := range etcdKeys(prefix) {
		if _, err := t.client.Delete(ctx, key, clientv3.WithPrefix()); err != nil {
			return err
		}
	}
	return nil
}
