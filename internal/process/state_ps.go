//go:build unix && (!linux || piton_portable)

package process

import (
	"errors"
	"os/exec"
	"strconv"
	"strings"
)

func listProcesses() ([]status, error) { return ps("-A") }

// listThreads returns one entry for the whole process: ps has no portable way to list threads.
func listThreads(pid int) ([]status, error) { return ps("-p", strconv.Itoa(pid)) }

func ps(selection ...string) ([]status, error) {
	out, err := exec.Command("ps", append(selection, "-o", "pid=", "-o", "state=", "-o", "ppid=")...).Output()
	var noMatch *exec.ExitError
	if err != nil && !errors.As(err, &noMatch) {
		return nil, err
	}
	var all []status
	for line := range strings.Lines(string(out)) {
		s, err := parseStatus(line)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}
