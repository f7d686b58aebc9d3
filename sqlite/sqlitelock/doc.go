// Package sqlitelock is the embedded coordinator: processes on one Unix machine share locks through
// a SQLite file, with no server.
//
//	coordinator, err := sqlitelock.Open("/var/lib/app/locks.db")
//	defer coordinator.Close()
//	locker, err := piton.New(coordinator)
//
// It runs package sqllock on a connection configured for durability. A token is on disk before
// Acquire returns, so it survives a crash or power loss.
//
// # Expiry
//
// On Linux, leases expire by the boot clock, which cannot be set, and a reboot ends them all.
//
// Other Unix systems use the wall clock. Setting it forward expires leases early, so attach a guard.
// A lease outlives a reboot until its TTL ends. This mode is tested on Linux with the
// piton_portable build tag; it has not been run on macOS or BSD.
//
// # Errors
//
// While another process is writing, a call waits until its context ends, for at most 10 seconds.
// A timeout wraps [piton.ErrUnavailable], as does a damaged, removed or replaced file; nothing was
// changed. A failed commit wraps [piton.ErrUnknown]. A running statement is not interrupted.
//
// # Limitations
//
// The file must be on a local disk and used by one machine only. A process that is stopped in the
// middle of a write blocks all writers until it resumes or dies. A process must not also open the
// file through a SQLite library other than modernc.org/sqlite, or the file may be corrupted.
package sqlitelock
