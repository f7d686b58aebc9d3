// Package baseline implements, on each coordinator, the lock that most programs write by hand: a
// key with a TTL and, optionally, a counter for fencing tokens. The lab compares Piton with it.
package baseline

import (
	"context"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/backend"
	pitonconsul "github.com/pitonlock/piton/consul"
	pitonetcd "github.com/pitonlock/piton/etcd"
	pitonredis "github.com/pitonlock/piton/redis"
)

// A Server stores baseline locks.
type Server interface {
	Lock(name string) Lock
	// Delete removes a lock and its counter, even if the lock is held.
	Delete(ctx context.Context, name string) error
	Close() error
}

// Open connects to the coordinator at the URL raw. Table names start with prefix.
func Open(ctx context.Context, raw, prefix string) (Server, error) {
	scheme, _, _ := strings.Cut(strings.ToLower(raw), ":")
	switch system, _, _ := strings.Cut(scheme, "+"); system {
	case "sqlite", "postgres", "postgresql", "mysql", "mariadb":
		db, dialect, err := backend.OpenStorage(ctx, raw)
		if err != nil {
			return nil, err
		}
		return newSQLServer(db, dialect, prefix), nil
	case "redis", "rediss":
		client, err := pitonredis.NewClient(raw)
		if err != nil {
			return nil, err
		}
		return redisServer{client}, nil
	case "redlock", "redlocks":
		clients, err := pitonredis.NewRedlockClients(raw)
		if err != nil {
			return nil, err
		}
		return redlockServer(clients), nil
	case "etcd", "etcds":
		client, err := pitonetcd.NewClient(raw)
		if err != nil {
			return nil, err
		}
		return etcdServer{client}, nil
	case "consul", "consuls":
		client, err := pitonconsul.NewClient(raw)
		if err != nil {
			return nil, err
		}
		return consulServer{client}, nil
	}
	return nil, &backend.URLError{Problem: fmt.Sprintf(
		"coordinator %s cannot be shared between processes; use sqlite:///path or a server URL",
		backend.Redact(raw))}
}

// Setup creates the lock table, if server needs one.
func Setup(ctx context.Context, server Server) error {
	if db, ok := server.(*sqlServer); ok {
		return db.exec(ctx, "create")
	}
	return nil
}

// Teardown removes the named locks and whatever Setup created.
func Teardown(ctx context.Context, server Server, locks []string) error {
	if db, ok := server.(*sqlServer); ok {
		return db.exec(ctx, "drop")
	}
	for _, name := range locks {
		if err := server.Delete(ctx, name); err != nil {
			return err
		}
	}
	return nil
}
