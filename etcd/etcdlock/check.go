package etcdlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-semver/semver"
)

// stragglerTimeout is how long Check waits for other endpoints after the first has responded.
const stragglerTimeout = 100 * time.Millisecond

// Check returns a warning for each etcd version in the cluster that can revoke live leases.
// It ignores endpoints that have not responded 100 ms after the first one, and returns an error
// only if none responds before ctx is done. It needs no privileges.
func (c *Coordinator) Check(ctx context.Context) (warnings []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endpoints := c.client.Endpoints()
	versions, errs := make([]string, len(endpoints)), make([]error, len(endpoints))
	var wg sync.WaitGroup
	for i, endpoint := range endpoints {
		wg.Go(func() {
			resp, err := c.client.Status(ctx, endpoint)
			if errs[i] = err; err == nil {
				versions[i] = resp.Version
				time.AfterFunc(stragglerTimeout, cancel)
			}
		})
	}
	wg.Wait()
	if anyResponded := slices.Contains(errs, nil); !anyResponded {
		return nil, fmt.Errorf("etcdlock: check: %w", errors.Join(errs...))
	}
	seen := map[string]bool{}
	for _, version := range versions {
		if !seen[version] && revokesLiveLeases(version) {
			warnings = append(warnings, "etcd "+version+" may end leases that are in use "+
				"when a frozen leader resumes; upgrade to 3.4.31, 3.5.13 or newer")
		}
		seen[version] = true
	}
	return warnings, nil
}

// revokesLiveLeases reports whether version lacks https://github.com/etcd-io/etcd/pull/16822.
// A version that cannot be parsed is assumed to have the fix.
func revokesLiveLeases(version string) bool {
	v, err := semver.NewVersion(version)
	if err != nil {
		return false
	}
	switch {
	case v.Major != 3:
		return v.Major < 3
	case v.Minor == 4:
		return v.Patch < 31
	case v.Minor == 5:
		return v.Patch < 13
	}
	return v.Minor < 4
}
