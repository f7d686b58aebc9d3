package servertest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// run holds this process's temporary directory. The lock on the file alive lasts as long as
// the process and tells other runs that the directory is in use.
var run struct {
	sync.Mutex
	base, dir string
	alive     *os.File
	program   string // set by OutsideOfTests
}

// OutsideOfTests prepares the package for use by an ordinary program, in place of [Main].
// Call end after the last server has stopped; it removes all data, including templates.
func OutsideOfTests(program string) (end func() error) {
	run.Lock()
	defer run.Unlock()
	run.program = program
	return endRun
}

// newDir creates an empty directory inside the run's directory.
func newDir(name string) (string, error) {
	run.Lock()
	defer run.Unlock()
	if run.dir == "" {
		if err := beginRun(); err != nil {
			return "", fmt.Errorf("directory for %s: %w", name, err)
		}
	}
	return os.MkdirTemp(run.dir, name+"-")
}

// beginRun creates the run's directory and removes those of dead runs. The lock on base
// keeps other runs from removing the new directory before it is marked alive.
func beginRun() error {
	base, err := baseDir()
	if err != nil {
		return err
	}
	unlock, err := lockFile(filepath.Join(base, "lock"))
	if err != nil {
		return err
	}
	defer unlock()
	if err := sweep(base); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(base, "run-")
	if err != nil {
		return err
	}
	alive, free, err := tryLock(filepath.Join(dir, "alive"))
	if err != nil || !free {
		return fmt.Errorf("locking %s/alive: free %v: %w", dir, free, err)
	}
	run.base, run.dir, run.alive = base, dir, alive
	return os.Chmod(dir, 0o711) // servers may run as other users
}

// endRun removes the run's directory.
func endRun() error {
	run.Lock()
	defer run.Unlock()
	if run.dir == "" {
		return nil
	}
	unlock, err := lockFile(filepath.Join(run.base, "lock")) // excludes a concurrent sweep
	if err != nil {
		return err
	}
	defer unlock()
	err = errors.Join(removeDir(run.dir), run.alive.Close())
	run.dir = ""
	if run.program != "" {
		err = errors.Join(err, removeTemplates(run.base))
	}
	return err
}

// removeTemplates removes the templates unless another run is active. The caller locks base.
func removeTemplates(base string) error {
	runs, err := filepath.Glob(filepath.Join(base, "run-*"))
	if err != nil || len(runs) > 0 {
		return err
	}
	templates, err := filepath.Glob(filepath.Join(base, "template-*"))
	for _, t := range templates {
		err = errors.Join(err, os.RemoveAll(t))
	}
	return err
}

// sweep removes the directories of dead runs and kills the processes left in them.
func sweep(base string) error {
	dirs, err := filepath.Glob(filepath.Join(base, "run-*"))
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		alive, free, err := tryLock(filepath.Join(dir, "alive"))
		if err != nil {
			return err
		}
		if !free {
			continue
		}
		err = errors.Join(killAll(processesIn(dir)), removeDir(dir), alive.Close())
		if err != nil {
			return fmt.Errorf("removing the leftovers of a dead run: %w", err)
		}
	}
	return nil
}

// baseDir returns the directory shared by this user's runs. It prefers memory unless TMPDIR
// is set, because creating a database's thousand files takes a second on some disks.
func baseDir() (string, error) {
	candidates := []string{os.TempDir(), "/tmp", "/var/tmp"}
	if os.Getenv("TMPDIR") == "" && hasSpace("/dev/shm") {
		candidates = append([]string{"/dev/shm"}, candidates...)
	}
	var problems error
	for _, temporary := range candidates {
		base, err := baseIn(temporary)
		if err == nil {
			return base, nil
		}
		problems = errors.Join(problems, err)
	}
	return "", fmt.Errorf("no temporary directory for servers: %w", problems)
}

func baseIn(temporary string) (string, error) {
	temporary, err := filepath.EvalSymlinks(temporary)
	if err != nil {
		return "", err
	}
	if err := checkSearchable(temporary); err != nil {
		return "", err
	}
	base := filepath.Join(temporary, fmt.Sprintf("piton-%s-%d", cmp.Or(run.program, "servertest"), os.Getuid()))
	if err := os.Mkdir(base, 0o711); err != nil && !errors.Is(err, os.ErrExist) {
		return "", err
	}
	if err := checkOwned(base); err != nil {
		return "", err
	}
	return base, os.Chmod(base, 0o711)
}

// checkSearchable returns nil if all users can traverse dir, as a server's user must.
func checkSearchable(dir string) error {
	for ; ; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil {
			return err
		}
		if info.Mode().Perm()&0o001 == 0 {
			return fmt.Errorf("%s is closed to other users (%v)", dir, info.Mode().Perm())
		}
		if dir == filepath.Dir(dir) {
			return nil
		}
	}
}
