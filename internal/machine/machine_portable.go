//go:build unix && (!linux || piton_portable)

package machine

import "time"

// SystemClock returns the wall clock, the only clock that every Unix shares between processes and
// keeps running during suspend. Setting it forward expires leases early; setting it back delays
// their expiry.
//
// The boot ID is constant, so a lease outlives a reboot until its TTL ends. It must not be derived
// from kern.boottime: that value moves when the clock is set, and two processes with different IDs
// would each consider the other's leases expired.
func SystemClock() (Clock, error) {
	return Clock{BootID: "wall-clock", Now: func() int64 { return time.Now().UnixNano() }}, nil
}

// CheckLocalFile returns nil: there is no portable way to identify a file system.
func CheckLocalFile(string) error { return nil }
