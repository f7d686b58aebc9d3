//go:build unix

package sqlitelock

import "golang.org/x/sys/unix"

// checkWritable checks read and write permission without opening path; see createFile for why.
func checkWritable(path string) error { return unix.Access(path, unix.R_OK|unix.W_OK) }
