//go:build linux

// Package folder has the temporary folders of proofs, and finds those of dead ones.
package folder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// begin is what their names begin with. They get it when they are locked, and not before.
const begin = "piton-prove-at-"

// A Folder is locked as long as its process lives.
type Folder struct {
	Path  string
	alive *os.File
}

// New makes an empty one.
func New() (*Folder, error) {
	hidden, err := os.MkdirTemp("", ".piton-prove-")
	if err != nil {
		return nil, fmt.Errorf("no temporary folder: %w; set TMPDIR to one that exists, is yours and has room", err)
	}
	f, err := lock(hidden)
	if err == nil {
		f.Path = filepath.Join(filepath.Dir(hidden), begin+strings.TrimPrefix(filepath.Base(hidden), ".piton-prove-"))
		err = os.Rename(hidden, f.Path)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(hidden))
	}
	return f, nil
}

func lock(path string) (*Folder, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &Folder{path, file}, nil
}

// Remove removes it with all that is in it.
func (f *Folder) Remove() error { return errors.Join(os.RemoveAll(f.Path), f.alive.Close()) }

// Leave leaves it to the next proof.
func (f *Folder) Leave() error { return f.alive.Close() }

// RemoveDead removes the folders of processes that have died, except for those that keep
// wants to see again. Nobody else looks at one meanwhile.
func RemoveDead(keep func(path string) bool) {
	all, _ := filepath.Glob(filepath.Join(os.TempDir(), begin+"*")) // the pattern is well-formed
	for _, path := range all {
		f, err := lock(path)
		if err != nil {
			continue // it is somebody's
		}
		if keep(path) {
			_ = f.alive.Close()
			continue
		}
		_ = f.Remove() // what cannot be removed now is looked at again
	}
}
