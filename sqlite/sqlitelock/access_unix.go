package sqlitelock

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// createFile makes an empty file that only its owner may use, durably, unless
// there is one. It never holds a descriptor of the file: closing one would drop
// the POSIX locks that SQLite has on the same file in this process.
func createFile(path, folder string) error {
	err := unix.Mknod(path, unix.S_IFREG|0o600, 0)
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	if err != nil {
		return err
	}
	dir, err := os.Open(folder)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// writable reports why path cannot be read and written by this process.
func writable(path string) error { return unix.Access(path, unix.R_OK|unix.W_OK) }
