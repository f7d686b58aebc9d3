// Package lease holds what redislock and redlock have in common: request validation, the reply
// format of their scripts, and the hash that represents a lease on one server.
package lease

import (
	"fmt"
	"time"

	"github.com/pitonlock/piton"
)

// ValidateRequest checks r before it is sent. pkg is the package name to use in errors.
func ValidateRequest(pkg string, r piton.Request) error {
	if err := piton.ValidateLock(r.Lock); err != nil {
		return err
	}
	switch {
	case r.Holder == "":
		return fmt.Errorf("%s: holder is empty; want a unique ID per acquisition", pkg)
	case r.Floor >= piton.MaxToken:
		return fmt.Errorf("%s: no token above the floor %d is left; want a floor below %d", pkg, r.Floor, piton.MaxToken)
	}
	return validateTTL(pkg, r.TTL)
}

// ValidateGrant checks g before it is renewed. pkg is the package name to use in errors.
func ValidateGrant(pkg string, g piton.Grant) error {
	if err := piton.ValidateLock(g.Lock); err != nil {
		return err
	}
	return validateTTL(pkg, g.TTL)
}

func validateTTL(pkg string, ttl time.Duration) error {
	if ttl < time.Millisecond {
		return fmt.Errorf("%s: TTL %v is too short; want at least 1ms", pkg, ttl)
	}
	return nil
}

// EvictionWarning returns the warning for a maxmemory-policy other than noeviction.
func EvictionWarning(policy string) string {
	return "maxmemory-policy is " + policy + ", so a full server may evict a held lock; set noeviction"
}
