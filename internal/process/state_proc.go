//go:build linux && !piton_portable

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

func listProcesses() ([]status, error) { return readStats("/proc/[0-9]*/stat") }

func listThreads(pid int) ([]status, error) {
	return readStats(fmt.Sprintf("/proc/%d/task/*/stat", pid))
}

// readStats parses files of the form "pid (name) state parent ...".
func readStats(pattern string) ([]status, error) {
	files, err := filepath.Glob(pattern)
	if err != nil {
		return nil, err
	}
	var all []status
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			continue // exited since the listing
		}
		// The name may itself contain spaces and parentheses.
		pid, rest, _ := strings.Cut(string(data), "(")
		s, err := parseStatus(pid + rest[strings.LastIndexByte(rest, ')')+1:])
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}
