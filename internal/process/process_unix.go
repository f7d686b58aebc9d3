//go:build unix

package process

import (
	"fmt"
	"slices"
	"syscall"
	"time"
)

const (
	timeout      = 30 * time.Second // for a signal to take effect
	pollInterval = time.Millisecond
)

// Process states, as ps prints them.
const (
	stopped = 'T'
	zombie  = 'Z'
	dead    = 'X'
)

// status describes a process or one of its threads.
type status struct {
	pid, parent int
	state       byte
}

// parseStatus parses "pid state parent".
func parseStatus(line string) (s status, err error) {
	var state string
	if _, err := fmt.Sscan(line, &s.pid, &state, &s.parent); err != nil {
		return s, fmt.Errorf("parsing process status %q: %w", line, err)
	}
	s.state = state[0]
	return s, nil
}

func isAlive(state byte) bool   { return state != zombie && state != dead }
func isRunning(state byte) bool { return isAlive(state) && state != stopped }

// Pause stops the process and waits until all its threads have stopped.
func Pause(pid int) error {
	return signalAndWait(pid, syscall.SIGSTOP, func(states []byte) bool {
		return slices.Contains(states, stopped) && !slices.ContainsFunc(states, isRunning)
	})
}

// Resume continues the process and waits until it runs or has exited.
// Resuming a running process has no effect.
func Resume(pid int) error {
	return signalAndWait(pid, syscall.SIGCONT, func(states []byte) bool {
		return !slices.Contains(states, stopped)
	})
}

// PauseTree pauses the process and then its descendants, including any that start meanwhile.
func PauseTree(pid int) error {
	if err := Pause(pid); err != nil {
		return err
	}
	done := map[int]bool{}
	for {
		pids, err := Descendants(pid)
		if err != nil {
			return err
		}
		pids = slices.DeleteFunc(pids, func(p int) bool { return done[p] })
		if len(pids) == 0 {
			return nil
		}
		for _, child := range pids {
			if err := Pause(child); err != nil && Alive(child) {
				return fmt.Errorf("descendant of process %d: %w", pid, err)
			}
			done[child] = true
		}
	}
}

// ResumeTree resumes the process and its descendants, children before parents.
func ResumeTree(pid int) error {
	pids, err := Descendants(pid)
	if err != nil {
		return err
	}
	for _, child := range slices.Backward(pids) {
		if err := Resume(child); err != nil && Alive(child) {
			return fmt.Errorf("descendant of process %d: %w", pid, err)
		}
	}
	return Resume(pid)
}

// Descendants returns the IDs of the living descendants of the process, parents before children.
// It does not find orphans, which the kernel has reparented.
func Descendants(pid int) ([]int, error) {
	all, err := listProcesses()
	if err != nil {
		return nil, fmt.Errorf("descendants of process %d: %w", pid, err)
	}
	children := map[int][]int{}
	for _, p := range all {
		if isAlive(p.state) {
			children[p.parent] = append(children[p.parent], p.pid)
		}
	}
	found := slices.Clone(children[pid])
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
	}
	return found, nil
}

// Alive reports whether the process exists. A paused process is alive; a zombie is not.
func Alive(pid int) bool { return pid > 0 && slices.ContainsFunc(states(pid), isAlive) }

// signalAndWait sends sig and polls the thread states until done accepts them.
func signalAndWait(pid int, sig syscall.Signal, done func(states []byte) bool) error {
	if !Alive(pid) {
		return fmt.Errorf("process %d is not running (state %s)", pid, describe(states(pid)))
	}
	if err := syscall.Kill(pid, sig); err != nil {
		return fmt.Errorf("process %d: signal %d: %w", pid, sig, err)
	}
	for deadline := time.Now().Add(timeout); ; time.Sleep(pollInterval) {
		switch seen := states(pid); {
		case done(seen):
			return nil
		case !slices.ContainsFunc(seen, isAlive):
			return fmt.Errorf("process %d exited (state %s)", pid, describe(seen))
		case time.Now().After(deadline):
			return fmt.Errorf("process %d is in state %s %v after signal %d", pid, describe(seen), timeout, sig)
		}
	}
}

// states returns the state of each thread of the process, or nil if they cannot be read.
func states(pid int) []byte {
	threads, _ := listThreads(pid)
	var all []byte
	for _, t := range threads {
		all = append(all, t.state)
	}
	return all
}

func describe(states []byte) string {
	if len(states) == 0 {
		return "unknown"
	}
	return string(states)
}
