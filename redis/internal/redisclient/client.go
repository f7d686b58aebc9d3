// Package redisclient hides the differences between go-redis and rueidis, and between a single
// server and a Cluster.
package redisclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/pitonlock/piton/redis/internal/script"
)

// Client is the part of a client library that both the coordinator and the guard use.
type Client interface {
	// Run runs a script at most once, sending the source only if the server has not cached it.
	// Arguments must be strings or int64s.
	Run(ctx context.Context, s script.Script, keys []string, args []any) ([]any, error)

	// EachPrimary calls f for the server, or concurrently for each primary of a Cluster. It joins
	// the errors, labeling those of Cluster nodes with their address.
	EachPrimary(ctx context.Context, f func(ctx context.Context, do DoFunc) error) error

	// IsServerError reports whether err is an error reply rather than a transport failure.
	IsServerError(err error) bool
}

// DoFunc sends a keyless command to one server. The reply is an int64, a string or a []any.
type DoFunc func(ctx context.Context, args ...string) (any, error)

// nodeErrors collects the errors of concurrent requests to several nodes.
type nodeErrors struct {
	mu  sync.Mutex
	all []error
}

func (e *nodeErrors) add(address string, err error) {
	if err == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.all = append(e.all, withAddress(address, err))
}

func (e *nodeErrors) join() error {
	if len(e.all) == 1 {
		return e.all[0] // rueidis does not recognize its errors once they are wrapped
	}
	return errors.Join(e.all...)
}

// withAddress prefixes err with address unless its message already contains it.
func withAddress(address string, err error) error {
	if strings.Contains(err.Error(), address) {
		return err
	}
	return fmt.Errorf("%s: %w", address, err)
}
