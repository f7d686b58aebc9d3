package sqlitelock

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pitonlock/piton/internal/machine"
)

// absolutePath resolves path, rejecting the special names that SQLite drivers accept.
func absolutePath(path string) (string, error) {
	switch {
	case path == "":
		return "", errors.New("the path is empty; want a file such as /var/lib/app/locks.db")
	case path == ":memory:":
		return "", errors.New("processes cannot share an in-memory database; use a file or memlock")
	case strings.HasPrefix(path, "file:"):
		return "", fmt.Errorf("%q is a URI; want a plain path", path)
	case strings.ContainsRune(path, 0):
		return "", fmt.Errorf("the path %q contains a NUL character", path)
	}
	return filepath.Abs(path)
}

// prepareFile creates the file if needed and checks that SQLite can use it safely.
func prepareFile(path string) (os.FileInfo, error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of %s: %w", path, err)
	}
	if err := createFile(path); err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, fmt.Errorf("%s is a directory; want a file such as %s", path, filepath.Join(path, "locks.db"))
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file (%v)", path, info.Mode().Type())
	}
	if err := machine.CheckLocalFile(path); err != nil {
		return nil, err
	}
	if err := checkWritable(path); err != nil {
		return nil, fmt.Errorf("%s must be readable and writable: %w", path, err)
	}
	if err := checkWritable(dir); err != nil {
		return nil, fmt.Errorf("the directory of %s must be writable for the write-ahead log: %w", path, err)
	}
	return info, nil
}

// createFile durably creates an empty file with mode 0600, unless path exists.
//
// Closing any descriptor of a file drops all POSIX locks that the process holds on it, including
// those of a concurrent SQLite connection. So the file is closed first and then linked into place.
func createFile(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	temp, err := os.CreateTemp(filepath.Dir(path), ".piton-*")
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	if err := temp.Close(); err != nil {
		return err
	}
	if err := os.Link(temp.Name(), path); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%w; if the file system has no hard links, create an empty file first", err)
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
