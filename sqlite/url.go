package sqlite

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/pitonlock/piton/internal/connect"
)

// parsePath returns the file that t names.
func parsePath(t connect.Target) (string, error) {
	u, err := t.Parse()
	switch {
	case err != nil:
		return "", err
	case u.Opaque != "" || u.Host != "":
		abs, _ := filepath.Abs(u.Opaque + u.Host + u.Path) // only a suggestion
		return "", t.Errorf("the path must be absolute, after three slashes; use %s", &url.URL{Scheme: "sqlite", Path: abs})
	case u.Path == "" || strings.HasSuffix(u.Path, "/"):
		return "", t.Errorf("the file name is missing; use sqlite:///path/to/file.db")
	case u.RawQuery != "" || u.Fragment != "":
		return "", t.Errorf("unexpected ?options or #fragment; in a file name, write ? as %%3F and # as %%23")
	}
	if info, err := os.Stat(u.Path); err == nil && info.IsDir() {
		return "", t.Errorf("the path is a directory; add a file name")
	}
	return u.Path, nil
}

// creatablePath is like parsePath, but rejects a missing directory, which is usually a typo.
func creatablePath(t connect.Target) (string, error) {
	path, err := parsePath(t)
	if dir := filepath.Dir(path); err == nil && isMissing(dir) {
		return "", t.Errorf("directory %s does not exist; create it, or correct the path", dir)
	}
	return path, err
}

func requireExisting(t connect.Target) error {
	if path, err := parsePath(t); err == nil && isMissing(path) {
		return t.Errorf("there is no such file; use the path of an existing database")
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
