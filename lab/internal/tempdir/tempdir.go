// Package tempdir creates temporary directories that a later run can remove if their owner dies.
package tempdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pitonlock/piton/lab/internal/sys"
)

const prefix = "piton-prove-at-"

// A Dir is a temporary directory. A file lock shows that its owner is alive.
type Dir struct {
	Path string
	lock *os.File
}

// New creates and locks an empty directory.
func New() (*Dir, error) {
	// The leading dot hides the directory from RemoveAbandoned until it is locked.
	hidden, err := os.MkdirTemp("", "."+prefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory: %w; set TMPDIR to a writable one", err)
	}
	d, err := tryLock(hidden)
	if err != nil {
		return nil, errors.Join(err, os.Remove(hidden))
	}
	visible := filepath.Join(filepath.Dir(hidden), strings.TrimPrefix(filepath.Base(hidden), "."))
	if err := os.Rename(hidden, visible); err != nil {
		return nil, errors.Join(err, d.Remove())
	}
	d.Path = visible
	return d, nil
}

func tryLock(path string) (*Dir, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := sys.TryLock(file); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Dir{path, file}, nil
}

// Remove deletes the directory and its contents.
func (d *Dir) Remove() error { return errors.Join(os.RemoveAll(d.Path), d.lock.Close()) }

// Abandon unlocks the directory and leaves it for [RemoveAbandoned].
func (d *Dir) Abandon() error { return d.lock.Close() }

// RemoveAbandoned deletes each directory that has no owner, unless keep returns true for it.
// The directory is locked while keep runs.
func RemoveAbandoned(keep func(path string) bool) {
	paths, _ := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*"))
	for _, path := range paths {
		d, err := tryLock(path)
		switch {
		case err != nil: // in use
		case keep(path):
			_ = d.Abandon()
		default:
			_ = d.Remove() // the next run retries
		}
	}
}
