// Package raftkv holds the lock and queue logic that etcdlock and consullock share.
//
// Both servers are replicated key-value stores that number their writes with a growing
// revision (Consul's index) and delete a key when its lease (Consul's session) ends. A held
// lock is one such key, and so is each entry in its queue. This package interprets those keys.
// The drivers read, write and watch them. The type parameter L is the driver's lease ID.
package raftkv

import (
	"errors"
	"fmt"
	"strings"

	"github.com/pitonlock/piton"
)

// Driver is a driver's package name, used as the prefix of its errors.
type Driver string

// ValidateHolder checks a lock name and a holder ID. Neither may contain a zero byte, which
// keys and lease IDs use as a separator.
func (d Driver) ValidateHolder(lock, holder string) error {
	if err := piton.ValidateLock(lock); err != nil {
		return err
	}
	if holder == "" || strings.ContainsRune(holder, 0) {
		return fmt.Errorf("%s: holder ID %q is empty or contains a zero byte", d, holder)
	}
	return nil
}

// ValidateRequest rejects a request that can never be granted.
func (d Driver) ValidateRequest(r piton.Request) error {
	switch err := d.ValidateHolder(r.Lock, r.Holder); {
	case err != nil:
		return err
	case r.TTL <= 0:
		return fmt.Errorf("%s: TTL %v must be positive", d, r.TTL)
	case r.Floor >= piton.MaxToken:
		return fmt.Errorf("%s: no token is left above floor %d", d, r.Floor)
	}
	return nil
}

// Wrap adds the operation and the lock name to err. It returns nil and refusals unchanged.
func (d Driver) Wrap(op, lock string, err error) error {
	if err == nil || errors.Is(err, piton.ErrHeld) || errors.Is(err, piton.ErrLost) {
		return err
	}
	return fmt.Errorf("%s: %s %q: %w", d, op, lock, err)
}

// ForeignKeyError describes a key under Piton's prefix that Piton cannot parse.
func ForeignKeyError(key string, value []byte) error {
	return fmt.Errorf("key %q was not written by piton: its value is %.100q", key, value)
}
