// Package machine provides what the SQLite coordinator needs from the operating system: a clock
// that all processes on the machine share, and a check that a file is safe to share.
package machine

// Clock is a time source shared by all processes on one machine.
type Clock struct {
	// BootID identifies the origin of Now. Readings with different IDs cannot be compared, so a
	// lease recorded under another ID counts as expired.
	BootID string

	// Now returns nanoseconds since the origin, including time spent suspended.
	Now func() int64
}
