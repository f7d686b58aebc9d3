package servertest

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// errUnsupported is never returned on Linux.
var errUnsupported = errors.New("servers are started on Linux only")

// account is the user that a server runs as.
type account struct{ uid, gid uint32 }

// attributes makes the kernel kill the child when the thread that started it exits. A separate
// process group shields the child from terminal signals.
func attributes(user *account) *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if user != nil {
		attr.Credential = &syscall.Credential{Uid: user.uid, Gid: user.gid}
	}
	return attr
}

// launches returns a channel whose functions run on a thread that never exits.
var launches = sync.OnceValue(func() chan<- func() {
	requests := make(chan func())
	go func() {
		runtime.LockOSThread()
		for request := range requests {
			request()
		}
	}()
	return requests
})

// startFromPinnedThread starts command from a thread that never exits. The parent-death signal
// fires when the starting thread exits, and the runtime may retire ordinary threads.
func startFromPinnedThread(command *exec.Cmd) error {
	result := make(chan error)
	launches() <- func() { result <- command.Start() }
	return <-result
}

// find returns the path of a program.
func find(program, debian string) (string, error) {
	if path, err := exec.LookPath(program); err == nil {
		return filepath.Abs(path)
	}
	candidates, err := filepath.Glob("/usr/lib/postgresql/*/bin/" + program)
	if err != nil {
		return "", err
	}
	slices.Reverse(candidates) // the newest version first
	for _, path := range append(candidates, "/usr/sbin/"+program) {
		if found, err := exec.LookPath(path); err == nil {
			return found, nil
		}
	}
	return "", &missingError{program, debian}
}

// lockFile blocks until it has locked the file.
func lockFile(path string) (unlock func(), err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, fmt.Errorf("locking %s: %w", path, errors.Join(err, file.Close()))
	}
	return func() { _ = file.Close() }, nil
}

// tryLock locks a file without blocking. Closing the file releases the lock.
func tryLock(path string) (file *os.File, free bool, err error) {
	file, err = os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, false, err
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return file, true, nil
	}
	closeErr := file.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, false, closeErr
	}
	return nil, false, fmt.Errorf("locking %s: %w", path, err)
}

// checkOwned returns nil if path is a real directory that belongs to the current user.
func checkOwned(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || !info.IsDir() || int(stat.Uid) != os.Getuid() {
		return fmt.Errorf("%s is not a directory of user %d; remove it", path, os.Getuid())
	}
	return nil
}

// processesIn returns the processes whose working directory is below dir.
func processesIn(dir string) []int {
	links, _ := filepath.Glob("/proc/[0-9]*/cwd") // the pattern is well-formed
	var pids []int
	for _, link := range links {
		target, err := os.Readlink(link)
		if err != nil || !strings.HasPrefix(target, dir+"/") {
			continue // exited or unrelated
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(link))); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// checkListener returns nil if the given process is the one listening on the loopback port.
func checkListener(pid, port int) error {
	file, err := os.Open("/proc/net/tcp")
	if err != nil {
		return err
	}
	defer file.Close()
	const listening = "0A"
	address := fmt.Sprintf("0100007F:%04X", port)
	for lines := bufio.NewScanner(file); lines.Scan(); {
		fields := strings.Fields(lines.Text()) // number, local, remote, state, ..., inode
		if len(fields) < 10 || fields[1] != address || fields[3] != listening {
			continue
		}
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is well-formed
		for _, link := range files {
			if target, err := os.Readlink(link); err == nil && target == "socket:["+fields[9]+"]" {
				return nil
			}
		}
		return fmt.Errorf("another process listens on port %d", port)
	}
	return fmt.Errorf("nothing listens on port %d", port)
}

// unprivileged returns the user for a server that refuses to run as root, or nil if the current
// user will do.
func unprivileged(preferred string) (*account, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	found, err := user.Lookup(preferred)
	if err != nil {
		found, err = user.Lookup("nobody")
	}
	if err != nil {
		return nil, fmt.Errorf("a user other than root is needed: %w", err)
	}
	uid, uidErr := strconv.ParseUint(found.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(found.Gid, 10, 32)
	return &account{uint32(uid), uint32(gid)}, errors.Join(uidErr, gidErr)
}

// chown makes the user the owner of a file or directory.
func chown(user *account, path string) error {
	if user == nil {
		return nil
	}
	return os.Lchown(path, int(user.uid), int(user.gid))
}

// removeDir removes dir and the System V shared memory segments that killed PostgreSQL servers
// in it have leaked.
func removeDir(dir string) error {
	for _, pattern := range []string{"data/postmaster.pid", "*/data/postmaster.pid"} {
		files, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil {
			return err
		}
		for _, file := range files {
			if err := removeSegment(file); err != nil {
				return err
			}
		}
	}
	return os.RemoveAll(dir)
}

// removeSegment removes the unused segment whose key and ID are on line 7 of a postmaster.pid file.
func removeSegment(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	lines := strings.Split(string(text), "\n")
	if len(lines) < 7 {
		return nil // killed before it had any
	}
	wanted := strings.Fields(lines[6])
	segments, err := os.ReadFile("/proc/sysvipc/shm")
	if err != nil || len(wanted) != 2 {
		return err
	}
	for line := range strings.Lines(string(segments)) {
		fields := strings.Fields(line) // key, id, mode, size, creator, last, number of users, ...
		if len(fields) > 6 && fields[0] == wanted[0] && fields[1] == wanted[1] && fields[6] == "0" {
			_, err := runTool(nil, "/", "ipcrm", "-m", wanted[1])
			return err
		}
	}
	return nil
}

// reservations keeps the sockets of reservePort from being garbage collected.
var reservations sync.Map

// reservePort claims port among all test processes until this one exits, so that no other
// test takes it while its server is down. The claim is an abstract Unix socket.
func reservePort(port int) bool {
	claim, err := net.Listen("unix", fmt.Sprint("@piton-port-", port))
	if err == nil {
		reservations.Store(port, claim)
	}
	return err == nil
}

func sendSignal(pid int, signal syscall.Signal) error { return syscall.Kill(pid, signal) }

// hasSpace reports whether dir has enough free space for several servers.
func hasSpace(dir string) bool {
	const wanted = 1 << 30
	var stat syscall.Statfs_t
	return syscall.Statfs(dir, &stat) == nil && stat.Bavail*uint64(stat.Bsize) >= wanted
}
