//go:build linux && !piton_portable

package group

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process a child subreaper: a descendant whose parent dies is reparented
// to it rather than to init, so no process can leave its tree.
func adoptOrphans() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

func setProcessName(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) }

// executablePath returns a path that works even if the binary has since been replaced.
func executablePath() (string, error) { return "/proc/self/exe", nil }

// commandAttr has the kernel kill the command if the watcher dies.
func commandAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// A processSet is all descendants of this process.
type processSet struct {
	pgid int // the command's process group; 0 if unknown
}

// leaderExited forgets the process group, whose ID may be reused from now on.
func (s *processSet) leaderExited() { s.pgid = 0 }

// signal signals the process group atomically, then each descendant that has left it.
func (s *processSet) signal(sig syscall.Signal) {
	if s.pgid != 0 {
		_ = syscall.Kill(-s.pgid, sig)
	}
	for _, p := range descendants(os.Getpid()) {
		if p.pgid != s.pgid {
			_ = syscall.Kill(p.pid, sig)
		}
	}
}

func (s *processSet) kill() { s.signal(syscall.SIGKILL) }

// hasOrphans reports whether members remain although this process has no children left.
// For a subreaper that cannot happen.
func (s *processSet) hasOrphans() bool { return false }

func (s *processSet) String() string {
	var pids []int
	for _, p := range descendants(os.Getpid()) {
		pids = append(pids, p.pid)
	}
	return fmt.Sprint(pids)
}

// A process is an entry of the process table.
type process struct{ pid, ppid, pgid int }

// descendants returns the live processes below root, parents first. It may miss a process that
// is created during the call.
func descendants(root int) []process {
	children := map[int][]process{}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, err := os.ReadFile("/proc/" + e.Name() + "/stat")
		if err != nil {
			continue // it has exited
		}
		if p, ok := parseStat(pid, stat); ok {
			children[p.ppid] = append(children[p.ppid], p)
		}
	}
	var found []process
	for next := []int{root}; len(next) > 0; next = next[1:] {
		for _, p := range children[next[0]] {
			found = append(found, p)
			next = append(next, p.pid)
		}
	}
	return found
}

// parseStat parses "pid (comm) state ppid pgid ..." and reports whether the process is alive.
// comm can contain anything, so fields are counted from the last parenthesis.
func parseStat(pid int, stat []byte) (process, bool) {
	i := bytes.LastIndexByte(stat, ')')
	if i < 0 {
		return process{}, false
	}
	fields := bytes.Fields(stat[i+1:])
	if len(fields) < 3 || fields[0][0] == 'Z' || fields[0][0] == 'X' {
		return process{}, false
	}
	ppid, err1 := strconv.Atoi(string(fields[1]))
	pgid, err2 := strconv.Atoi(string(fields[2]))
	return process{pid, ppid, pgid}, err1 == nil && err2 == nil
}
