//go:build unix

package group

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// LookPath resolves a command name against path as a shell does. Unlike exec.LookPath, it
// distinguishes a missing file (ENOENT) from one that is not executable (EACCES).
func LookPath(name, path string) (string, error) {
	if strings.Contains(name, "/") {
		return name, checkExecutable(name)
	}
	err := error(syscall.ENOENT)
	for _, dir := range filepath.SplitList(path) {
		if dir == "" {
			dir = "."
		}
		file := filepath.Join(dir, name)
		if !strings.Contains(file, "/") {
			file = "./" + file
		}
		switch e := checkExecutable(file); e {
		case nil:
			return file, nil
		case syscall.EACCES:
			err = e
		}
	}
	return "", err
}

func checkExecutable(file string) error {
	info, err := os.Stat(file)
	if err != nil {
		return syscall.ENOENT
	}
	if info.IsDir() || unix.Access(file, unix.X_OK) != nil {
		return syscall.EACCES
	}
	return nil
}
