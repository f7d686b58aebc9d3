package consul

import (
	"context"
	"strings"

	"github.com/hashicorp/consul/api"
)

// A keyspace finds the keys of test locks, for the cleanup functions of connect.Conn.
type keyspace struct{ client *api.Client }

// keyPrefix escapes a prefix of lock names the way package consullock does.
func keyPrefix(prefix string) string {
	return "piton/lock/" + strings.ReplaceAll(prefix, "/", "~2F")
}

func (k keyspace) countLeftovers(ctx context.Context, prefix string) (int, error) {
	count := 0
	pairs, _, err := k.client.KV().List(keyPrefix(prefix), consistentRead(ctx))
	for _, pair := range pairs {
		if pair.Session == "" { // other keys are deleted with their session
			count++
		}
	}
	return count, err
}

func (k keyspace) purge(ctx context.Context, prefix string) error {
	pairs, _, err := k.client.KV().List(keyPrefix(prefix), consistentRead(ctx))
	if err != nil {
		return err
	}
	opts := new(api.WriteOptions).WithContext(ctx)
	for _, pair := range pairs {
		if pair.Session == "" {
			continue
		}
		if _, err := k.client.Session().Destroy(pair.Session, opts); err != nil {
			return err
		}
	}
	_, err = k.client.KV().DeleteTree(keyPrefix(prefix), opts)
	return err
}
