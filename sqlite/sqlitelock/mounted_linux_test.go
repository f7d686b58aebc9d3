//go:build linux && !piton_portable

package sqlitelock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func init() { helpers["open-mounted"] = openMounted }

// openMounted opens the file through a bind mount of the file alone, as a container might.
func openMounted() error {
	path := os.Getenv("PITON_TEST_PATH")
	mounted := filepath.Join(filepath.Dir(path), "the container's.db")
	err := errors.Join(os.WriteFile(mounted, nil, 0o600), unix.Mount(path, mounted, "", unix.MS_BIND, ""))
	if err != nil {
		return err
	}
	c, err := Open(mounted)
	if err != nil {
		return err
	}
	_, err = c.Acquire(context.Background(), request("a", "in the container"))
	return errors.Join(err, c.Close())
}

// The container would have its own write-ahead log, so both sides could hold the lock.
func TestLongOpenRejectsBindMountedFile(t *testing.T) {
	path := newPath(t)
	mustAcquire(t, openReal(t, path), "a", "h")
	cmd := helperCommand("open-mounted", path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if os.Getuid() != 0 { // become root in a user namespace
		cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) && os.Getenv("CI") != "true" {
		t.Skip("cannot create a mount namespace: ", err)
	}
	if err == nil || !strings.Contains(string(out), "mount the directory") {
		t.Errorf("got %q, %v; want to be told to mount the directory", out, err)
	}
}
